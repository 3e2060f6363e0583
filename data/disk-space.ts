// The free space that streams and compactions leave alone. A node whose disk is completely full can neither store
// metadata nor flush.

/** The reserve is this fraction of the node's SSTable bytes, clamped to the two bounds below. */
const RESERVE_RATIO = 0.01
const MIN_RESERVE_BYTES = 64 << 10
const MAX_RESERVE_BYTES = 1 << 30

export interface DiskSpace {
  readonly freeBytes: number
  readonly sstableBytes: number
  /** Memtable data, for which disk space is needed when it is flushed. */
  readonly memtableBytes: number
}

export function reservedBytesOf({ sstableBytes, memtableBytes }: Omit<DiskSpace, "freeBytes">): number {
  return (
    memtableBytes + Math.min(Math.max(Math.ceil(sstableBytes * RESERVE_RATIO), MIN_RESERVE_BYTES), MAX_RESERVE_BYTES)
  )
}

/**
 * What the build of a new view or index leaves free beyond the reserve, for the writes and compactions of all tables. A
 * build thus stops where the SSTables take nine tenths of their space, as docs/operations/capacity.md plans.
 */
export function buildReserveOf(sstableBytes: number): number {
  return sstableBytes / 9
}
