import { DEFAULT_SIZES, type InternalSizes } from "../../data/internal-sizes.ts"
import type { PartitionMeasures } from "../../data/local-store.ts"
import type { TableId, TableSchema } from "../../data/schema.ts"
import type { CommitLogSync } from "../log/commit-log.ts"

/** What follows from a disk under the commit log that fails: see docs/operations/operations.md. What ends the process or its service is up to the owner. */
export type CommitFailurePolicy = "stop" | "stop_commit" | "ignore" | "die"
/** What follows from a data file that cannot be read or written. */
export type DiskFailurePolicy = "stop" | "stop_paranoid" | "best_effort" | "ignore" | "die"

type StoreSizes = Pick<
  InternalSizes,
  "rowsPerShare" | "deletedRowsPerShare" | "cursorStepRows" | "cursorStepBytes" | "maxBlockBytes" | "largeRowBytes"
>

export interface StoreOptions extends StoreSizes {
  /** All tables that there are, as `setTables` takes them. */
  readonly tables: readonly TableSchema[]
  /**
   * SchemaDescriptor.nextTableId as of `tables`. A table of the log or the data directory that is not among `tables` was
   * dropped when its id is below this, and is unknown (an error) otherwise. Null: one more than the highest of `tables`.
   */
  readonly nextTableId: TableId | null
  /** Memtables are flushed when they hold more than this together; at twice as much, writes wait. */
  readonly memtableSpaceBytes: number
  /** A write that waits for room in them is refused after so long, or at once when others with so many bytes wait already. */
  readonly waitingWriteMs: number
  readonly waitingWriteBytes: number
  readonly commitlogSegmentBytes: number
  readonly commitlogSync: CommitLogSync
  /** The disk is synced at least so often. */
  readonly commitlogSyncPeriodMs: number
  /** Of `group`: syncs are at least so far apart. */
  readonly commitlogSyncGroupWindowMs: number
  /** More than this much commit log, and the tables that the oldest segment waits for are flushed. */
  readonly commitlogTotalBytes: number
  readonly commitFailurePolicy: CommitFailurePolicy
  readonly diskFailurePolicy: DiskFailurePolicy
  /** Compactions that run at once. */
  readonly concurrentCompactors: number
  /** What all compactions together read in a second; 0: no limit; null: it follows their backlog (write-throttle.ts). */
  readonly compactionThroughputBytes: number | null
  /** Decompressed blocks of SSTables in memory; their index and their Bloom filters each have half as much on top. */
  readonly blockCacheBytes: number
  /** Decoded range tombstones of partitions that have very many, of all tables together. */
  readonly rangeTombstoneCacheBytes: number
  /** Vectors of the columns that are searched, and their graphs. */
  readonly vectorCacheBytes: number
  /** A column with more floats than this, counting 32 more for each vector, is searched by a graph. */
  readonly exactVectorFloats: number
  /** Never read a block in a way that blocks, if it can be told beforehand. Else only while the disk is slow. */
  readonly alwaysWaitForDisk: boolean
  /** A range with so much in files is hashed by a worker when it is repaired (file-digests.ts). */
  readonly digestJobFromBytes: number
  /** Larger partitions are told of when they are written to an SSTable. Null: none is measured. */
  readonly partitionLimits: PartitionMeasures | null
}

export const DEFAULT_STORE_OPTIONS: Omit<StoreOptions, "tables"> = {
  nextTableId: null,
  memtableSpaceBytes: 64 << 20,
  waitingWriteMs: 10_000,
  waitingWriteBytes: 16 << 20,
  commitlogSegmentBytes: 32 << 20,
  commitlogSync: "periodic",
  commitlogSyncPeriodMs: 10_000,
  commitlogSyncGroupWindowMs: 10,
  commitlogTotalBytes: 512 << 20,
  commitFailurePolicy: "stop",
  diskFailurePolicy: "stop",
  concurrentCompactors: 2,
  compactionThroughputBytes: null,
  // Half a million rows of 200 bytes.
  blockCacheBytes: 128 << 20,
  rangeTombstoneCacheBytes: 128 << 20,
  vectorCacheBytes: 256 << 20,
  // 30,000 vectors of 384 floats.
  exactVectorFloats: 12_480_000,
  alwaysWaitForDisk: false,
  ...storeSizes(DEFAULT_SIZES),
  digestJobFromBytes: 2 << 20,
  partitionLimits: null,
}

export function storeSizes(sizes: InternalSizes): StoreSizes {
  const { rowsPerShare, deletedRowsPerShare, cursorStepRows, cursorStepBytes, maxBlockBytes, largeRowBytes } = sizes
  return { rowsPerShare, deletedRowsPerShare, cursorStepRows, cursorStepBytes, maxBlockBytes, largeRowBytes }
}

/** For compactions and what else may take long: one more for a small compaction that overtakes the others (compactor.ts), and one for repairs. */
export function backgroundThreads({ concurrentCompactors }: Pick<StoreOptions, "concurrentCompactors">): number {
  return concurrentCompactors + 2
}
