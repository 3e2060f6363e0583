// Judges one request. Past a warn threshold its answer gets a warning; past a fail threshold every method throws InvalidRequestError.
import { InvalidRequestError } from "../../cql/errors.ts"
import type { Reply } from "../../cql/request.ts"
import { type GuardrailSettings, limitOf } from "./guardrail-settings.ts"
import { FEATURES, type Feature, LISTS, THRESHOLDS, type Threshold, type ThresholdTexts } from "./guardrail-texts.ts"

/** A batch may have thousands of values that are all too large. */
const MAX_WARNINGS = 100

export class Guard {
  readonly #settings: GuardrailSettings
  readonly #reply: Pick<Reply, "warnings">

  constructor(settings: GuardrailSettings, reply: Pick<Reply, "warnings">) {
    this.#settings = settings
    this.#reply = reply
  }

  /** `boundOf`: for settings that are relative to something. */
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

  /** The request uses it. */
  feature(setting: Feature): void {
    const [name, text] = FEATURES[setting]
    if (this.#settings[setting] === false) throw new InvalidRequestError(violation(name, text))
    if (this.#settings[`${name}_warned`] === true)
      this.#warn(violation(name, text.replace("is not allowed", "is not recommended")))
  }

  /** A replica of what the request writes is above a threshold of disk usage. Clients are not told which. */
  tightDisk(isFull: boolean): void {
    if (isFull)
      throw new InvalidRequestError(
        violation("replica_disk_usage", "Write request failed because disk usage exceeds failure threshold"),
      )
    this.#warn(violation("replica_disk_usage", "Replica disk usage exceeds warning threshold"))
  }

  values(name: keyof typeof LISTS, given: readonly string[]): void {
    for (const [level, verdict] of [
      ["disallowed", "allowed"],
      ["ignored", "supported"],
      ["warned", "recommended"],
    ]) {
      const listed = this.#settings[`${name}_${level}`]
      if (typeof listed !== "object") continue
      const found = given.filter((value) => listed.includes(value)).sort()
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
