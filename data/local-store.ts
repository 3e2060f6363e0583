// What the distributed half asks of one node's storage. `storage/` implements it; the coordinator, the views and the
// simulator know only this.
import type { Buffer, Maybe } from "../runtime/pure.ts"
import type { ByteWriter } from "./bytes.ts"
import type { DirectRead, DirectSink } from "./direct-read.ts"
import type { FlatRow } from "./flat-row.ts"
import type { MutationWriter } from "./mutation.ts"
import type { ReadCommand } from "./read-command.ts"
import type { Bound } from "./range-tombstones.ts"
import type { Deletion, RangeTombstone, Row } from "./row.ts"
import type { TableId, TableSchema } from "./schema.ts"
import type { Token, TokenRange } from "./topology.ts"
import type { NearPlace, Nearest } from "./vector-similarity.ts"
import type { EntryStore } from "./view-groups.ts"

/**
 * Starts with a whole encoded mutation (mutation.ts), which says its own size; what follows does not matter. The store copies what
 * it keeps; the caller may reuse the bytes after `apply` returned.
 */
export type MutationBytes = Uint8Array

/** Where a mutation comes from: for tracing and metrics; every source is applied alike. */
export type ApplySource = "client" | "replica" | "hint" | "read_repair" | "batch" | "view" | "replay" | "stream"

/** A position in the commit log: segments count up, offsets are bytes. */
export interface LogPosition {
  readonly segment: number
  readonly offset: number
}

/** Keeps a log segment from being recycled until released. */
export interface SegmentHold {
  release(): void
}

/**
 * A row of the base table as view derivation needs it: merged over memtable and SSTables, with `deletion` the strongest
 * of the row's own, the range tombstones and the partition deletion that cover it, and everything at or below it dropped.
 */
export interface RowView {
  readonly row: Row
  /** The partition key, serialised. */
  readonly key: Uint8Array
  readonly token: Token
  /** Of a large row that a write only adds to: of its stored cells it has just those of its views' contexts. */
  readonly isPartial?: boolean
}

/** What a Derive may add to the log record of the mutation it is called for: all atomic with it. */
export interface ObligationWriter {
  /** Bytes that the log keeps with the record and hands back at replay (`StoreEvents.obligation`), and reports with the position after the append. */
  obligation(bytes: Uint8Array): void
  /** A mutation of other tables (view entries this node owns itself), applied with the record. */
  entry(mutation: MutationBytes): void
}

/**
 * Called synchronously under the row lock for each row a mutation touches, between the read of the existing row and
 * the one log append. For a range or partition deletion: once for each row that exists locally and is covered.
 * `existing` is null when there is no trace of the row. `incoming` is the mutation's part alone (for a covering
 * deletion: a row with that deletion and nothing else).
 */
export interface Derive {
  (table: TableSchema, existing: RowView | null, incoming: RowView, merged: RowView, out: ObligationWriter): void
  /** The same without objects, for rows and tables that it takes. Whoever has none is called as above for all. */
  readonly flat?: FlatDerive
}

export interface FlatDerive {
  /** Whether every view of the table can be derived from FlatRows. */
  takes(table: TableSchema): boolean
  /** The base row's partition key is `key[keyStart, keyEnd)`. Rows and key are valid during the call only. */
  row(
    table: TableSchema,
    key: Buffer,
    keyStart: number,
    keyEnd: number,
    existing: FlatRow | null,
    incoming: FlatRow,
    merged: FlatRow,
    out: DerivedWriter,
  ): void
}

/** Takes entries and obligations where they are written, without a copy. REQUIRES: what is begun is ended before anything else is begun. */
export interface DerivedWriter {
  /** One mutation of a table that the store knows. It is taken as it is: nobody checks it again. */
  beginEntry(): MutationWriter
  endEntry(): void
  beginObligation(): ByteWriter
  endObligation(): void
}

