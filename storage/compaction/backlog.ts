// How far compaction is behind: by how many SSTables those over one token exceed what the strategy would leave there. That is what
// a read pays for. SSTables that lie side by side, as streamed ones and those of one level do, count once. A pure function.
import type { CompactionOptions, SizeTieredOptions } from "./compaction-options.ts"
import type { CompactionTable } from "./choice.ts"
import { sizeTiers } from "./size-tiered.ts"
import { windowsOf } from "./time-window.ts"
import { densityOf, levelOfDensity, overlapSets, scalingOfLevel, threshold } from "./unified.ts"

/** 0 when the strategy has nothing to merge, or is switched off. Inputs of running compactions count: they are still read. */
export function sstablesBehind(
  tables: readonly CompactionTable[],
  options: CompactionOptions,
  flushBytes: number,
): number {
  if (!options.enabled) return 0
  switch (options.strategy) {
    case "SizeTieredCompactionStrategy":
      return ofTiers(tables, options.tiers)
    case "LeveledCompactionStrategy":
      return excess(
        tables.filter(({ level }) => level === 0),
        options.tiers.minThreshold,
      )
    case "TimeWindowCompactionStrategy":
      return sum(windowsOf(tables, options.windows).map((window) => ofTiers(window, options.tiers)))
    case "UnifiedCompactionStrategy": {
      const { unified } = options
      const levels = Map.groupBy(tables, (table) => levelOfDensity(densityOf([table]), unified, flushBytes))
      return sum([...levels].map(([level, members]) => excess(members, threshold(scalingOfLevel(level, unified)))))
    }
  }
}

function ofTiers(tables: readonly CompactionTable[], options: SizeTieredOptions): number {
  return sum(sizeTiers(tables, options).map((tier) => excess(tier, options.minThreshold)))
}

/** Of SSTables that are merged once there are `mergedAt` of them. */
function excess(tables: readonly CompactionTable[], mergedAt: number): number {
  return overlapSets(tables).reduce((most, { length }) => Math.max(most, length - mergedAt + 1), 0)
}

function sum(numbers: readonly number[]): number {
  return numbers.reduce((total, each) => total + each, 0)
}
