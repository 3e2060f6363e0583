// How long everything waits for the event loop: a timer that comes with every beat notes how late its turn ends.
import { LatencyHistogram } from "../../coordinator/requests/latency-histogram.ts"
import { BEAT_MS, type Clock } from "../../runtime/clock.ts"
import { Ticker } from "../support/ticker.ts"

export class EventLoopDelay {
  /** Microseconds. */
  readonly histogram = new LatencyHistogram()
  readonly #ticker: Ticker

  constructor(clock: Clock) {
    this.#ticker = new Ticker(clock, BEAT_MS, (seconds, lateMs) => {
      const dueMs = clock.monotonicMs() - lateMs
      // Behind the other work of this beat, for which everything waits as well.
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
