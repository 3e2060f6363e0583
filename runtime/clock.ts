/** A timer that has been set; pass it to `cancel`. */
export type Timer = { readonly brand: "timer" }

/** How often a node wakes by itself; and how often while it rests. */
export const BEAT_MS = 200
export const RESTING_BEAT_MS = 1000

/**
 * Time. The only clock in the system.
 * `nowMicros` is wall time and may jump; `monotonicMs` never goes back; neither is comparable across nodes.
 * In simulation time passes only when nothing is left to compute.
 */
export interface Clock {
  /** Microseconds since 1970, an exact integer below 2^53. */
  nowMicros(): number
  /** Milliseconds with a fraction, from an arbitrary start. */
  monotonicMs(): number
  /** Calls `fn` once after at least `delayMs`. A pending timer does not keep a process alive. */
  after(delayMs: number, fn: () => void): Timer
  /**
   * Calls `fn` about every `periodMs` until it is cancelled, first within one period, and tells it how late the call is. Periods that are
   * multiples of each other fall together (beats.ts): take a multiple of BEAT_MS.
   */
  every(periodMs: number, fn: (lateMs: number) => void): Timer
  /** While a process rests, periods of `every` are RESTING_BEAT_MS at least. Afterwards each is due within one and a half of its own. */
  rest(isResting: boolean): void
  cancel(timer: Timer): void
  /** Calls `fn` once the events at hand have been handled (the end of this event-loop turn): where output is flushed. */
  atTurnEnd(fn: () => void): void
  sleep(delayMs: number): Promise<void>
}

/** Resolves when this turn of the event loop ends: for long work that waits for nothing, so that others are served in between. */
export function turnEnd(clock: Pick<Clock, "atTurnEnd">): Promise<void> {
  return new Promise((resolve) => clock.atTurnEnd(resolve))
}
