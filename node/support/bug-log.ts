// Logs and counts unexpected exceptions. The log gets the stack trace and the operation in progress; /health shows the
// count.
import { REDACTED, withoutPasswords } from "../../cql/language/redaction.ts"
import { truncated } from "../../runtime/bounded-text.ts"
import type { Clock } from "../../runtime/clock.ts"
import type { Log } from "./log.ts"

/** Logging is rate-limited, so that a client that repeats its request cannot fill the disk. */
const MAX_PER_SECOND = 10
const MAX_TEXT_BYTES = 2_000

export class BugLog {
  /** The number of unexpected exceptions since the node started. */
  count = 0
  readonly #log: Log
  readonly #clock: Clock
  #second = 0
  #inSecond = 0

  constructor(log: Log, clock: Clock) {
    this.#log = log
    this.#clock = clock
  }

  /** Implements ReportBug. `doing` describes the operation that failed. */
  readonly report = (error: unknown, doing: string): void => {
    this.count++
    const second = Math.floor(this.#clock.monotonicMs() / 1000)
    if (second !== this.#second) {
      const left = this.#inSecond - MAX_PER_SECOND
      if (left > 0) this.#log.error(`${left} more unexpected exceptions were not logged`)
      this.#second = second
      this.#inSecond = 0
    }
    if (++this.#inSecond > MAX_PER_SECOND) return
    const text = withoutPasswords(doing)
    const report = text === doing ? reportOf(error) : withoutMessage(error)
    this.#log.error(`Unexpected exception during request; ${truncated(text, MAX_TEXT_BYTES)}: ${report}`)
  }
}

function reportOf(error: unknown): string {
  return error instanceof Error ? (error.stack ?? String(error)) : String(error)
}

/** Formats the stack trace without the error's message, which may quote a statement that contains a password. */
function withoutMessage(error: unknown): string {
  const frames = reportOf(error)
    .split("\n")
    .filter((line) => line.startsWith("    at "))
  return [`${error instanceof Error ? error.name : "Error"}: ${REDACTED}`, ...frames].join("\n")
}
