// The stored forms of a filling view and of its table (fills.ts). They are serialized as JSON; property names are part of
// the format.
import type { Computation } from "./column-descriptor.ts"
import type { Expiries } from "../views/bucket-lifetimes.ts"
import type { ListedInterval } from "../views/listed-intervals.ts"
import type { ColumnId, Epoch, TableId } from "./schema-ids.ts"

/** Ages count from the start of a bucket. */
export interface ViewFills {
  /** The name of the filled table, which is in the view's keyspace. */
  readonly table: string
  /** The age at which a bucket is first written. If absent, that happens when it ends. */
  readonly afterSeconds?: number
  /** The age at which it closes. */
  readonly untilSeconds: number
  readonly bucket: FillBucket
}

export interface FillBucket {
  /** The index of the bucket among the columns of the view's primary key. */
  readonly position: number
  /** The length of the longest bucket. */
  readonly lengthSeconds: number
  /** Computes the start of a time's bucket. Its one source and its result are timestamps. */
  readonly start: Computation
  /** The user's table and the column that hold the times. */
  readonly source: TableId
  readonly column: ColumnId
  /** Set if that column is an int or a bigint that counts from 1970: its units in a second. */
  readonly perSecond?: number
}

/** What the cluster metadata keeps for a filled table, for as long as the table exists. Times are those of buckets' starts. */
export interface FillRecord {
  /** The `fillVersion` that may write to the table. It is empty in a backup. */
  readonly version: string
  /** The text of `FillBucket.start` under that version. */
  readonly bucket: string
  /** Earlier buckets are never written again, and each is complete or listed. It never falls. */
  readonly floorMs: number
  /** The age at which a bucket closes, even if the floor has not reached it. */
  readonly untilSeconds: number
  /** A longer age applies only to later buckets, because the rows of earlier ones may have a shorter TTL. */
  readonly longer?: { readonly fromMs: number; readonly untilSeconds: number }
  /** Set during the first build, in which the buckets before `kept.beforeMs` close at this age. Null means never. */
  readonly build?: { readonly reachSeconds: number | null }
  /** In the buckets before `beforeMs`, the rows that were written before `sinceMicros` are not the view's, and it deletes none. */
  readonly kept: { readonly beforeMs: number; readonly sinceMicros: number }
  readonly listed: readonly ListedInterval[]
  /** A stored record may lack it, until the leader revises the record. */
  readonly sources?: FillSources
  /** Absent in a record that was stored before 0.9.0, until it is revised. No bucket is then known to be intact. */
  readonly expiries?: Expiries
  /** The time of the backup that the record comes from, until a view has listed the time since. */
  readonly backupMs?: number
}

/** The users' tables that the view reads, as the record last saw them. */
export interface FillSources {
  /** The `truncationEpoch` of each, by table id. A backup has none, because epochs belong to one cluster. */
  readonly truncations: Readonly<Record<TableId, Epoch>>
  /** The age up to which their default TTLs let no row expire. Null means any age. */
  readonly reachSeconds: number | null
  /** Earlier buckets may lack rows at any age, for example because those were truncated, or expired unrecorded. */
  readonly intactFromMs: number
}