/**
 * Receives what a read finds, in the order asked for. Keys, bounds and byte ranges are valid during the call only.
 * Rows are in the row format: the merged, canonical form, with tombstones and expired cells that are not purged yet, because other
 * replicas' answers are merged with them.
 */
export interface RowSink {
  /** Range tombstones need not be told: there may be very many. */
  readonly ignoresRangeTombstones?: boolean
  /** For whoever is curious, before the rows of a read of one partition: so many SSTables have a part of it that may be needed. */
  merged?(sstables: number): void
  /** A partition that has something to say. `deletion`: the partition deletion or null. */
  partition(token: Token, key: Uint8Array, deletion: Deletion | null): void
  /** Before the rows of the partition; only tombstones that touch the slices asked for; disjoint and in clustering order. */
  rangeTombstone(tombstone: RangeTombstone): void
  /** Static row first. Return false to stop the whole read. `live`: a live row for the limits at the command's nowSeconds. */
  row(bytes: Uint8Array, from: number, to: number, live: boolean): boolean
  partitionEnd(): void
  /**
   * Asks the store to end the read once it has examined about this many bytes, live or not, and to call `cut` then. The
   * result can exceed it by one row, one static row and a quarter for range tombstones. Unset: no limit.
   */
  readonly maxBytes?: number | undefined
  /**
   * The last call of a read that ended at its byte limit, after `partitionEnd`. The last partition is complete up to
   * `bound` in reading order, or entirely if that is null. See coordinator/reads/paged-read.ts for how to continue.
   */
  cut?(bound: Bound | null): void
}

export interface NearestRows {
  readonly places: readonly NearPlace[]
  /** No row that is not named has a greater similarity, unless a graph has missed it. -Infinity: all rows with a vector are named. */
  readonly bound: number
}

/** A slow walk over everything in a token range: repair, streaming, view building. Bounded memory; sees a consistent set of tables. */
export interface RowCursor {
  /** Fills the sink with the next `rows` rows or so, always at least one; false when the range is done. */
  next(rows: number, sink: RowSink): Promise<boolean>
  close(): void
}

export interface CursorPosition {
  readonly token: Token
  /** Start after this partition; null: from the token on. */
  readonly key: Uint8Array | null
}

/** What a store reports to its owner. */
export interface StoreEvents {
  /**
   * An obligation that a Derive wrote, once its record is appended (`replayed` false), or found again in the log at
   * start (`replayed` true, before `open` resolves). `bytes` is the callee's to keep.
   */
  obligation(bytes: Uint8Array, position: LogPosition, replayed: boolean): void
  /** Background work (a flush, a compaction, removing files) failed. A flush is tried again. */
  failed?(error: Error): void
  /**
   * The tokens of partitions of the table with rows about which some view is still owed something: from these nothing is
   * purged (F2 of docs/internals/views.md). "all": from the whole table. Asked of tables with views only; not to answer means "all".
   */
  owed?(table: TableId): readonly Token[] | "all"
  /**
   * What died before this second all replicas of the table have heard of, since they were repaired; 0: nobody knows. Asked of tables that purge
   * only what is repaired; not to answer means 0.
   */
  repairedBefore?(table: TableId): number
  /** The second as of which a view that is not immediate is read: what was alive then must stay. Null: it is read as of now. */
  refreshedAt?(view: TableSchema): number | null
  /** What died from this second on is kept whatever gc_grace_seconds says: a replica may have missed it. Not to answer means Infinity. */
  purgeableBefore?(table: TableId): number
  /** The SSTable at `path` was written with a partition that is above the store's `partitionLimits`. */
  largePartition?(table: TableSchema, path: string, partition: LargePartition): void
  /** A compaction has ended well. */
  compacted?(record: CompactionRecord): void
  /** Writes to the table are slowed from now on: its compaction is so many SSTables behind. */
  writesSlowed?(table: TableSchema, sstablesBehind: number): void
  /** The commit log could not be written or synced or is damaged; or a write was refused because the disk is full, the first of a row. */
  logFailed?(error: Error): void
  /** A data file is damaged, or the disk refused to read or write one. */
  diskFailed?(error: Error): void
}

