// Calls a function again and again with the seconds that have passed, as the clock says: what averages over time needs.
import type { Clock, Timer } from "../../runtime/clock.ts"

export class Ticker {
  readonly #clock: Clock
  readonly #timer: Timer

  constructor(clock: Clock, everyMs: number, tick: (seconds: number, lateMs: number) => void) {
    let lastMs = clock.monotonicMs()
    this.#clock = clock
    this.#timer = clock.every(everyMs, (lateMs) => {
      const nowMs = clock.monotonicMs()
      // The first beat may come at once, and rates would begin with what a moment has brought.
      if (nowMs - lastMs < everyMs / 2) return
      tick((nowMs - lastMs) / 1000, lateMs)
      lastMs = nowMs
    })
  }

  stop(): void {
    this.#clock.cancel(this.#timer)
  }
}
