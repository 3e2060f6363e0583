// Shows the progress of a data load or view build in `belvedere start`: a bar on a terminal, and otherwise a line every
// few seconds.
import { Presets, SingleBar } from "cli-progress"

const LINE_INTERVAL_MS = 2000

export class Progress {
  readonly #label: string
  readonly #print: (line: string) => void
  readonly #nowMs: () => number
  readonly #startedMs: number
  readonly #bar: SingleBar | null
  #printedMs: number

  /** If `hasBar` is set, draws a bar on standard output instead of calling `print`. */
  constructor(label: string, print: (line: string) => void, hasBar: boolean, nowMs = (): number => performance.now()) {
    this.#label = label
    this.#print = print
    this.#nowMs = nowMs
    this.#printedMs = this.#startedMs = nowMs()
    this.#bar = hasBar
      ? new SingleBar(
          { format: "{label} |{bar}| {text}", barsize: 24, clearOnComplete: true, stream: process.stdout },
          Presets.shades_classic,
        )
      : null
    if (this.#bar === null) print(label)
    else this.#bar.start(1, 0, { label, text: this.#text(0) })
  }

  /** The time since the step began, such as "1.5 s". */
  get elapsed(): string {
    return `${((this.#nowMs() - this.#startedMs) / 1000).toFixed(1)} s`
  }

  /** `fraction` is the finished part of the step, from 0 to 1. */
  update(fraction: number): void {
    if (this.#bar !== null) return this.#bar.update(fraction, { text: this.#text(fraction) })
    if (this.#nowMs() - this.#printedMs < LINE_INTERVAL_MS) return
    this.#printedMs = this.#nowMs()
    this.#print(`${this.#label}: ${this.#text(fraction)}`)
  }

  stop(): void {
    this.#bar?.stop()
  }

  #text(fraction: number): string {
    return `${Math.floor(100 * fraction)} % after ${this.elapsed}`
  }
}
