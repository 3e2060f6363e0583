// The sizes of a node's internal pages, chunks and batches. No answer may depend on them: the simulator shrinks them
// from its seed (simulation/cluster/shrunken-sizes.ts), so that a few rows cross every boundary that takes thousands in
// production.
//
// They are not settings, and sizes that are part of a format do not belong here. Only rowsPerShare and
// selectCommandRows can be observed: beside concurrent writes, a larger read of a partition is not one point in time.

export const DEFAULT_SIZES = {
  /**
   * A local read yields after so many rows, live or dead, each KiB counting as one more. That is more than a driver's
   * page of small rows, which is thus read at one point in time.
   */
  rowsPerShare: 10_000,
  /** A deletion that covers as many rows under views tells the views so many at a time. */
  deletedRowsPerShare: 200,
  /**
   * The most that one step of a cursor reads: for builds, sweeps, scrubs and digests. Callers may ask for fewer rows.
   */
  cursorStepRows: 1_000_000,
  cursorStepBytes: 4 << 20,
  /** SSTable blocks are no larger, whatever the table's chunk length is. */
  maxBlockBytes: 64 << 10,

  /** Rows that a SELECT reads with one command. */
  selectCommandRows: 10_000,
  /** Rows of one side of a join that are read with one command. */
  joinCommandRows: 1000,
  joinCommandBytes: 4 << 20,
  /** Rows of an aggregate view that are read before the replicas are asked for a whole group. */
  groupFirstRows: 16,
  /**
   * Entries of a group that are read with one command where replicas differ, and spans that are asked about at once.
   */
  groupCommandEntries: 1000,
  groupConcurrentSpans: 8,
  /** Read repairs in flight for one read, so that they fit in a link's queue and in the write timeout. */
  readRepairBatch: 1024,
  readRepairBatchBytes: 1 << 20,

  /** Index entries that are read with one command. */
  indexCommandEntries: 2000,
  /** Index entries that a read sorts in memory. Beyond them, it reads all rows and filters them. */
  indexSortedEntries: 10_000,
  indexSortedBytes: 4 << 20,
  /** Rows of one partition that are looked up with one command. */
  indexCommandRows: 500,
  /** Partitions that an index read looks up at once. */
  indexConcurrentReads: 32,
  /** What each of those may buffer. Larger answers are streamed one at a time. */
  indexLookupBytes: 256 << 10,
  /** Rows that a search for the nearest vectors keeps until it knows that they are enough. Others are read twice. */
  nearestKeptBytes: 8 << 20,
  /** Index entries that a sweep collects before it reads their rows, each row once. */
  indexSweepBytes: 32 << 20,

  /** Rows of a page of a range that is streamed, of the base table and of the Paxos state. */
  streamPageRows: 10_000,
  paxosPageRows: 200,
  /** Streamed rows are written as an SSTable when there are so many bytes of them. */
  streamChunkBytes: 32 << 20,
  repairPageRows: 500,
  repairPageBytes: 1 << 20,
  /** Hints in flight to one peer. */
  hintBatch: 64,
  hintFileBytes: 4 << 20,
  /** Batches that are read from the batch log with one command. */
  batchLogPage: 100,
  batchLogPageBytes: 4 << 20,

  /** View entries in one message: what one turn of the receiver's event loop takes. */
  viewBatchEntries: 1000,
  /** View entries that are built in one turn of the event loop. */
  viewEntriesPerTurn: 500,
  /** View entries that were built for one owner and are not acknowledged. */
  viewWindowBytes: 8 << 20,
  /** What a view build has sent and is not acknowledged. One step of its cursor comes on top. */
  viewBuildBytes: 8 << 20,
  /** Views are told only what a write adds to a row of this size, not the whole row. */
  largeRowBytes: 2048,
  /** The view keys that a refresh collects with one scan of the view, and the entries that one step of it reads. */
  refreshWindowBytes: 32 << 20,
  refreshStepEntries: 2000,
  scrubPageRows: 100,
  /** The byte limit of a page of base rows in a scrub, and of a message with their entries. */
  scrubPageBytes: 1 << 20,
}

/** Every size is a whole number, and at least 1. */
export type InternalSizes = Readonly<typeof DEFAULT_SIZES>
