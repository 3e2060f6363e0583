// Chooses compactions that purge a view's retractions, for SSTables that the strategy would leave alone.
//
// An SSTable is first compacted by itself, when enough of its retractions have become purgeable. Those that remain hide
// entries in other SSTables, so it is later merged with these, if retractions exceed tombstone_threshold of all their
// rows together. That ratio bounds both the wasted space and the rewriting.
import { type Choice, type ChoiceContext, type SSTableInfo, merge, overlap } from "./choice.ts"
import type { CompactionOptions } from "./compaction-options.ts"
import { levelOfMerge } from "./leveled.ts"
import { densityOf, shardBoundaries, shardsOf } from "./unified.ts"

export function chooseRetractions(
  sstables: readonly SSTableInfo[],
  options: CompactionOptions,
  { nowSeconds, retractionsBefore }: ChoiceContext,
): Choice | null {
  if (retractionsBefore === null) return null
  const isWorthwhile = (inputs: readonly SSTableInfo[], from = -Infinity): boolean =>
    retractionRatio(inputs, from, retractionsBefore) > options.tombstoneThreshold
  const isIdle = sstables.every(({ busy }) => !busy)
  for (const sstable of sstables) {
    const ageSeconds = nowSeconds - sstable.createdAt
    if (sstable.busy || ageSeconds <= options.tombstoneIntervalSeconds) continue
    // Retractions that arrived before this time were already purgeable when the SSTable was written.
    const triedBefore = retractionsBefore - ageSeconds
    // Only a compaction counts retractions, so a flushed SSTable is rewritten once in any case.
    const isDue =
      sstable.arrivals === undefined
        ? sstable.arrivedBy >= triedBefore && sstable.arrivedBy < retractionsBefore
        : isWorthwhile([sstable], triedBefore)
    if (isDue) return merge("tombstones", [sstable], { level: sstable.level })
    if (!isIdle || !isWorthwhile([sstable])) continue
    const hidden = sstables.filter((other) => overlap(sstable, other) && other.minTimestamp <= sstable.maxTimestamp)
    const inputs = [hidden, hidden.filter(({ arrivedBy }) => arrivedBy <= sstable.arrivedBy)].find((some) =>
      isWorthwhile(some),
    )
    if (inputs !== undefined) return merge("tombstones", inputs, layoutOf(inputs, sstables, options))
  }
  return null
}

/** Returns the fraction of the rows that are retractions which arrived from `from` until just before `to`. */
function retractionRatio(sstables: readonly SSTableInfo[], from: number, to: number): number {
  let [retractions, allRows] = [0, 0]
  for (const { rows, arrivals = [] } of sstables) {
    allRows += rows
    for (const { areRetractions, arrivedBy, entries } of arrivals)
      if (areRetractions && arrivedBy >= from && arrivedBy < to) retractions += entries
  }
  return retractions / Math.max(1, allRows)
}

function layoutOf(
  inputs: readonly SSTableInfo[],
  all: readonly SSTableInfo[],
  options: CompactionOptions,
): Partial<Choice> {
  if (options.strategy === "LeveledCompactionStrategy")
    return { level: levelOfMerge(inputs, all), maxOutputBytes: options.levels.sstableBytes }
  if (options.strategy === "UnifiedCompactionStrategy")
    return { boundaries: shardBoundaries(shardsOf(densityOf(inputs), options.unified)) }
  return {}
}
