// What a stage asks if its result is a user's table (docs/internals/fills.md). ../fills/fill.ts implements these
// interfaces, and documents their members.
import type { Extent } from "../../../cql/select/stage-select.ts"
import type { TokenRange } from "../../../data/ring/topology.ts"
import type { Schema, TableSchema } from "../../../data/schema/schema.ts"
import type { PartitionWrite } from "../../../data/store/table-changes.ts"
import type { Expiries } from "../../../data/views/bucket-lifetimes.ts"
import type { FillingView } from "../../../data/views/fills.ts"
import type { ListedInterval } from "../../../data/views/listed-intervals.ts"
import type { Buffer } from "../../../runtime/pure.ts"
import type { GroupPosition } from "../aggregates/group-position.ts"
import type { DirtyMarks } from "./dirty-marks.ts"
import type { GroupId } from "./group-id.ts"
import type { Difference } from "./row-differences.ts"
import type { StageClaims } from "./stage-claims.ts"
import type { StageDeps } from "./stage-deps.ts"
import type { Failure } from "./stage-failures.ts"
import type { TableKeys } from "./stage-rows.ts"

export interface Fills {
  create(deps: StageDeps, view: FillingView, table: TableSchema, stage: FillStage): FillHooks
  isPaused(schema: Schema, view: FillingView): boolean
}

export interface FillStage {
  readonly marks: DirtyMarks
  readonly claims: StageClaims
  /** The number of clustering columns in a group. */
  readonly depth: number
  readonly ranges: readonly TokenRange[]
  markEverything(number?: number): void
  progressed(): void
}

export interface FillHooks {
  readonly open: OpenRows
  readonly watch: SourceWatch
  readonly isolatedWork: { exists: boolean }
  readonly missed: readonly ListedInterval[]
  readonly failure: Failure | null
  readonly isReady: boolean
  readonly isTruncating: boolean
  readonly nextOpeningMs: number
  readonly saved: SavedFill
  restore(saved: SavedFill): void
  inputWritten(write: PartitionWrite, depth: number): void
  tableWritten(write: PartitionWrite): void
  expiringGroup(key: Buffer, clustering: Buffer, depth: number, atMs: number): GroupId | null
  tick(isAwaited: boolean): void
  cleared(id: GroupId): void
  allowsAgreement(groups: readonly GroupId[]): boolean
  owned(differences: readonly Difference[], inputRows: number, nowMs: number): Difference[]
  bucketOf(id: GroupId): number | null
}

/** The rows that the stage may write (../fills/open-buckets.ts). */
interface OpenRows {
  readonly keys: TableKeys
  comparedPart(extent: Extent, nowMs: number, isOnQuorum: boolean): Extent | null
  owns(row: GroupPosition, writtenMicros: number, nowMs: number): boolean
  checkOpen(differences: readonly Difference[], nowMs: number): void
  minTimestamp(storedUpTo: number, nowMicros: number): number
}

/** Records the expiries in the view's sources (../fills/expiry-watch.ts). */
export interface SourceWatch {
  readonly saved: SavedWatch | undefined
  tick(saved?: SavedWatch): void
  hasEnded(number: number): boolean
  halt(): void
  stop(): void
}

/** Serialized as JSON in the restart checkpoint. */
export interface SavedFill {
  readonly waiting: readonly SavedGroups[]
  readonly missed: readonly ListedInterval[]
  readonly watch?: SavedWatch | undefined
  readonly hasIsolatedWork?: boolean
}

export interface SavedWatch {
  /** A text, because it may be Infinity. */
  readonly usualSeconds: string
  /** A bit for each ring bucket, in hexadecimal. */
  readonly unread: string
  readonly found: Expiries
}

export interface SavedGroups {
  readonly buckets: readonly (readonly [startMs: number, ids: readonly GroupId[] | null])[]
  readonly forgottenFromMs: number | null
}