/** Of a partition in one SSTable; its size is in bytes, before compression. */
export type PartitionMeasures = Readonly<Record<"size" | "tombstones", number>>

export interface LargePartition {
  readonly key: Uint8Array
  readonly measure: keyof PartitionMeasures
  readonly value: number
}

/** Notices whatever reaches a row of a view, also what changes nothing there, and purges of it. */
export interface RowWatch {
  readonly isUntouched: boolean
  close(): void
}

/** A row of a view that is taken out, and the one in its place. */
export interface RowReplacement {
  readonly watch: RowWatch
  /** Of the row: its partition, and its clustering as in row-format.ts. */
  readonly key: Buffer
  readonly clustering: Buffer
  /** The other one, as a mutation; null: there is none. */
  readonly mutation: Buffer | null
}

/** What a scrub of views asks of storage (docs/internals/views.md, section 6). */
export interface ScrubStore {
  /** Opened before the row is read. */
  watch(view: TableId, key: Buffer, clustering: Buffer): RowWatch
  /** Merges the entry into its row, in this very turn, if nothing has reached that yet. Null: something has, or there is no room. */
  applyUntouched(watch: RowWatch, mutation: Buffer): Maybe<LogPosition> | null
  /**
   * Puts other rows in the place of those that nothing has reached, in one change; resolves with how many. For rows that say what is not
   * so: merging would leave that in them. REQUIRES: no message is under way that could bring a row back (F3).
   */
  replace(view: TableId, rows: readonly RowReplacement[]): Promise<number>
  /** The next write to each large row sends its views the whole entry, not only what it adds. */
  deriveInFull(): void
  /** How many of the table's files have been left aside since the start, because they cannot be read. */
  filesAside(table: TableId): number
  /** Rises when something is written to the table, or lost. From 0 at each start. */
  changes(table: TableId): number
  /**
   * The 4,096ths of the ring, numbered in token order, in which the table was written since the call that gave `mark`; and a new mark.
   * Marks do not outlive the process.
   */
  writtenSince(table: TableId, mark: number): { readonly buckets: readonly number[]; readonly mark: number }
  /** Where writes came below what had been purged (F6): there the table's views may differ from it. */
  lateRanges(table: TableId): readonly TokenRange[]
  /** A scrub that began after all writes in the range has put its views right. */
  forgetLate(table: TableId, range: TokenRange): void
}

