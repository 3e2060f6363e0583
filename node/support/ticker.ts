// Calls a function periodically with the seconds that have actually elapsed since its last call, as moving averages
// need.
import type { Clock, Timer } from "../../runtime/clock.ts"

export class Ticker {
  readonly #clock: Clock
  readonly #timer: Timer

  constructor(clock: Clock, everyMs: number, tick: (seconds: number, lateMs: number) => void) {
    let lastMs = clock.monotonicMs()
    this.#clock = clock
    this.#timer = clock.every(everyMs, (lateMs) => {
      const nowMs = clock.monotonicMs()
      // The first tick may come almost immediately. Skip it, or rates would start from a very short sample.
      if (nowMs - lastMs < everyMs / 2) return
      tick((nowMs - lastMs) / 1000, lateMs)
      lastMs = nowMs
    })
  }

  stop(): void {
    this.#clock.cancel(this.#timer)
  }
}
