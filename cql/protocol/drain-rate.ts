/** Once a queue has overflowed, it is kept this much shorter, so that clients get their results before they give up. */
const OVERLOADED_FRACTION = 0.25

/**
 * Measures how many entries a queue serves in the time that one may wait, so that a longer queue can refuse new entries
 * at once. It lives only while the queue is not empty, and so never judges a burst by an earlier one.
 */
export class DrainRate {
  #periodFromMs: number
  #fraction = 1
  #served = 0
  #servedBefore = Infinity

  constructor(nowMs: number) {
    this.#periodFromMs = nowMs
  }

  /** Whether to refuse an entry that finds `length` others ahead of it. It refuses none during the first period. */
  refuses(length: number): boolean {
    if (length < this.#fraction * Math.max(this.#served, this.#servedBefore)) return false
    this.#fraction = OVERLOADED_FRACTION
    return true
  }

  countServed(): void {
    this.#served++
  }

  advance(nowMs: number, maxWaitMs: number): void {
    if (nowMs - this.#periodFromMs < maxWaitMs) return
    this.#periodFromMs = nowMs
    this.#servedBefore = this.#served
    this.#served = 0
  }
}
