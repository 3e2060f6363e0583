// The server's timestamps for writes whose client gave none: the clock's microseconds, but always later than the last
// one, so that two writes of one coordinator never tie.
//
// Conditional updates write at the time of their ballots, which come from here as well. So of a plain write and a conditional
// update through one node the one that came later wins. Ballots of other nodes that this one has
// promised are followed: a plain write after such an update wins here too, though this node's clock may be behind.
//
// When the clock is set back by more than MAX_CLOCK_STEP_BACK_MICROS, the timestamps go back with it.
import type { Clock } from "../../runtime/clock.ts"
import { MAX_CLOCK_STEP_BACK_MICROS, highOf, lowOf } from "../../data/timestamp.ts"

/** A clock that is further ahead is wrong, and must not carry all others away. */
const MOST_LEAD_MICROS = 1_000_000

export class WriteTimestamps {
  high = 0
  low = 0
  #last = 0
  readonly #clock: Clock

  constructor(clock: Clock) {
    this.#clock = clock
  }

  /** Sets `high` and `low`. `nowMicros`: when the clock has just been read. */
  next(nowMicros = this.#clock.nowMicros()): void {
    this.#last = Math.max(this.lastMicros(nowMicros) + 1, nowMicros)
    this.high = highOf(this.#last)
    this.low = lowOf(this.#last)
  }

  /** The last one given out or followed; 0 if the clock has been corrected since. */
  lastMicros(nowMicros = this.#clock.nowMicros()): number {
    if (this.#last - nowMicros <= MAX_CLOCK_STEP_BACK_MICROS) return this.#last
    // The caller's reading of the clock may be old.
    if (this.#last - this.#clock.nowMicros() > MAX_CLOCK_STEP_BACK_MICROS) this.#last = 0
    return this.#last
  }

  /** The next one is later than this time of another clock. */
  follow(micros: number): void {
    if (micros > this.lastMicros() && this.isNear(micros)) this.#last = micros
  }
  /** Not so far ahead of this clock that it can only be wrong, or made up. */
  isNear(micros: number): boolean {
    return micros - this.#clock.nowMicros() <= MOST_LEAD_MICROS
  }

  /** The next one as microseconds. */
  nextMicros(): number {
    this.next()
    return this.#last
  }
}
