// The part of a view job (view-jobs.ts) that recomputes a time range of filled tables (views/fills/range-refresh.ts). One
// node does all the work, and saves its progress in the log, so that another node can continue.
// The types are serialized as JSON; property names are part of the format.
import type { ListedInterval } from "../../data/views/listed-intervals.ts"
import type { TableId } from "../../data/schema/schema.ts"
import type { Token } from "../../data/ring/topology.ts"

/** It covers the buckets of the job's view that start from `fromMs` to just before `toMs`. */
export interface RefreshRange {
  readonly fromMs: number
  readonly toMs: number
  /** The view's table, and the filled tables above it. Each follows the table that it is filled from. */
  readonly tables: readonly TableId[]
}

/** Numbers of rows. The names are those of columns of system_views.view_jobs. */
export interface RangeCounts extends Readonly<Record<"checked" | "added" | "corrected" | "left_alone", number>> {
  /** Why rows were left alone. It is no column, and stored jobs may lack it. */
  readonly causes?: readonly LeftCause[]
}

/** Why a refresh leaves a row alone. The first five say why its bucket is not known to be intact. */
export type LeftCause = "old" | "changed" | "expired" | "joined" | "unrecorded" | "groupless" | "imported" | "failing"

export interface RangeProgress {
  /** Names the views and truncations under which the levels were compared. If it changes, the job starts over. */
  readonly basis: string
  readonly levels: readonly RefreshLevel[]
  /** The token that the last level has reached, or null if that level is done. */
  readonly token: Token | null
  readonly counts: RangeCounts
}

/** The work on one table. Times are those of buckets' starts. */
export interface RefreshLevel {
  readonly table: TableId
  readonly fromMs: number
  /** The buckets from this one to `toMs` were open, and are left to the stage. */
  readonly closedMs: number
  readonly toMs: number
  /** The buckets that are listed when the job ends. */
  readonly doubted: readonly ListedInterval[]
  /** The first intact bucket with a group, or null if there is none. */
  readonly oldestMs: number | null
}

export const NO_RANGE_PROGRESS: RangeProgress = {
  basis: "",
  levels: [],
  token: null,
  counts: { checked: 0, added: 0, corrected: 0, left_alone: 0 },
}
