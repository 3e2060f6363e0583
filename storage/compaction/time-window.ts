// TimeWindowCompactionStrategy. SSTables are grouped by the window of their newest timestamp and merged only within a
// window, so that with a TTL whole SSTables expire and can be dropped. The newest window, which is still being written,
// uses size-tiered compaction. Each older window is merged into one SSTable.
import type { SizeTieredOptions, TimeWindowOptions } from "./compaction-options.ts"
import { type Choice, type SSTableInfo, compareBigInt, merge } from "./choice.ts"
import { chooseSizeTiered } from "./size-tiered.ts"

/** Returns the number of the window that an SSTable belongs to. */
export function windowOf(sstable: SSTableInfo, options: TimeWindowOptions): bigint {
  const { windowTimestamps: size } = options
  const { maxTimestamp } = sstable
  // Round down for negative timestamps too; BigInt division rounds towards zero.
  return maxTimestamp >= 0n ? maxTimestamp / size : (maxTimestamp - size + 1n) / size
}

/** Groups the SSTables by window, newest window first. */
export function windowsOf(sstables: readonly SSTableInfo[], options: TimeWindowOptions): SSTableInfo[][] {
  const windows = new Map<bigint, SSTableInfo[]>()
  for (const sstable of sstables) {
    const window = windowOf(sstable, options)
    const group = windows.get(window)
    if (group === undefined) windows.set(window, [sstable])
    else group.push(sstable)
  }
  return [...windows].toSorted(([a], [b]) => compareBigInt(b, a)).map(([, members]) => members)
}

export function chooseTimeWindow(
  sstables: readonly SSTableInfo[],
  options: TimeWindowOptions,
  tiers: SizeTieredOptions,
): Choice | null {
  for (const [index, window] of windowsOf(sstables, options).entries()) {
    const free = window.filter(({ busy }) => !busy)
    const choice = index === 0 ? chooseSizeTiered(free, tiers) : wholeWindow(free, tiers)
    if (choice !== null) return choice
  }
  return null
}

function wholeWindow(window: readonly SSTableInfo[], tiers: SizeTieredOptions): Choice | null {
  if (window.length < 2) return null
  return merge(
    "old window",
    window.toSorted((a, b) => a.bytes - b.bytes || a.number - b.number).slice(0, tiers.maxThreshold),
  )
}
