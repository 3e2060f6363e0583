// Measures event loop delay. On every clock tick, a timer records the time from when it was due to the end of the event
// loop iteration in which it ran.
import { LatencyHistogram } from "../../coordinator/requests/latency-histogram.ts"
import { CLOCK_TICK_MS, type Clock } from "../../runtime/clock.ts"
import { Ticker } from "../support/ticker.ts"

export class EventLoopDelay {
  /** The delays, in microseconds. */
  readonly histogram = new LatencyHistogram()
  readonly #ticker: Ticker

  constructor(clock: Clock) {
    this.#ticker = new Ticker(clock, CLOCK_TICK_MS, (seconds, lateMs) => {
      const dueMs = clock.monotonicMs() - lateMs
      // Measure after the other work of this tick, because that work delays requests too.
      clock.atTurnEnd(() => {
        this.histogram.record((clock.monotonicMs() - dueMs) * 1000, 1)
        this.histogram.tick(seconds)
      })
    })
  }

  stop(): void {
    this.#ticker.stop()
  }
}
