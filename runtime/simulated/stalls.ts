// Random stalls of a simulated disk or of one direction of a link. An operation that starts during a stall completes
// after it.
//
// Stalls begin at exponentially distributed intervals. Their lengths are log-uniform, from a few milliseconds up to
// `maxMs`, so most are short and some last seconds. The schedule depends only on the random generator, not on the
// workload.
import type { Random } from "../random.ts"

const MIN_STALL_MS = 5

export interface StallOptions {
  /** The average interval between the starts of two stalls. */
  readonly everyMs: number
  readonly maxMs: number
}

export class Stalls {
  readonly #random: Random
  readonly #options: StallOptions
  /** The time at which the next stall begins. */
  #nextMs: number
  #endMs = 0

  constructor(random: Random, options: StallOptions, nowMs: number) {
    this.#random = random
    this.#options = options
    this.#nextMs = nowMs + this.#pauseMs()
  }

  /** Returns how long an operation that starts now must wait, which is 0 outside a stall. */
  remainingMs(nowMs: number): number {
    while (this.#nextMs <= nowMs) {
      const { maxMs } = this.#options
      const lengthMs = MIN_STALL_MS * Math.max(1, maxMs / MIN_STALL_MS) ** this.#random.float()
      this.#endMs = Math.max(this.#endMs, this.#nextMs + lengthMs)
      this.#nextMs += this.#pauseMs()
    }
    return Math.max(0, this.#endMs - nowMs)
  }

  #pauseMs(): number {
    return -Math.log(1 - this.#random.float()) * this.#options.everyMs + 1
  }
}
