// One budget for all that this node sends to nodes that were away: hints, parked obligations, dirty ranges.
// It holds only while the node has other work, so that an idle cluster catches up as fast as it can.
import type { Clock } from "../../runtime/clock.ts"

/** A node always has a little work of its own. */
const BUSY_PER_SECOND = 100
const SAMPLE_MS = 200

export interface Pace {
  /** Resolves when so many more rows may be sent, in a later turn of the event loop. */
  take(rows: number): Promise<void>
}

export const NO_PACE: Pace = { take: () => Promise.resolve() }

export class BacklogPace implements Pace {
  readonly #clock: Clock
  readonly #rowsPerSecond: number
  readonly #requests: () => number
  #sample = { atMs: -Infinity, requests: 0 }
  #isBusy = false
  #paidUntilMs = 0

  /** `rowsPerSecond` 0: no limit. `requests`: a count that rises with the work which must not suffer. */
  constructor(clock: Clock, rowsPerSecond: number, requests: () => number) {
    this.#clock = clock
    this.#rowsPerSecond = rowsPerSecond
    this.#requests = requests
  }

  take(rows: number): Promise<void> {
    const nowMs = this.#clock.monotonicMs()
    const elapsedMs = nowMs - this.#sample.atMs
    if (elapsedMs >= SAMPLE_MS) {
      const requests = this.#requests()
      this.#isBusy = (requests - this.#sample.requests) * 1000 >= BUSY_PER_SECOND * elapsedMs
      this.#sample = { atMs: nowMs, requests }
    }
    if (!this.#isBusy || this.#rowsPerSecond === 0) return this.#clock.sleep(0)
    const startMs = Math.max(this.#paidUntilMs, nowMs)
    this.#paidUntilMs = startMs + (1000 * rows) / this.#rowsPerSecond
    return this.#clock.sleep(startMs - nowMs)
  }
}