export interface LocalStore {
  /**
   * Applies the mutation atomically: one log record, then the memtables, so that the next read sees it. The record is in the
   * log's buffer when this returns (or the promise resolves): call `writeOut` before an acknowledgement leaves the process.
   * REQUIRES: every table named is known (else UnknownTableError, and nothing changes).
   * A promise only when existing rows must be read from disk for `derive`, memtables are full, or the log is synced before each
   * acknowledgement (commitlog_sync batch and group): then it resolves when the record is on the disk. Also when it deletes so many
   * rows that `derive` is called for them in many turns: then it resolves when that is done, or after a second.
   * Throws or rejects when the log has failed or the disk is full: before anything has changed, or with CommitLogError.
   * `patienceMs`: it waits for room in the memtables no longer than this; 0 or left out: as long as the store lets writes wait.
   */
  apply(mutation: MutationBytes, source: ApplySource, derive: Derive | null, patienceMs?: number): Maybe<LogPosition>
  /**
   * Hands buffered records to the operating system, so that a kill of the process loses none of them. Called by whoever sends
   * acknowledgements, before they leave; cheap when there is nothing. The order within an event-loop turn: any number of
   * `apply`, then one `writeOut`, then the socket writes. It also happens by itself at the turn's end. Throws when the log has
   * failed: then no acknowledgement may be sent.
   */
  writeOut(): void
  /** Whether `writeOut` has something to do. */
  hasUnwritten?(): boolean
  /** A promise only when the disk must be read. The sink may start another read, but must not write: rows would move under the walk. */
  read(command: ReadCommand, sink: RowSink): Maybe<void>
  /** Hands the rows of a read that needs no merge to the sink at once. False: `read` has to do it, and what the sink got counts for nothing. */
  readDirect?(read: DirectRead, sink: DirectSink): boolean
  /**
   * Names the rows whose vectors are nearest, in no order; rows that have changed since may be among them, and the same row twice. Null:
   * the table's rows must be read and compared. Slow when it is asked for the first time.
   */
  nearest?(table: TableId, nearest: Nearest): Promise<NearestRows | null>
  cursor(table: TableId, range: TokenRange, from: CursorPosition | null): RowCursor
  /** Calls `done` once the log is synced past `position`; while anyone waits the log syncs back to back, 2 ms apart unless one is urgent. */
  onDurable(position: LogPosition, done: () => void, urgency?: "urgent"): void
  hold(position: LogPosition): SegmentHold
  /** Of the newest record: when it is durable, so is everything that a read can have seen. */
  lastPosition(): LogPosition
  /**
   * The owner holds, or has discharged, the obligations that were found in the log at start. Until this is called the store
   * keeps every log segment that has one. With `derive` it goes on with deletions of very many rows of which views had not
   * been told wholly.
   */
  obligationsTaken(derive: Derive): void
  /** Deletions of very many rows that views have not been told of wholly. */
  untoldDeletions?(): number
  /**
   * Calls `visit` for each obligation that a log segment has, in order: for an owner that did not keep them. REQUIRES: the segment
   * is held. Rejects when it cannot be read. `bytes` is a copy, which `visit` may keep.
   */
  obligationsIn(segment: number, visit: (bytes: Uint8Array) => void): Promise<void>
  /** Tables that were created, altered or dropped; called at start with all of them, before replay. Dropped tables' data is removed. */
  setTables(tables: readonly TableSchema[]): void
  /** Absent: its views cannot be scrubbed. */
  readonly scrub?: ScrubStore | undefined
  /** Absent: no figures are kept of the groups of its views. */
  readonly entries?: EntryStore | undefined
  /** Drops all data of the table that was written before the call. Durable when the promise resolves. */
  truncate(table: TableId): Promise<void>
  /** Writes memtables to SSTables; all tables when none is named. */
  flush(table?: TableId): Promise<void>
  /** Flushes nothing: syncs and closes the log. Safe to call twice. */
  close(): Promise<void>
  /** Figures for metrics, system tables and the curious. */
  stats(table: TableId): TableStats
}

/** A compaction that runs. */
export interface RunningCompaction {
  /** 32 hexadecimal digits. */
  readonly id: string
  readonly table: TableId
  /** Why these SSTables, in a word or two. */
  readonly reason: string
  readonly inputs: number
  readonly totalBytes: number
  /** Of `totalBytes`, read so far. */
  readonly doneBytes: number
  readonly startedAtMicros: number
}

/** A compaction that has ended. */
export interface CompactionRecord {
  readonly id: string
  readonly keyspace: string
  readonly table: string
  readonly strategy: string
  readonly reason: string
  readonly bytesIn: number
  readonly bytesOut: number
  /** At index n - 1: how many partitions were merged from n SSTables. */
  readonly merged: readonly number[]
  readonly startedAtMicros: number
  readonly endedAtMicros: number
}

export interface TableStats {
  readonly memtableRows: number
  readonly memtableBytes: number
  readonly memtablePartitions: number
  /** Memtables on their way to the disk. */
  readonly flushing: number
  readonly sstables: number
  /** By how many those over one token exceed what compaction would leave there. */
  readonly sstablesBehind: number
  /** Unreadable SSTables that reads go without (disk_failure_policy best_effort). Unset: none. */
  readonly filesAside?: number
  readonly diskBytes: number
}
