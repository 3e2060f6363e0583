// Chooses a table's next compaction, combining its strategy with the rules that all strategies have in common. In order
// of priority:
//
// 1. Fully expired SSTables are dropped without being read.
// 2. The strategy makes its own choice.
// 3. An SSTable with many droppable tombstones (tombstone_threshold) is compacted by itself.
// 4. A view's SSTables are compacted to purge retractions (retractions.ts): stored view rows that only state that the
//    base row is not at this view key.
//
// This is a pure function. Called again with the chosen SSTables marked `busy`, it returns another compaction that can
// run concurrently.
import type { CompactionOptions } from "./compaction-options.ts"
import { type Choice, type ChoiceContext, type SSTableInfo, merge, overlap, totalBytes } from "./choice.ts"
import { chooseLeveled, maxLevelBytes } from "./leveled.ts"
import { chooseRetractions } from "./retractions.ts"
import { chooseSizeTiered } from "./size-tiered.ts"
import { chooseTimeWindow, windowsOf } from "./time-window.ts"
import { chooseUnified, densityOf, shardBoundaries, shardsOf } from "./unified.ts"

export function chooseCompaction(
  sstables: readonly SSTableInfo[],
  options: CompactionOptions,
  context: ChoiceContext,
): Choice | null {
  if (!options.enabled) return null
  return (
    (context.checkExpired ? chooseExpired(sstables, options, context) : null) ??
    chooseByStrategy(sstables, options, context) ??
    chooseTombstones(sstables, options, context) ??
    chooseRetractions(sstables, options, context)
  )
}

function chooseByStrategy(
  sstables: readonly SSTableInfo[],
  options: CompactionOptions,
  context: ChoiceContext,
): Choice | null {
  switch (options.strategy) {
    case "SizeTieredCompactionStrategy":
      return chooseSizeTiered(sstables, options.tiers)
    case "LeveledCompactionStrategy":
      return chooseLeveled(sstables, options.levels, options.tiers)
    case "TimeWindowCompactionStrategy":
      return chooseTimeWindow(sstables, options.windows, options.tiers)
    case "UnifiedCompactionStrategy":
      return chooseUnified(sstables, options.unified, context.flushBytes)
  }
}

/** Plans a major compaction: all SSTables that are not busy are merged, as far as the strategy allows. */
export function chooseMajor(
  sstables: readonly SSTableInfo[],
  options: CompactionOptions,
  retractionsBefore: number | null = null,
): Choice[] {
  const free = sstables.filter(({ busy }) => !busy)
  if (free.length === 0) return []
  switch (options.strategy) {
    case "SizeTieredCompactionStrategy":
      return [merge("major", free)]
    case "LeveledCompactionStrategy": {
      let level = 1
      while (totalBytes(free) > maxLevelBytes(level, options.levels)) level++
      return [merge("major", free, { level, maxOutputBytes: options.levels.sstableBytes })]
    }
    case "TimeWindowCompactionStrategy": {
      // A retraction can only be purged together with the entry that it hides, which may be in an earlier window.
      const windows = windowsOf(free, options.windows)
      const isOld = (window: readonly SSTableInfo[]): boolean =>
        retractionsBefore !== null && window.every(({ arrivedBy }) => arrivedBy < retractionsBefore)
      const groups = [...windows.filter((window) => !isOld(window)), windows.filter(isOld).flat()]
      return groups.filter(({ length }) => length > 0).map((group) => merge("major", group))
    }
    case "UnifiedCompactionStrategy":
      return [merge("major", free, { boundaries: shardBoundaries(shardsOf(densityOf(free), options.unified)) })]
  }
}

function chooseExpired(
  sstables: readonly SSTableInfo[],
  options: CompactionOptions,
  context: ChoiceContext,
): Choice | null {
  // Skip views (only they have `retractionsBefore`), whose stored rows have cells that never expire.
  if (context.retractionsBefore !== null) return null
  const isExpired = ({ lasting, maxLocalDeletionTime }: SSTableInfo): boolean =>
    lasting === 0 && maxLocalDeletionTime !== null && maxLocalDeletionTime < context.gcBefore
  const isUnsafe =
    (options.strategy === "TimeWindowCompactionStrategy" && options.windows.unsafeExpiration) ||
    (options.strategy === "UnifiedCompactionStrategy" && options.unified.unsafeExpiration)
  const others = sstables.filter((sstable) => !isExpired(sstable))
  const expired = sstables.filter(
    (sstable) => !sstable.busy && isExpired(sstable) && (isUnsafe || shadowsNothing(sstable, others, context)),
  )
  return expired.length === 0 ? null : { ...merge("expired", expired), kind: "drop" }
}

/** Whether all overlapping data is newer than this SSTable's newest, so that purging cannot resurrect anything. */
function shadowsNothing(
  sstable: SSTableInfo,
  others: readonly SSTableInfo[],
  { memtableMinTimestamp }: ChoiceContext,
): boolean {
  if (memtableMinTimestamp !== null && memtableMinTimestamp <= sstable.maxTimestamp) return false
  return others.every(
    (other) => other === sstable || other.minTimestamp > sstable.maxTimestamp || !overlap(sstable, other),
  )
}

function chooseTombstones(
  sstables: readonly SSTableInfo[],
  options: CompactionOptions,
  context: ChoiceContext,
): Choice | null {
  let best: { readonly table: SSTableInfo; readonly ratio: number } | null = null
  for (const sstable of sstables) {
    if (sstable.busy || context.nowSeconds - sstable.createdAt <= options.tombstoneIntervalSeconds) continue
    const ratio = droppableRatio(sstable, context.gcBefore)
    if (ratio <= options.tombstoneThreshold || (best !== null && ratio <= best.ratio)) continue
    if (options.uncheckedTombstoneCompaction || shadowsNothing(sstable, sstables, context))
      best = { table: sstable, ratio }
  }
  if (best === null) return null
  const { table: sstable } = best
  return merge("tombstones", [sstable], { level: sstable.level })
}

/** Estimates the fraction of the SSTable's contents, from 0 to 1, that was deleted or expired before `gcBefore`. */
export function droppableRatio(sstable: SSTableInfo, gcBefore: number): number {
  const { tombstones, expiringCells, lasting, minLocalDeletionTime: first, maxLocalDeletionTime: last } = sstable
  const all = tombstones + expiringCells + lasting
  if (first === null || last === null || all === 0 || first >= gcBefore) return 0
  const fraction = last < gcBefore ? 1 : (gcBefore - first) / (last - first + 1)
  return ((tombstones + expiringCells) * fraction) / all
}
