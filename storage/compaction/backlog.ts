// Measures how far compaction is behind: the number of SSTables that overlap at one token, beyond what the strategy
// would leave there. This is the extra cost of a read. SSTables with disjoint token ranges, such as streamed ones or
// those of one level, count as one.
import type { CompactionOptions, SizeTieredOptions } from "./compaction-options.ts"
import type { SSTableInfo } from "./choice.ts"
import { sizeTiers } from "./size-tiered.ts"
import { windowsOf } from "./time-window.ts"
import { densityOf, levelOfDensity, overlapSets, scalingOfLevel, threshold } from "./unified.ts"

/**
 * Returns the backlog in SSTables, which is 0 if the strategy has nothing to merge or is disabled. Inputs of running
 * compactions count, because reads still use them.
 */
export function sstablesBehind(
  sstables: readonly SSTableInfo[],
  options: CompactionOptions,
  flushBytes: number,
): number {
  if (!options.enabled) return 0
  switch (options.strategy) {
    case "SizeTieredCompactionStrategy":
      return tieredBacklog(sstables, options.tiers)
    case "LeveledCompactionStrategy":
      return excess(
        sstables.filter(({ level }) => level === 0),
        options.tiers.minThreshold,
      )
    case "TimeWindowCompactionStrategy":
      return sum(windowsOf(sstables, options.windows).map((window) => tieredBacklog(window, options.tiers)))
    case "UnifiedCompactionStrategy": {
      const { unified } = options
      const levels = Map.groupBy(sstables, (sstable) => levelOfDensity(densityOf([sstable]), unified, flushBytes))
      return sum([...levels].map(([level, members]) => excess(members, threshold(scalingOfLevel(level, unified)))))
    }
  }
}

function tieredBacklog(sstables: readonly SSTableInfo[], options: SizeTieredOptions): number {
  return sum(sizeTiers(sstables, options).map((tier) => excess(tier, options.minThreshold)))
}

/** The backlog of a group of SSTables that the strategy merges once `mergedAt` of them overlap. */
function excess(sstables: readonly SSTableInfo[], mergedAt: number): number {
  return overlapSets(sstables).reduce((max, { length }) => Math.max(max, length - mergedAt + 1), 0)
}

function sum(numbers: readonly number[]): number {
  return numbers.reduce((total, each) => total + each, 0)
}
