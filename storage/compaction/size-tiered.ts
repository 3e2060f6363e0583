// SizeTieredCompactionStrategy. SSTables of similar size are merged when there are min_threshold of them, so each row
// is rewritten about log(data size / memtable size) times. This favours writes: a read may have to consult an SSTable
// in every tier, and merging the largest SSTables temporarily doubles their disk space.
import type { SizeTieredOptions } from "./compaction-options.ts"
import { type Choice, type SSTableInfo, merge } from "./choice.ts"

/**
 * Groups the SSTables into tiers, smallest first. Each is within bucket_low and bucket_high of its tier's average size,
 * or below min_sstable_size.
 */
export function sizeTiers(sstables: readonly SSTableInfo[], options: SizeTieredOptions): SSTableInfo[][] {
  const tiers: SSTableInfo[][] = []
  let tier: SSTableInfo[] = []
  let sum = 0
  for (const sstable of sstables.toSorted((a, b) => a.bytes - b.bytes || a.number - b.number)) {
    const average = sum / tier.length
    const areBothSmall = sstable.bytes < options.minSSTableBytes && average < options.minSSTableBytes
    // Sizes ascend, so the SSTable can only be too large. Apply bucket_low in reverse, to the tier's average.
    const isAlike = sstable.bytes < average * options.bucketHigh && average > sstable.bytes * options.bucketLow
    if (tier.length === 0 || (!areBothSmall && !isAlike)) {
      tier = []
      tiers.push(tier)
      sum = 0
    }
    tier.push(sstable)
    sum += sstable.bytes
  }
  return tiers
}

/** Chooses the smallest tier with enough SSTables: it is the cheapest to merge and removes as many files as any. */
export function chooseSizeTiered(sstables: readonly SSTableInfo[], options: SizeTieredOptions): Choice | null {
  for (const tier of sizeTiers(
    sstables.filter(({ busy }) => !busy),
    options,
  )) {
    if (tier.length >= options.minThreshold) return merge("size tier", tier.slice(0, options.maxThreshold))
  }
  return null
}
