// Estimates the age of the obligations in the outbox from their version numbers, which one increasing counter assigns.
// The outbox samples its latest version periodically, which avoids reading the clock for every obligation.
import { assert } from "../../../runtime/pure.ts"

const MAX_SAMPLES = 1024

export class VersionTimes {
  /** Samples in ascending order. At the time `atMs`, no version above `last` had been assigned. */
  #samples: { readonly last: number; atMs: number }[] = []
  #readBackUpTo = 0
  #nothingInLogMs: number | null = null

  /** Notes that versions up to this one may belong to records read back from the commit log, whose age is unknown. */
  readBack(version: number): void {
    this.#readBackUpTo = version
  }

  /** Takes a sample. `isAnyInLog` is true if some obligations exist only in the commit log. */
  note(last: number, atMs: number, isAnyInLog: boolean): void {
    if (!isAnyInLog || this.#nothingInLogMs === null) this.#nothingInLogMs = atMs
    const newest = this.#samples.at(-1)
    assert(newest === undefined || newest.last <= last, "versions only increase")
    if (newest?.last === last) newest.atMs = atMs
    else this.#samples.push({ last, atMs })
    // Drop every second sample of the older half, always keeping the first.
    if (this.#samples.length > MAX_SAMPLES)
      this.#samples = this.#samples.filter((_, index) => index % 2 === 0 || index > MAX_SAMPLES / 2)
  }

  /**
   * Estimates the age of the oldest pending version, `oldest`, which is null if nothing is pending. If `isAgeKnown` is
   * true, the estimate is an upper bound. Otherwise the true age may be higher.
   */
  ageOf(
    oldest: number | null,
    isAnyInLog: boolean,
    nowMs: number,
  ): { readonly oldestAgeMs: number; readonly isAgeKnown: boolean } {
    const sample =
      oldest === null ? undefined : (this.#samples.findLast(({ last }) => last < oldest) ?? this.#samples[0])
    const sinceMs = Math.min(sample?.atMs ?? nowMs, isAnyInLog ? (this.#nothingInLogMs ?? nowMs) : nowMs)
    return { oldestAgeMs: nowMs - sinceMs, isAgeKnown: !isAnyInLog && (oldest ?? Infinity) > this.#readBackUpTo }
  }
}
