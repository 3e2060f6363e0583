// Finds dead data in SSTables that the levels would leave alone.
//
// An SSTable is compacted by itself if that is expected to purge tombstone_threshold of it. If its dead data may hide
// older data, it is merged with the SSTables that have that, provided that the same share of them all is dead. The
// threshold thus bounds both the wasted space and the rewriting.
import { type ChoiceContext, type SSTableInfo, totalBytes } from "./choice.ts"
import type { CompactionOptions } from "./compaction-options.ts"
import { overlapSearch } from "./overlaps.ts"
import type { Goal } from "./steps.ts"

type Cutoffs = Pick<ChoiceContext, "gcBefore" | "retractionsBefore">

/** Returns the SSTables that can be dropped without being read. */
export function expiredSSTables(
  sstables: readonly SSTableInfo[],
  { unsafeExpiration }: CompactionOptions,
  context: ChoiceContext,
): SSTableInfo[] {
  // Skip views (only they have `retractionsBefore`), whose stored rows have cells that never expire.
  if (context.retractionsBefore !== null) return []
  const overlapping = overlapSearch(sstables.filter((sstable) => !isDeadBy(sstable, context.gcBefore)))
  return sstables.filter(
    (sstable) =>
      !sstable.busy &&
      isDeadBy(sstable, context.gcBefore) &&
      (unsafeExpiration || sstable.maxTimestamp < lowestTimestamp(overlapping(sstable), context)),
  )
}

export function* garbageGoals(
  sstables: readonly SSTableInfo[],
  options: CompactionOptions,
  context: ChoiceContext,
): Generator<Goal> {
  const { tombstoneThreshold: threshold, tombstoneIntervalSeconds, windowSeconds } = options
  const { nowSeconds, gcBefore, retractionsBefore } = context
  const isView = retractionsBefore !== null
  const overlapping = overlapSearch(sstables)
  const isDroppedSoon = (sstable: SSTableInfo): boolean =>
    !isView && isDeadBy(sstable, gcBefore + tombstoneIntervalSeconds + windowSeconds)
  // The oldest data goes first, because it holds back the purging of the rest.
  for (const sstable of sstables.toSorted((a, b) => a.arrivedBy - b.arrivedBy)) {
    if (sstable.busy) continue
    const alone = { reason: "tombstones", sstables: [sstable] }
    if (sstable.isPartlyPurged) yield alone
    if (nowSeconds - sstable.createdAt <= tombstoneIntervalSeconds) continue
    if (isView && hasNewGarbage(sstable, threshold, context)) yield alone
    if (deadRatio(sstable, context) <= threshold) continue
    const neighbours = overlapping(sstable)
    const hidden = neighbours.filter(({ minTimestamp }) => minTimestamp <= sstable.maxTimestamp)
    if ((isDeadBy(sstable, gcBefore) ? hidden : [sstable]).every(isDroppedSoon)) continue
    if (options.uncheckedTombstoneCompaction && droppableRatio(sstable, gcBefore) > threshold) yield alone
    const older = hidden.filter(({ arrivedBy }) => arrivedBy <= sstable.arrivedBy)
    for (const inputs of isView ? [hidden, older] : [[sstable], older, hidden]) {
      const chosen = new Set(inputs)
      const outside = neighbours.filter((other) => !chosen.has(other))
      const bound = lowestTimestamp(outside, context)
      const purgedBytes = inputs.reduce((sum, input) => sum + input.bytes * purgedRatio(input, bound, context), 0)
      if (purgedBytes > threshold * totalBytes(inputs) && inputs.every(({ busy }) => !busy))
        yield { ...alone, sstables: inputs }
    }
  }
}

/** Estimates the fraction of the SSTable that a compaction purges, if the data outside it begins at `bound`. */
function purgedRatio(sstable: SSTableInfo, bound: bigint, context: ChoiceContext): number {
  const dead = deadRatio(sstable, context)
  // A view purges entry by entry, so timestamps do not predict what stays.
  if (context.retractionsBefore !== null) return dead
  const { minTimestamp, maxTimestamp } = sstable
  const below = Math.max(0, Math.min(1, Number(bound - minTimestamp) / Number(maxTimestamp - minTimestamp + 1n)))
  // Dead data is usually the oldest. What has already survived a compaction is assumed to be the newest.
  const survived = deadRatio(sstable, cutoffsAtCreation(sstable, context))
  return Math.min(below, dead - Math.min(survived, 1 - below))
}

/** Estimates the fraction of the SSTable's contents, from 0 to 1, that was deleted or expired before `gcBefore`. */
export function droppableRatio(sstable: SSTableInfo, gcBefore: number): number {
  const { tombstones, expiringCells, lasting, minLocalDeletionTime: first, maxLocalDeletionTime: last } = sstable
  const all = tombstones + expiringCells + lasting
  if (first === null || last === null || all === 0 || first >= gcBefore) return 0
  const fraction = last < gcBefore ? 1 : (gcBefore - first) / (last - first + 1)
  return ((tombstones + expiringCells) * fraction) / all
}

/** Whether enough of a view's SSTable has become purgeable since it was written. */
function hasNewGarbage(sstable: SSTableInfo, threshold: number, context: ChoiceContext): boolean {
  const then = cutoffsAtCreation(sstable, context)
  const hasArrived = ({ retractionsBefore }: Cutoffs): boolean => sstable.arrivedBy < (retractionsBefore ?? 0)
  // Only a compaction counts retractions, so a flushed SSTable is rewritten once in any case.
  if (sstable.arrivals === undefined && hasArrived(context) && !hasArrived(then)) return true
  return deadRatio(sstable, context) - deadRatio(sstable, then) > threshold
}

function cutoffsAtCreation(
  { createdAt }: SSTableInfo,
  { nowSeconds, gcBefore, retractionsBefore }: ChoiceContext,
): Cutoffs {
  const ageSeconds = nowSeconds - createdAt
  return { gcBefore: gcBefore - ageSeconds, retractionsBefore: retractionsBefore && retractionsBefore - ageSeconds }
}

/** Like `droppableRatio`, but also counts a view's retractions, which may consist of live cells. */
function deadRatio(sstable: SSTableInfo, { gcBefore, retractionsBefore }: Cutoffs): number {
  let retractions = 0
  for (const { areRetractions, arrivedBy, entries } of sstable.arrivals ?? [])
    if (areRetractions && arrivedBy < (retractionsBefore ?? 0)) retractions += entries
  return Math.max(droppableRatio(sstable, gcBefore), retractions / Math.max(1, sstable.rows))
}

function isDeadBy({ lasting, maxLocalDeletionTime }: SSTableInfo, seconds: number): boolean {
  return lasting === 0 && maxLocalDeletionTime !== null && maxLocalDeletionTime < seconds
}

/** Data below this timestamp hides nothing in these SSTables or in the memtables. */
function lowestTimestamp(sstables: readonly SSTableInfo[], { memtableMinTimestamp }: ChoiceContext): bigint {
  return sstables.reduce(
    (lowest, { minTimestamp }) => (minTimestamp < lowest ? minTimestamp : lowest),
    memtableMinTimestamp ?? 2n ** 63n,
  )
}
