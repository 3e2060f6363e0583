// What a stage does differently if its result is a user's table (docs/internals/fills.md): it marks a group only while the
// bucket is open. Changes before that wait for the opening, so that the group is computed once.
import type { FillingView } from "../../../data/fills.ts"
import type { ListedInterval } from "../../../data/listed-intervals.ts"
import type { Schema, TableId, TableSchema } from "../../../data/schema.ts"
import type { PartitionWrite } from "../../../data/table-changes.ts"
import { isLoading } from "../../../data/table-loads.ts"
import type { TokenRange } from "../../../data/topology.ts"
import { readsTable } from "../../../data/view-totals.ts"
import type { Buffer } from "../../../runtime/pure.ts"
import { NO_PREFIX } from "../aggregates/group-position.ts"
import type { DirtyMarks } from "./dirty-marks.ts"
import { type GroupId, groupId, keyIn, prefixIn, rangeId, rangeIn } from "./group-id.ts"
import type { Difference } from "./row-differences.ts"
import type { StageClaims } from "./stage-claims.ts"
import type { StageDeps } from "./stage-deps.ts"
import { OpenBuckets } from "./open-buckets.ts"
import { type SavedGroups, WaitingGroups } from "./waiting-groups.ts"

/** Each set of waiting groups may take this many times the memory of the marks. */
const WAITING_FACTOR = 4
/** Without entries, a late change reads its group again. Such changes are collected for this long after each row read. */
const COLLECT_MS_PER_ROW = 1
const MAX_COLLECT_FRACTION = 1 / 4
const MAX_COLLECT_MS = 900_000

/** Serialized as JSON in the restart checkpoint. */
export interface SavedFill {
  readonly waiting: readonly SavedGroups[]
  readonly missed: readonly ListedInterval[]
}

export interface FillStage {
  readonly marks: DirtyMarks
  readonly claims: StageClaims
  /** The number of clustering columns in a group. */
  readonly depth: number
  readonly ranges: readonly TokenRange[]
  markEverything(): void
}

export class Fill {
  readonly open: OpenBuckets
  readonly #deps: StageDeps
  readonly #view: FillingView
  readonly #table: TableId
  readonly #stage: FillStage
  readonly #unopened: WaitingGroups
  readonly #late: WaitingGroups
  #floorMs = -Infinity
  #rowsSinceLate = 0
  #lateTakenMs = 0

  constructor(deps: StageDeps, view: FillingView, table: TableSchema, stage: FillStage) {
    this.open = new OpenBuckets(deps, view, table)
    this.#deps = deps
    this.#view = view
    this.#table = table.id
    this.#stage = stage
    this.#unopened = new WaitingGroups(WAITING_FACTOR * deps.sizes.stageMarkBytes)
    this.#late = new WaitingGroups(WAITING_FACTOR * deps.sizes.stageMarkBytes)
  }

