// Finds dead data in SSTables that the levels would leave alone.
//
// An SSTable is compacted by itself if that is expected to purge tombstone_threshold of it. If its dead data may hide
// older data, it is merged with the SSTables that have that, provided that the same share of them all is dead. The
// threshold thus bounds both the wasted space and the rewriting.
import { type ChoiceContext, type SSTableInfo, totalBytes } from "./choice.ts"
import type { CompactionOptions } from "./compaction-options.ts"
import { overlapSearch } from "./overlaps.ts"
import type { Goal } from "./steps.ts"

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
  const { tombstoneThreshold, tombstoneIntervalSeconds } = options
  const { nowSeconds, gcBefore, retractionsBefore } = context
  const overlapping = overlapSearch(sstables)
  // The oldest data goes first, because it holds back the purging of the rest.
  for (const sstable of sstables.toSorted((a, b) => a.arrivedBy - b.arrivedBy)) {
    if (sstable.busy) continue
    const alone = { reason: "tombstones", sstables: [sstable] }
    if (sstable.isPartlyPurged) yield alone
    if (nowSeconds - sstable.createdAt <= tombstoneIntervalSeconds) continue
    if (retractionsBefore !== null && hasNewGarbage(sstable, tombstoneThreshold, context)) yield alone
    const isDroppedSoon = !isDeadBy(sstable, gcBefore) && isDeadBy(sstable, gcBefore + tombstoneIntervalSeconds)
    if (isDroppedSoon || deadRatio(sstable, context) <= tombstoneThreshold) continue
    if (options.uncheckedTombstoneCompaction && droppableRatio(sstable, gcBefore) > tombstoneThreshold) yield alone

    const neighbours = overlapping(sstable)
    const hidden = neighbours.filter(({ minTimestamp }) => minTimestamp <= sstable.maxTimestamp)
    const older = hidden.filter(({ arrivedBy }) => arrivedBy <= sstable.arrivedBy)
    // A view purges entry by entry, so timestamps do not predict what stays, and the SSTable has been tried alone.
    const purgedRatio = (input: SSTableInfo, bound: bigint): number =>
      Math.min(deadRatio(input, context), retractionsBefore === null ? ratioBelow(input, bound) : 1)
    for (const inputs of retractionsBefore === null ? [[sstable], older, hidden] : [hidden, older]) {
      const chosen = new Set(inputs)
      const outside = neighbours.filter((other) => !chosen.has(other))
      const bound = lowestTimestamp(outside, context)
      const purgedBytes = inputs.reduce((sum, input) => sum + input.bytes * purgedRatio(input, bound), 0)
      if (purgedBytes > tombstoneThreshold * totalBytes(inputs) && inputs.every(({ busy }) => !busy))
        yield { ...alone, sstables: inputs }
    }
  }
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
  const ageSeconds = context.nowSeconds - sstable.createdAt
  const retractionsBefore = context.retractionsBefore as number
  const then = { gcBefore: context.gcBefore - ageSeconds, retractionsBefore: retractionsBefore - ageSeconds }
  // Only a compaction counts retractions, so a flushed SSTable is rewritten once in any case.
  const isDue = sstable.arrivedBy >= then.retractionsBefore && sstable.arrivedBy < retractionsBefore
  return (sstable.arrivals === undefined && isDue) || deadRatio(sstable, context) - deadRatio(sstable, then) > threshold
}

/** Like `droppableRatio`, but also counts a view's retractions, which may consist of live cells. */
function deadRatio(
  sstable: SSTableInfo,
  { gcBefore, retractionsBefore }: Pick<ChoiceContext, "gcBefore" | "retractionsBefore">,
): number {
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

/** Estimates the fraction of the SSTable that was written before the timestamp. */
function ratioBelow({ minTimestamp, maxTimestamp }: SSTableInfo, timestamp: bigint): number {
  return Math.max(0, Number(timestamp - minTimestamp) / Number(maxTimestamp - minTimestamp + 1n))
}
