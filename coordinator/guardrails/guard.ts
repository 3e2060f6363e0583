// Checks one request against the guardrail settings. Exceeding a warn threshold adds a warning to the response.
// Exceeding a fail threshold, or using something that is disabled, throws InvalidRequestError.
import { InvalidRequestError } from "../../cql/errors.ts"
import type { Reply } from "../../cql/request.ts"
import { type GuardrailSettings, limitOf } from "./guardrail-settings.ts"
import { FEATURES, type Feature, LISTS, THRESHOLDS, type Threshold, type ThresholdTexts } from "./guardrail-texts.ts"

/** Caps the warnings of one response, since a batch may have thousands of values that are all too large. */
const MAX_WARNINGS = 100

export class Guard {
  readonly #settings: GuardrailSettings
  readonly #reply: Pick<Reply, "warnings">

  constructor(settings: GuardrailSettings, reply: Pick<Reply, "warnings">) {
    this.#settings = settings
    this.#reply = reply
  }

  /**
   * Checks `value` against the guardrail's thresholds. `what` names the object in the message. `boundOf` converts a
   * relative setting, such as an offset from the current time, into an absolute bound.
   */
  threshold(name: Threshold, what: string, value: number, boundOf = (setting: number): number => setting): void {
    const { warning, failure }: ThresholdTexts = THRESHOLDS[name]
    for (const level of ["fail", "warn"]) {
      const setting = limitOf(this.#settings, `${name}_${level}_threshold`)
      if (setting === null) continue
      const bound = boundOf(setting)
      if (name.startsWith("minimum_") ? value >= bound : value <= bound) continue
      if (level === "fail") throw new InvalidRequestError(violation(name, failure(what, value, bound)))
      this.#warn(violation(name, warning(what, value, bound)))
    }
  }

  /** Checks a feature that the request uses. Throws if it is disabled, and warns if its `_warned` setting is on. */
  feature(setting: Feature): void {
    const [name, text] = FEATURES[setting]
    if (this.#settings[setting] === false) throw new InvalidRequestError(violation(name, text))
    if (this.#settings[`${name}_warned`] === true)
      this.#warn(violation(name, text.replace("is not allowed", "is not recommended")))
  }

  /** Reports that a replica of the write is above a disk usage threshold. The message does not name the replica. */
  replicaDiskUsage(isFull: boolean): void {
    if (isFull)
      throw new InvalidRequestError(
        violation("replica_disk_usage", "Write request failed because disk usage exceeds failure threshold"),
      )
    this.#warn(violation("replica_disk_usage", "Replica disk usage exceeds warning threshold"))
  }

  /** Checks table properties or consistency levels against the guardrail's disallowed, ignored and warned lists. */
  values(name: keyof typeof LISTS, used: readonly string[]): void {
    for (const [level, verdict] of [
      ["disallowed", "allowed"],
      ["ignored", "supported"],
      ["warned", "recommended"],
    ]) {
      const listed = this.#settings[`${name}_${level}`]
      if (typeof listed !== "object") continue
      const found = used.filter((value) => listed.includes(value)).sort()
      if (found.length === 0) continue
      const subject =
        level === "ignored"
          ? `Ignoring provided values [${found.join(", ")}] as they`
          : `Provided values [${found.join(", ")}]`
      const text = `${subject} are not ${verdict} for ${LISTS[name]} (${level} values are: [${listed.join(", ")}])`
      if (level === "disallowed") throw new InvalidRequestError(violation(name, text))
      this.#warn(violation(name, text))
    }
  }

  #warn(text: string): void {
    const before = this.#reply.warnings ?? []
    if (before.length < MAX_WARNINGS && !before.includes(text)) this.#reply.warnings = [...before, text]
  }
}

export function violation(name: string, text: string): string {
  return `Guardrail ${name} violated: ${text}`
}