  /** Whether the stage may start, if its view is built. Its writes must be later than the rows that it keeps. */
  get isReady(): boolean {
    const { metadata, time } = this.#deps
    return !isPaused(metadata.current().schema, this.#view) && 1000 * time.nowMs() >= this.open.record.kept.sinceMicros
  }

  get nextOpeningMs(): number {
    const { earliestMs } = this.#unopened
    return earliestMs === Infinity ? Infinity : this.open.opensAtMs(earliestMs)
  }

  get saved(): SavedFill {
    return { waiting: [this.#unopened.saved, this.#late.saved], missed: this.open.missed }
  }

  restore({ waiting, missed }: SavedFill): void {
    for (const groups of waiting) this.#unopened.restore(groups)
    for (const { fromMs, toMs } of missed) this.open.miss(fromMs, toMs)
  }

  inputWritten(write: PartitionWrite, depth: number): void {
    const { open } = this
    const { marks } = this.#stage
    const key = write.key()
    // No view selects static columns.
    for (const clustering of (depth === 0 ? null : write.clusterings("withoutStatics")) ?? [NO_PREFIX]) {
      const startMs = open.keys.bucketOfInput(key, clustering, depth)
      if (startMs !== null && open.isDecided(startMs)) continue
      const [id, nowMs] = [open.keys.groupOfInput(key, clustering, depth, startMs), this.#deps.time.nowMs()]
      if (startMs !== null && nowMs < open.opensAtMs(startMs)) this.#unopened.add(startMs, id)
      else if (startMs === null || !readsTable(this.#view)) marks.inputWritten(id)
      else {
        marks.watches.touch(id)
        this.#late.add(startMs, id)
      }
    }
  }

  /** Users may write to the table too. Their changes of closed rows are no work for the stage. */
  tableWritten(write: PartitionWrite): void {
    const { marks, depth } = this.#stage
    const [key, nowMs] = [write.key(), this.#deps.time.nowMs()]
    for (const clustering of write.clusterings() ?? [NO_PREFIX]) {
      const [startMs, id] = [this.open.keys.bucketOf(key, clustering), groupId(key, clustering, depth)]
      if (startMs !== null && this.open.isClosed(startMs, nowMs)) continue
      if (startMs !== null && nowMs < this.open.opensAtMs(startMs)) this.#unopened.add(startMs, id)
      else marks.resultChanged(id, write.timestamp())
    }
  }

  /** Returns the group that the expiry of an input changes, or null if its bucket has closed by then. */
  expiringGroup(key: Buffer, clustering: Buffer, depth: number, atMs: number): GroupId | null {
    const { open } = this
    const startMs = open.keys.bucketOfInput(key, clustering, depth)
    return startMs !== null && open.isClosed(startMs, atMs)
      ? null
      : open.keys.groupOfInput(key, clustering, depth, startMs)
  }

  /** Marks the groups whose time has come. For a wait, that of all late changes has. */
  tick(isAwaited: boolean): void {
    const nowMs = this.#deps.time.nowMs()
    const maxMs = Math.min(1000 * this.#view.view.fills.bucket.lengthSeconds * MAX_COLLECT_FRACTION, MAX_COLLECT_MS)
    const periodMs = Math.min(1 + COLLECT_MS_PER_ROW * this.#rowsSinceLate, maxMs)
    // At multiples of the longest period, all replicas take the same changes.
    const isLateDue = isAwaited || Math.floor(nowMs / periodMs) !== Math.floor(this.#lateTakenMs / periodMs)
    this.#forgetDecidedClaims()
    this.#mark(this.#unopened, (startMs) => this.open.opensAtMs(startMs) <= nowMs)
    if (!isLateDue) return
    this.#mark(this.#late, () => true)
    this.#lateTakenMs = nowMs
    this.#rowsSinceLate = 0
  }

  /** An update that all replicas agree on has covered the group. */
  cleared(id: GroupId): void {
    const startMs = this.#bucketOf(id)
    if (startMs === null) return
    this.#unopened.delete(startMs, id)
    this.#late.delete(startMs, id)
  }

  /** A write to such a group touches no watch, so no comparison of it holds for an agreed update. */
  hasUnopened(groups: readonly GroupId[]): boolean {
    const nowMs = this.#deps.time.nowMs()
    return groups.some((id) => nowMs < this.open.opensAtMs(this.#bucketOf(id) ?? -Infinity))
  }

  /** Returns the differences in the rows that the stage owns, and lets those of later buckets wait. */
  owned(differences: readonly Difference[], inputRows: number, nowMs: number): Difference[] {
    this.#rowsSinceLate += inputRows
    return differences.filter(({ position: { key, prefix }, stored, wanted }) => {
      const startMs = this.open.keys.bucketOf(key, prefix) as number
      if (this.open.isClosed(startMs, nowMs)) return false
      // A row of such a bucket may have been imported again.
      if (wanted === null && startMs < this.open.record.kept.beforeMs) return false
      if (this.open.opensAtMs(startMs) <= nowMs) return stored?.isForeign !== true
      this.#unopened.add(startMs, groupId(key, prefix, this.#stage.depth))
      return false
    })
  }

  /** No update can rewrite such rows. */
  #forgetDecidedClaims(): void {
    const { open } = this
    if (this.#floorMs === open.record.floorMs) return
    this.#floorMs = open.record.floorMs
    const claims = this.#stage.claims.of(this.#table)
    claims.keepOnly(({ key, prefix }) => !open.isDecided(open.keys.bucketOf(key, prefix) as number))
  }

  #bucketOf(id: GroupId): number | null {
    return rangeIn(id) === null ? this.open.keys.bucketOf(keyIn(id), prefixIn(id)) : null
  }

  #mark(waiting: WaitingGroups, isDue: (startMs: number) => boolean): void {
    const { marks, ranges } = this.#stage
    const { due, needsScan } = waiting.take(isDue)
    if (needsScan) this.#stage.markEverything()
    for (const [startMs, ids] of due.filter(([each]) => !this.open.isDecided(each))) {
      const prefix = this.open.keys.sharedPrefix(startMs)
      if (ids !== null) marks.enqueue(ids)
      else if (prefix === null) this.#stage.markEverything()
      else marks.enqueue(new Set(ranges.map((range) => rangeId(range, prefix))))
    }
  }
}

/** The view lacks rows while a table is loaded or a new version is built, and the table's own rows may be missing. */
export function isPaused(schema: Schema, { id, keyspace, view }: FillingView): boolean {
  const [current, table] = [schema.tableById(id), schema.table(keyspace, view.fills.table)]
  if (current === null || table === null) return true
  return current.descriptor.isFilling === true || isLoading(current, schema) || isLoading(table, schema)
}
