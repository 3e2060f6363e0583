// The input and output types of compaction strategies. A strategy is a pure function: the same SSTables, options and
// time always give the same choice.
//
// A `busy` SSTable is an input of a running compaction and must not be chosen. Strategies still see it, because that
// compaction's output will cover its token range.
import type { TokenRange } from "../../data/topology.ts"
import type { ArrivalGroup } from "../directory/manifest.ts"
import type { ForgottenRow } from "./forgotten-rows.ts"

/** The metadata of one SSTable that a compaction strategy needs. */
export interface SSTableInfo {
  readonly number: number
  readonly bytes: number
  readonly level: number
  readonly busy: boolean
  readonly partitions: number
  readonly rows: number
  /** Write timestamps may be any 64-bit integer. */
  readonly minTimestamp: bigint
  readonly maxTimestamp: bigint
  readonly firstToken: bigint
  readonly lastToken: bigint
  /** The numbers of tombstones, of expiring cells, and of items that are neither (`lasting`). */
  readonly tombstones: number
  readonly expiringCells: number
  readonly lasting: number
  /** The range of local deletion times and expiry times, in seconds. Null if nothing is deleted or expires. */
  readonly minLocalDeletionTime: number | null
  readonly maxLocalDeletionTime: number | null
  /** When the SSTable's last write had arrived, and when the file was created, in seconds on this node's clock. */
  readonly arrivedBy: number
  readonly createdAt: number
  /** See ManifestSSTable.arrivals. */
  readonly arrivals?: readonly ArrivalGroup[] | undefined
}

export interface ChoiceContext {
  readonly nowSeconds: number
  /** Data that was deleted or expired before this time, in seconds, may be purged. */
  readonly gcBefore: number
  /**
   * Retractions (stored view rows that only record that the base row is not at this view key) may be purged if they
   * arrived before this time, in seconds. Null if the table is not a view.
   */
  readonly retractionsBefore: number | null
  /** The lowest timestamp in the table's memtables, or null if they are empty. */
  readonly memtableMinTimestamp: bigint | null
  /** The approximate size of a flushed SSTable. */
  readonly flushBytes: number
  /** Whether it is time to check for fully expired SSTables. */
  readonly checkExpired: boolean
}

/**
 * One compaction to run. A "merge" rewrites its inputs into one or more SSTables, a "drop" removes fully expired
 * SSTables without reading them, and a "move" only changes their level.
 */
export interface Choice {
  readonly kind: "merge" | "drop" | "move"
  /** Shown to operators in system_views.sstable_tasks and compaction_history. */
  readonly reason: string
  readonly inputs: readonly number[]
  /** The level of the outputs. */
  readonly level: number
  /** A new output is started when the current one reaches this size. */
  readonly maxOutputBytes: number
  /** A new output is also started at each of these tokens, which are in ascending order. */
  readonly boundaries: readonly bigint[]
  /** Set for a cleanup: partitions outside these ranges are dropped. */
  readonly owned?: readonly TokenRange[]
  /** Set with `owned` to rewrite the input even though no partition is dropped, for example to change its format. */
  readonly isRewrite?: boolean
  /** Set by the view scrub (the background repair of views): wrong view rows to omit from the output. */
  readonly forgotten?: readonly ForgottenRow[]
}

export function merge(
  reason: string,
  sstables: readonly SSTableInfo[],
  more: Partial<Omit<Choice, "kind" | "reason" | "inputs">> = {},
): Choice {
  return {
    kind: "merge",
    reason,
    inputs: sstables.map(({ number }) => number),
    level: 0,
    maxOutputBytes: Number.POSITIVE_INFINITY,
    boundaries: [],
    ...more,
  }
}

export function totalBytes(sstables: readonly SSTableInfo[]): number {
  return sstables.reduce((sum, { bytes }) => sum + bytes, 0)
}

/** Whether the token ranges of two SSTables overlap. */
export function overlap(a: SSTableInfo, b: SSTableInfo): boolean {
  return a.firstToken <= b.lastToken && b.firstToken <= a.lastToken
}

export function compareBigInt(a: bigint, b: bigint): number {
  return a < b ? -1 : a > b ? 1 : 0
}
