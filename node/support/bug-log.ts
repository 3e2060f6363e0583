// What nobody expected, told and counted: the log gets the stack and what was being done, /health the number.
import { REDACTED, withoutPasswords } from "../../cql/language/redaction.ts"
import { truncated } from "../../runtime/bounded-text.ts"
import type { Clock } from "../../runtime/clock.ts"
import type { Log } from "./log.ts"

/** A client that repeats its request must not fill the disk. */
const MOST_PER_SECOND = 10
const MAX_TEXT_BYTES = 2_000

export class BugLog {
  /** Since the start. */
  count = 0
  readonly #log: Log
  readonly #clock: Clock
  #second = 0
  #inSecond = 0

  constructor(log: Log, clock: Clock) {
    this.#log = log
    this.#clock = clock
  }

  /** A ReportBug. */
  readonly report = (error: unknown, doing: string): void => {
    this.count++
    const second = Math.floor(this.#clock.monotonicMs() / 1000)
    if (second !== this.#second) {
      const left = this.#inSecond - MOST_PER_SECOND
      if (left > 0) this.#log.error(`${left} more unexpected exceptions were not logged`)
      this.#second = second
      this.#inSecond = 0
    }
    if (++this.#inSecond > MOST_PER_SECOND) return
    const text = withoutPasswords(doing)
    const report = text === doing ? reportOf(error) : withoutMessage(error)
    this.#log.error(`Unexpected exception during request; ${truncated(text, MAX_TEXT_BYTES)}: ${report}`)
  }
}

function reportOf(error: unknown): string {
  return error instanceof Error ? (error.stack ?? String(error)) : String(error)
}

/** The message may quote a statement that holds a password. */
function withoutMessage(error: unknown): string {
  const frames = reportOf(error)
    .split("\n")
    .filter((line) => line.startsWith("    at "))
  return [`${error instanceof Error ? error.name : "Error"}: ${REDACTED}`, ...frames].join("\n")
}
