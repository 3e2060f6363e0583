// The Clock implementation that uses the operating system's time.
//
// `nowMicros` is the performance counter, which has microsecond resolution, plus an offset taken from `Date.now`. The
// offset is measured again when the two differ by more than `MAX_DRIFT_MS`, because the clock was set or the machine
// was suspended.
//
// Node.js can fire a timer early, by the time already spent in the current event loop iteration, so an early timer is
// set again. This also supports delays beyond the 2^31 - 1 ms that `setTimeout` accepts. Pending timers do not keep the
// process alive.
import { CoalescedTimers } from "../coalesced-timers.ts"
import type { Clock, Timer } from "../clock.ts"
import { TimeSlices } from "./time-slices.ts"

const MAX_DRIFT_MS = 5
const OFFSET_SAMPLES = 4
const MAX_TIMEOUT_MS = 2 ** 31 - 1

class RealTimer implements Timer {
  readonly brand = "timer"
  readonly #fn: () => void
  readonly #dueMs: number
  #timeout: NodeJS.Timeout

  constructor(delayMs: number, fn: () => void) {
    this.#fn = fn
    this.#dueMs = performance.now() + delayMs
    this.#timeout = this.#arm(delayMs)
  }

  clear(): void {
    clearTimeout(this.#timeout)
  }

  #arm(delayMs: number): NodeJS.Timeout {
    return setTimeout(() => this.#fire(), Math.min(Math.ceil(delayMs), MAX_TIMEOUT_MS)).unref()
  }

  #fire(): void {
    const leftMs = this.#dueMs - performance.now()
    if (leftMs > 0) this.#timeout = this.#arm(leftMs)
    else this.#fn()
  }
}

/**
 * Measures the offset from the performance counter to wall-clock time. The result is up to a millisecond too low. It is
 * the maximum of several samples, because a thread that is descheduled in the middle of one would otherwise keep that
 * pause as a permanent lag in its timestamps.
 */
function offsetMs(): number {
  return Array.from({ length: OFFSET_SAMPLES }, () => Date.now() - performance.now()).reduce((a, b) => Math.max(a, b))
}

export class RealClock implements Clock {
  #offsetMs = offsetMs()
  readonly #periodicTimers = new CoalescedTimers(this)
  readonly #slices = new TimeSlices(
    () => performance.now(),
    () => this.atTurnEnd(() => {}),
  )
  #turnEnd: (() => void)[] = []
  readonly #runTurnEnd = (): void => {
    const callbacks = this.#turnEnd
    this.#turnEnd = []
    for (const fn of callbacks) fn()
    this.#slices.pass()
  }

  nowMicros(): number {
    const elapsedMs = performance.now()
    const wallMs = Date.now()
    if (Math.abs(this.#offsetMs + elapsedMs - wallMs) > MAX_DRIFT_MS) this.#offsetMs = offsetMs()
    return Math.floor((this.#offsetMs + elapsedMs) * 1000)
  }

  monotonicMs(): number {
    return performance.now()
  }

  after(delayMs: number, fn: () => void): Timer {
    return new RealTimer(delayMs, fn)
  }

  every(periodMs: number, fn: (lateMs: number) => void): Timer {
    return this.#periodicTimers.every(periodMs, fn)
  }

  setIdle(isIdle: boolean): void {
    this.#periodicTimers.setIdle(isIdle)
  }

  cancel(timer: Timer): void {
    if (timer instanceof RealTimer) timer.clear()
    else this.#periodicTimers.cancel(timer)
  }

  atTurnEnd(fn: () => void): void {
    if (this.#turnEnd.length === 0) setImmediate(this.#runTurnEnd)
    this.#turnEnd.push(fn)
  }

  isSliceOver(begunMs: number): boolean {
    return this.#slices.isOver(begunMs)
  }

  nextSlice(): Promise<void> {
    return this.#slices.next()
  }

  sleep(delayMs: number): Promise<void> {
    return new Promise((resolve) => {
      this.after(delayMs, resolve)
    })
  }
}
