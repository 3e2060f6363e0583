/**
 * Measures how many entries a queue serves in the time that one may wait, so that a longer queue can refuse new entries
 * at once. It lives only while the queue is not empty, and so never judges a burst by an earlier one.
 */
export class DrainRate {
  #periodFromMs: number
  #served = 0
  #servedBefore = Infinity

  constructor(nowMs: number) {
    this.#periodFromMs = nowMs
  }

  /** The length beyond which an entry would wait too long. It is Infinity during the first period. */
  get maxLength(): number {
    return Math.max(this.#served, this.#servedBefore)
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
