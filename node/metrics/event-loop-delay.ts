// How long everything waits for the event loop: a timer that comes with every beat notes how late it is.
import { LatencyHistogram } from "../../coordinator/requests/latency-histogram.ts"
import { BEAT_MS, type Clock } from "../../runtime/clock.ts"
import { Ticker } from "../ticker.ts"

export class EventLoopDelay {
  /** Microseconds. */
  readonly histogram = new LatencyHistogram()
  readonly #ticker: Ticker

  constructor(clock: Clock) {
    this.#ticker = new Ticker(clock, BEAT_MS, (seconds, lateMs) => {
      this.histogram.record(lateMs * 1000, 1)
      this.histogram.tick(seconds)
    })
  }

  stop(): void {
    this.#ticker.stop()
  }
}
