// Reports how many rows a COPY has processed. A terminal shows one line that is redrawn. Other output gets a new line
// every ten seconds, so that logs stay short.
import { appendFileSync } from "node:fs"
import type { CopyContext } from "./copy-context.ts"
import type { CopyOptions } from "./copy-options.ts"

const LOG_INTERVAL_MS = 10_000

export class Progress {
  rows = 0
  readonly #context: CopyContext
  readonly #options: CopyOptions
  readonly #isShown: boolean
  readonly #startedMs = performance.now()
  #reportedMs = this.#startedMs
  #loggedMs = this.#startedMs
  #reportedRows = 0
  #isDrawn = false

  /** Throws if RATEFILE cannot be written. */
  constructor(context: CopyContext, options: CopyOptions, isShown: boolean) {
    this.#context = context
    this.#options = options
    this.#isShown = isShown
    if (options.rateFile !== null) appendFileSync(options.rateFile, "")
  }

  get elapsedText(): string {
    return `${((performance.now() - this.#startedMs) / 1000).toFixed(3)} seconds`
  }

  add(rows: number): void {
    this.rows += rows
    const nowMs = performance.now()
    if (nowMs - this.#reportedMs < this.#options.reportIntervalMs) return
    const line = this.#report(nowMs)
    if (!this.#isShown) return
    if (process.stderr.isTTY) {
      process.stderr.write(`\r${line}\x1b[K`)
      this.#isDrawn = true
    } else if (nowMs - this.#loggedMs >= LOG_INTERVAL_MS) {
      this.#context.print(line)
      this.#loggedMs = nowMs
    }
  }

  /** Removes the line from the terminal. Call it before printing a message. */
  erase(): void {
    if (this.#isDrawn) process.stderr.write("\r\x1b[K")
    this.#isDrawn = false
  }

  finish(): void {
    this.erase()
    const line = this.#report(performance.now())
    if (this.#isShown) this.#context.print(line)
  }

  #report(nowMs: number): string {
    const rate = (rows: number, ms: number): string => ((1000 * rows) / Math.max(ms, 1)).toFixed(0).padStart(7)
    const current = rate(this.rows - this.#reportedRows, nowMs - this.#reportedMs)
    const average = rate(this.rows, nowMs - this.#startedMs)
    const line = `Processed: ${this.rows} rows; Rate: ${current} rows/s; Avg. rate: ${average} rows/s`
    this.#reportedMs = nowMs
    this.#reportedRows = this.rows
    if (this.#options.rateFile !== null) appendFileSync(this.#options.rateFile, `${line}\n`)
    return line
  }
}
