// Under TimeWindowCompactionStrategy, SSTables are grouped by the window of their newest timestamp and merged only
// within a window, so that with a TTL whole SSTables expire and can be dropped.
import { type SSTableInfo, compareBigInt } from "./choice.ts"
import type { CompactionOptions } from "./compaction-options.ts"

/** Returns the number of the window that an SSTable belongs to. Other strategies have one window. */
export function windowOf({ maxTimestamp }: SSTableInfo, { windowTimestamps: size }: CompactionOptions): bigint {
  if (size === null) return 0n
  // Round down for negative timestamps too; BigInt division rounds towards zero.
  return maxTimestamp >= 0n ? maxTimestamp / size : (maxTimestamp - size + 1n) / size
}

/** Groups the SSTables by window, newest window first. */
export function windowsOf(sstables: readonly SSTableInfo[], options: CompactionOptions): SSTableInfo[][] {
  const windows = Map.groupBy(sstables, (sstable) => windowOf(sstable, options))
  return [...windows].sort(([a], [b]) => compareBigInt(b, a)).map(([, members]) => members)
}
