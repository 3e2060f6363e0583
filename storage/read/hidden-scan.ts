// One scan's use of a table's hidden buckets (merge/hidden-buckets.ts). It moves the scan past the marked buckets, and
// marks those under the runs of hidden partitions that the scan still meets.
//
// REQUIRES: everything from `resume` to `endRun` is synchronous, and every partition that the scan examines is reported.
import type { HiddenBucketSlot, HiddenBucketSpace } from "../merge/hidden-buckets.ts"
import type { PartitionWalk } from "../merge/partition-walk.ts"

/** A seek in every memtable and SSTable costs about as much as stepping over this many partitions. */
const STEPS_PER_SEEK = 8
/** Marks from this far ahead are discarded. They come from a wrong clock, or from a request that set its own time. */
const MAX_AHEAD_SECONDS = 60

export class HiddenScan {
  readonly #space: HiddenBucketSpace
  readonly #slot: HiddenBucketSlot
  readonly #nowSeconds: number
  /** A table gets its marks only after the scan has met this many more hidden partitions. */
  #missingPartitions: number
  /** The high half of the token after which the current run starts. */
  #afterHigh = 0
  /** The time from which the run's partitions have been hidden, or -1 if it has none yet. */
  #sinceSeconds = -1
  #steps = 0

  constructor(space: HiddenBucketSpace, slot: HiddenBucketSlot, minPartitions: number, nowSeconds: number) {
    this.#space = space
    this.#slot = slot
    this.#missingPartitions = minPartitions
    this.#nowSeconds = nowSeconds
    if (slot.marks !== null && space.use(slot).sinceSeconds > nowSeconds + MAX_AHEAD_SECONDS) slot.marks = null
  }

  /** Starts a run after this token. */
  resume(tokenHigh: number): void {
    this.#afterHigh = tokenHigh
    this.#sinceSeconds = -1
  }

  /** Returns true if the walk's partition is known to be hidden. The walk may then have moved past further ones. */
  skip(walk: PartitionWalk): boolean {
    const { marks } = this.#slot
    if (marks === null || marks.sinceSeconds > this.#nowSeconds || !marks.isMarked(walk.tokenHigh)) return false
    this.#sinceSeconds = Math.max(this.#sinceSeconds, marks.sinceSeconds)
    if (++this.#steps >= STEPS_PER_SEEK) walk.seek(marks.nextUnmarked(walk.tokenHigh), 0, null, false)
    return true
  }

  /** Reports a partition, with the time from which all of it has been hidden, or -1. */
  examined(tokenHigh: number, sinceSeconds: number): void {
    this.#steps = 0
    if (sinceSeconds < 0) return this.endRun(tokenHigh)
    this.#missingPartitions--
    this.#sinceSeconds = Math.max(this.#sinceSeconds, sinceSeconds)
  }

  /** Ends the current run before this token. */
  endRun(tokenHigh: number): void {
    if (this.#sinceSeconds >= 0) {
      const marks = this.#slot.marks ?? (this.#missingPartitions > 0 ? null : this.#space.use(this.#slot))
      marks?.markBetween(this.#afterHigh, tokenHigh, this.#sinceSeconds)
    }
    this.resume(tokenHigh)
  }
}
