// When the outbox gave out which version, from samples: obligations have an age without a look at the clock for each.

const MAX_SAMPLES = 1024

export class VersionTimes {
  /** Ascending. At `atMs` no version above `last` had been given out. */
  #samples: { readonly last: number; atMs: number }[] = []
  #readBackUpTo = 0
  #nothingInLogMs: number | null = null

  /** Versions up to this one may stand for records of any age. */
  readBack(version: number): void {
    this.#readBackUpTo = version
  }

  /** `isAnyInLog`: some obligations are in the log alone. */
  note(last: number, atMs: number, isAnyInLog: boolean): void {
    if (!isAnyInLog || this.#nothingInLogMs === null) this.#nothingInLogMs = atMs
    const newest = this.#samples.at(-1)
    if (newest?.last === last) newest.atMs = atMs
    else this.#samples.push({ last, atMs })
    // The older half gets coarser; the first sample stays.
    if (this.#samples.length > MAX_SAMPLES)
      this.#samples = this.#samples.filter((_, index) => index % 2 === 0 || index > MAX_SAMPLES / 2)
  }

  /** `oldest`: the oldest version that is owed, if any. A known age is too high rather than too low. */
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
