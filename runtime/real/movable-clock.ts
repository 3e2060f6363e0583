// A real clock that tests can skew and fast-forward. A node that is started for testing takes all its time from it.
//
// - `wallMs` simulates a wrongly set clock. It affects only `nowMicros`.
// - `advancedMs` is time that has passed for this node only. It affects both `nowMicros` and `monotonicMs`, and timers
//   that became due fire immediately, in order. It never decreases, because `monotonicMs` must not go backwards. To
//   restore the correct wall-clock time, reduce `wallMs` by the same amount.
import { CoalescedTimers } from "../coalesced-timers.ts"
import type { Clock, Timer } from "../clock.ts"
import { assert } from "../pure.ts"
import { RealClock } from "./real-clock.ts"

class MovableTimer implements Timer {
  readonly brand = "timer"
  readonly dueMs: number
  readonly fn: () => void
  real: Timer | null = null

  constructor(dueMs: number, fn: () => void) {
    this.dueMs = dueMs
    this.fn = fn
  }
}

export class MovableClock implements Clock {
  readonly #clock = new RealClock()
  readonly #timers = new Set<MovableTimer>()
  #shiftMicros = 0
  #advancedMs = 0
  readonly #periodicTimers = new CoalescedTimers(this)

  /** Sets both offsets from real time. REQUIRES: `advancedMs` is not less than before. */
  move(wallMs: number, advancedMs: number): void {
    assert(advancedMs >= this.#advancedMs, "time never moves backwards")
    this.#shiftMicros = Math.round((wallMs + advancedMs) * 1000)
    if (advancedMs === this.#advancedMs) return
    this.#advancedMs = advancedMs
    for (const timer of [...this.#timers].toSorted((a, b) => a.dueMs - b.dueMs)) {
      if (timer.real !== null) this.#clock.cancel(timer.real)
      this.#arm(timer)
    }
  }

  get advancedMs(): number {
    return this.#advancedMs
  }

  nowMicros(): number {
    return this.#clock.nowMicros() + this.#shiftMicros
  }
  monotonicMs(): number {
    return this.#clock.monotonicMs() + this.#advancedMs
  }

  after(delayMs: number, fn: () => void): Timer {
    const timer = new MovableTimer(this.monotonicMs() + delayMs, fn)
    this.#timers.add(timer)
    this.#arm(timer)
    return timer
  }
  every(periodMs: number, fn: (lateMs: number) => void): Timer {
    return this.#periodicTimers.every(periodMs, fn)
  }
  setIdle(isIdle: boolean): void {
    this.#periodicTimers.setIdle(isIdle)
  }
  cancel(timer: Timer): void {
    if (this.#periodicTimers.cancel(timer)) return
    if (!(timer instanceof MovableTimer) || !this.#timers.delete(timer) || timer.real === null) return
    this.#clock.cancel(timer.real)
  }

  atTurnEnd(fn: () => void): void {
    this.#clock.atTurnEnd(fn)
  }
  isSliceOver(begunMs: number): boolean {
    return this.#clock.isSliceOver(begunMs - this.#advancedMs)
  }
  nextSlice(): Promise<void> {
    return this.#clock.nextSlice()
  }
  sleep(delayMs: number): Promise<void> {
    return new Promise((resolve) => {
      this.after(delayMs, resolve)
    })
  }

  #arm(timer: MovableTimer): void {
    timer.real = this.#clock.after(Math.max(0, timer.dueMs - this.monotonicMs()), () => {
      this.#timers.delete(timer)
      timer.fn()
    })
  }
}
