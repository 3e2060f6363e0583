// The current time for statements. All requests that arrive in one socket read, between `readBegins` and `readEnds`,
// share one reading of the clock.
import type { QueryOptions } from "../../cql/request.ts"
import type { Clock } from "../../runtime/clock.ts"

export class RequestClock {
  readonly #clock: Clock
  /**
   * The time at which the current socket read began, or 0 outside one. Reading the clock per request would cost 0.2 us.
   */
  #readMicros = 0

  constructor(clock: Clock) {
    this.#clock = clock
  }

  readBegins(): void {
    this.#readMicros = this.#clock.nowMicros()
  }

  readEnds(): void {
    this.#readMicros = 0
  }

  nowSeconds(options: QueryOptions): number {
    return options.nowSeconds >= 0 ? options.nowSeconds : Math.floor(this.nowMicros() / 1_000_000)
  }

  nowMicros(): number {
    return this.#readMicros === 0 ? this.#clock.nowMicros() : this.#readMicros
  }
}
