// What a process does again and again, on one timer: `Clock.every` of all clocks.
//
// Each callback is due at the multiples of its period in the time of day. So those of 200, 1,000 and 5,000 ms wake the process together, and
// the heartbeats of its peers come while its caches are warm: waking is most of what an idle node costs (docs/reference/performance.md). The time of day
// is looked at once, so that setting it moves no beat. Beats that were missed are not made up for.
import { type Clock, RESTING_BEAT_MS, type Timer } from "./clock.ts"

interface Repetition extends Timer {
  readonly periodMs: number
  readonly fn: (lateMs: number) => void
  dueMs: number
}

export class Beats {
  readonly #clock: Clock
  /** Where 1970 lies in the clock's `monotonicMs`. */
  readonly #originMs: number
  readonly #repetitions = new Set<Repetition>()
  #timer: Timer | null = null
  #dueMs = Infinity
  #leastPeriodMs = 0

  constructor(clock: Clock) {
    this.#clock = clock
    this.#originMs = Math.round(clock.monotonicMs() - clock.nowMicros() / 1000)
  }

  every(periodMs: number, fn: (lateMs: number) => void): Timer {
    const repetition: Repetition = {
      brand: "timer",
      periodMs,
      fn,
      dueMs: this.#beatAfter(this.#clock.monotonicMs(), periodMs),
    }
    this.#repetitions.add(repetition)
    this.#wakeAt(repetition.dueMs)
    return repetition
  }

  rest(isResting: boolean): void {
    this.#leastPeriodMs = isResting ? RESTING_BEAT_MS : 0
    if (isResting) return
    const nowMs = this.#clock.monotonicMs()
    for (const repetition of this.#repetitions) {
      repetition.dueMs = Math.min(
        repetition.dueMs,
        this.#beatAfter(nowMs + repetition.periodMs / 2, repetition.periodMs),
      )
      this.#wakeAt(repetition.dueMs)
    }
  }

  /** False: the timer is none of these, or was cancelled before. */
  cancel(timer: Timer): boolean {
    if (!this.#repetitions.delete(timer as Repetition)) return false
    if (this.#repetitions.size === 0) this.#disarm()
    return true
  }

  readonly #beat = (): void => {
    // A simulated clock rounds to microseconds, and may show a hair less than was asked for.
    const beatMs = Math.max(this.#clock.monotonicMs(), this.#dueMs)
    this.#timer = null
    this.#dueMs = Infinity
    try {
      for (const repetition of this.#repetitions) {
        const { periodMs, fn, dueMs } = repetition
        if (dueMs > beatMs) continue
        // Those before it may have taken long.
        const nowMs = Math.max(this.#clock.monotonicMs(), beatMs)
        // Not the very next beat after a late one: whoever counts calls as time would see two in a row.
        repetition.dueMs = this.#beatAfter(nowMs + periodMs / 2, Math.max(periodMs, this.#leastPeriodMs))
        fn(nowMs - dueMs)
      }
    } finally {
      let nextMs = Infinity
      for (const { dueMs } of this.#repetitions) nextMs = Math.min(nextMs, dueMs)
      this.#wakeAt(nextMs)
    }
  }

  #beatAfter(timeMs: number, periodMs: number): number {
    return this.#originMs + (Math.floor((timeMs - this.#originMs) / periodMs) + 1) * periodMs
  }

  #wakeAt(dueMs: number): void {
    if (dueMs >= this.#dueMs) return
    this.#disarm()
    this.#dueMs = dueMs
    this.#timer = this.#clock.after(Math.max(0, dueMs - this.#clock.monotonicMs()), this.#beat)
  }

  #disarm(): void {
    if (this.#timer !== null) this.#clock.cancel(this.#timer)
    this.#timer = null
    this.#dueMs = Infinity
  }
}
