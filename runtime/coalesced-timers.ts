// Timer coalescing: runs all periodic callbacks of a clock on one timer. Every clock implements `Clock.every` with it.
//
// Each callback is due at the multiples of its period in wall-clock time. Callbacks with periods of 200, 1,000 and
// 5,000 ms therefore share one wake-up, and the peers' heartbeats arrive while the CPU caches are warm. This matters
// because waking up is most of the cost of an idle node.
//
// The wall clock is read only once, so setting it does not move any tick. Missed ticks are skipped.
//
// Aligned nodes would start Raft elections simultaneously, so a node that hears no leader uses a separate timer with a
// random offset.
import { type Clock, IDLE_TICK_MS, type Timer } from "./clock.ts"

interface PeriodicTimer extends Timer {
  readonly periodMs: number
  readonly fn: (lateMs: number) => void
  dueMs: number
}

export class CoalescedTimers {
  readonly #clock: Clock
  /** The Unix epoch, expressed on the clock's `monotonicMs` scale. */
  readonly #originMs: number
  readonly #periodicTimers = new Set<PeriodicTimer>()
  #timer: Timer | null = null
  #dueMs = Infinity
  #minPeriodMs = 0

  constructor(clock: Clock) {
    this.#clock = clock
    this.#originMs = Math.round(clock.monotonicMs() - clock.nowMicros() / 1000)
  }

  every(periodMs: number, fn: (lateMs: number) => void): Timer {
    const periodic: PeriodicTimer = {
      brand: "timer",
      periodMs,
      fn,
      dueMs: this.#nextTickAfter(this.#clock.monotonicMs(), periodMs),
    }
    this.#periodicTimers.add(periodic)
    this.#wakeAt(periodic.dueMs)
    return periodic
  }

  /** Implements `Clock.setIdle`. Leaving the idle state brings forward the ticks that were scheduled while idle. */
  setIdle(isIdle: boolean): void {
    this.#minPeriodMs = isIdle ? IDLE_TICK_MS : 0
    if (isIdle) return
    const nowMs = this.#clock.monotonicMs()
    for (const periodic of this.#periodicTimers) {
      periodic.dueMs = Math.min(periodic.dueMs, this.#nextTickAfter(nowMs + periodic.periodMs / 2, periodic.periodMs))
      this.#wakeAt(periodic.dueMs)
    }
  }

  /** Returns false if the timer was not created by `every`, or was already cancelled. */
  cancel(timer: Timer): boolean {
    if (!this.#periodicTimers.delete(timer as PeriodicTimer)) return false
    if (this.#periodicTimers.size === 0) this.#disarm()
    return true
  }

  readonly #tick = (): void => {
    // A simulated clock rounds to microseconds, so it may read slightly earlier than the due time.
    const tickMs = Math.max(this.#clock.monotonicMs(), this.#dueMs)
    this.#timer = null
    this.#dueMs = Infinity
    try {
      for (const periodic of this.#periodicTimers) {
        const { periodMs, fn, dueMs } = periodic
        if (dueMs > tickMs) continue
        // Read the clock again, because the previous callbacks may have been slow.
        const nowMs = Math.max(this.#clock.monotonicMs(), tickMs)
        // Skip a tick that is less than half a period away. Otherwise a late call would be followed immediately by
        // another, which misleads callers that measure time by counting calls.
        periodic.dueMs = this.#nextTickAfter(nowMs + periodMs / 2, Math.max(periodMs, this.#minPeriodMs))
        fn(nowMs - dueMs)
      }
    } finally {
      let nextMs = Infinity
      for (const { dueMs } of this.#periodicTimers) nextMs = Math.min(nextMs, dueMs)
      this.#wakeAt(nextMs)
    }
  }

  #nextTickAfter(timeMs: number, periodMs: number): number {
    return this.#originMs + (Math.floor((timeMs - this.#originMs) / periodMs) + 1) * periodMs
  }

  #wakeAt(dueMs: number): void {
    if (dueMs >= this.#dueMs) return
    this.#disarm()
    this.#dueMs = dueMs
    this.#timer = this.#clock.after(Math.max(0, dueMs - this.#clock.monotonicMs()), this.#tick)
  }

  #disarm(): void {
    if (this.#timer !== null) this.#clock.cancel(this.#timer)
    this.#timer = null
    this.#dueMs = Infinity
  }
}
