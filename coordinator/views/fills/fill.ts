// What a stage does differently if its result is a user's table (docs/internals/fills.md): it marks a group only while the
// bucket is open. Changes before that wait for the opening, so that the group is computed once.
import { failureError } from "../../../cql/functions/failure-functions.ts"
import type { FillingView } from "../../../data/views/fills.ts"
import type { ListedInterval } from "../../../data/views/listed-intervals.ts"
import type { Schema, TableId, TableSchema } from "../../../data/schema/schema.ts"
import type { PartitionWrite } from "../../../data/store/table-changes.ts"
import { rootsOf } from "../../../data/views/stages.ts"
import { derivesFromTable } from "../../../data/views/view-forms.ts"
import type { Buffer } from "../../../runtime/pure.ts"
import { NO_PREFIX } from "../aggregates/group-position.ts"
import type { FillHooks, FillStage, Fills, SavedFill } from "../stages/fill-hooks.ts"
import { type GroupId, groupId, keyIn, prefixIn, rangeId, rangeIn } from "../stages/group-id.ts"
import { type Difference, isAsWanted } from "../stages/row-differences.ts"
import type { StageDeps } from "../stages/stage-deps.ts"
import { type Failure, nextFailure } from "../stages/stage-failures.ts"
import { ExpiryWatch } from "./expiry-watch.ts"
import { IsolatedWork } from "./isolated-work.ts"
import { OpenBuckets } from "./open-buckets.ts"
import { WaitingGroups } from "./waiting-groups.ts"

/** Each set of waiting groups may take this many times the memory of the marks. */
const WAITING_FACTOR = 4
/** Without entries, a late change reads its group again. Such changes are collected for this long after each row read. */
const COLLECT_MS_PER_ROW = 1
const MAX_COLLECT_FRACTION = 1 / 4
const MAX_COLLECT_MS = 900_000

export const FILLS: Fills = { create: (deps, view, table, stage) => new Fill(deps, view, table, stage), isPaused }

class Fill implements FillHooks {
  readonly open: OpenBuckets
  readonly watch: ExpiryWatch
  readonly isolatedWork: IsolatedWork
  /** Set while a load pauses the stage, because a load that was interrupted does not end by itself. */
  failure: Failure | null = null
  readonly #deps: StageDeps
  readonly #view: FillingView
  readonly #table: TableId
  readonly #sources: readonly TableId[]
  readonly #stage: FillStage
  readonly #unopened: WaitingGroups
  readonly #late: WaitingGroups
  #floorMs = -Infinity
  #rowsSinceLate = 0
  #lateTakenMs = 0

  constructor(deps: StageDeps, view: FillingView, table: TableSchema, stage: FillStage) {
    this.open = new OpenBuckets(deps, view, table)
    this.watch = new ExpiryWatch(deps, view, table.id, stage)
    this.isolatedWork = new IsolatedWork(deps, table.keyspace, stage)
    this.#deps = deps
    this.#view = view
    this.#table = table.id
    this.#sources = rootsOf(view, deps.metadata.current().schema).map(({ id }) => id)
    this.#stage = stage
    this.#unopened = new WaitingGroups(WAITING_FACTOR * deps.sizes.stageMarkBytes)
    this.#late = new WaitingGroups(WAITING_FACTOR * deps.sizes.stageMarkBytes)
  }

  /** Whether the stage may start, if its view is built. Its writes must be later than the rows that it keeps. */
  get isReady(): boolean {
    const { metadata, time } = this.#deps
    return !isPaused(metadata.current().schema, this.#view) && 1000 * time.nowMs() >= this.open.record.kept.sinceMicros
  }

  /** A node discards the rows of a source before it applies the TRUNCATE, which stops the stage. */
  get isTruncating(): boolean {
    return this.#sources.some((id) => this.#deps.truncationBarrier.isEmptied(id))
  }

  get nextOpeningMs(): number {
    const { earliestMs } = this.#unopened
    return earliestMs === Infinity ? Infinity : this.open.opensAtMs(earliestMs)
  }

  /** The buckets that must be listed if the floor passes them now. */
  get missed(): readonly ListedInterval[] {
    return [...this.open.missed, ...this.isolatedWork.missedFrom(this.open.record.floorMs)]
  }

  get saved(): SavedFill {
    return {
      waiting: [this.#unopened.saved, this.#late.saved],
      missed: this.open.missed,
      watch: this.watch.saved,
      ...(this.isolatedWork.exists && { hasIsolatedWork: true }),
    }
  }

  restore({ waiting, missed, watch, hasIsolatedWork = false }: SavedFill): void {
    this.isolatedWork.exists ||= hasIsolatedWork
    this.watch.tick(watch)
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
      else if (startMs === null || !derivesFromTable(this.#view)) marks.inputWritten(id)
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
    const load = whyLoading(this.#deps.metadata.current().schema, this.#view)
    this.failure = load === null ? null : nextFailure(this.failure, load, this.#deps.clock.monotonicMs())
    if (!isPaused(this.#deps.metadata.current().schema, this.#view)) this.watch.tick()
    const nowMs = this.#deps.time.nowMs()
    const maxMs = Math.min(1000 * this.#view.view.fills.bucket.lengthSeconds * MAX_COLLECT_FRACTION, MAX_COLLECT_MS)
    const periodMs = Math.min(1 + COLLECT_MS_PER_ROW * this.#rowsSinceLate, maxMs)
    // At multiples of the longest period, all replicas take the same changes.
    const isLateDue = isAwaited || Math.floor(nowMs / periodMs) !== Math.floor(this.#lateTakenMs / periodMs)
    this.isolatedWork.tick()
    this.#forgetDecidedClaims()
    this.#mark(this.#unopened, (startMs) => this.open.opensAtMs(startMs) <= nowMs)
    if (!isLateDue) return
    this.#mark(this.#late, () => true)
    this.#lateTakenMs = nowMs
    this.#rowsSinceLate = 0
  }

  /** An update that all replicas agree on has covered the group. */
  cleared(id: GroupId): void {
    const startMs = this.bucketOf(id)
    if (startMs === null) return
    this.#unopened.delete(startMs, id)
    this.#late.delete(startMs, id)
  }

  /**
   * Whether the groups can take an agreed update. A write to an unopened group touches no watch, and an undecided bucket
   * must be compared on a quorum.
   */
  allowsAgreement(groups: readonly GroupId[]): boolean {
    const [{ open }, nowMs] = [this, this.#deps.time.nowMs()]
    return groups.every((id) => {
      const startMs = this.bucketOf(id)
      return startMs === null
        ? !open.hasUndecided(nowMs)
        : open.opensAtMs(startMs) <= nowMs && !open.isClosed(startMs, nowMs)
    })
  }

  /**
   * Returns the differences in the rows that the stage owns. Those of earlier buckets are missed, and those of later ones
   * wait. Throws the failure of a group that is being updated.
   */
  owned(differences: readonly Difference[], inputRows: number, nowMs: number): Difference[] {
    this.#rowsSinceLate += inputRows
    return differences.filter((difference) => {
      const {
        position: { key, prefix },
        stored,
        wanted,
      } = difference
      const startMs = this.open.keys.bucketOf(key, prefix) as number
      const id = groupId(key, prefix, this.#stage.depth)
      if (this.open.isClosed(startMs, nowMs)) {
        if (!this.open.isDecided(startMs) && !this.#isFinal(difference)) this.open.miss(startMs)
        return false
      }
      // A row of such a bucket may have been imported again.
      if (wanted === null && startMs < this.open.record.kept.beforeMs) return false
      if (nowMs < this.open.opensAtMs(startMs)) this.#unopened.add(startMs, id)
      else if (stored?.isForeign === true) return false
      else if (wanted?.failure === undefined) return true
      else if (this.#stage.marks.isTaken(id)) throw failureError(wanted.failure.toString())
      // With a mark of its own, a failing group holds up no scan, and no closing of other buckets.
      else this.#stage.marks.isolate(id)
      return false
    })
  }

  /** Returns null if the mark is on several buckets. */
  bucketOf(id: GroupId): number | null {
    return rangeIn(id) === null ? this.open.keys.bucketOf(keyIn(id), prefixIn(id)) : null
  }

  /** Whether a row differs only by an abandoned claim, whose write can no longer win. */
  #isFinal({ position, stored, wanted }: Difference): boolean {
    const claimedMicros = this.#stage.claims.of(this.#table).abandonedUpTo(position)
    return isAsWanted(stored, wanted) && (stored?.writtenMicros ?? 0) >= claimedMicros
  }

  /** No update can rewrite such rows. */
  #forgetDecidedClaims(): void {
    const { open } = this
    if (this.#floorMs === open.record.floorMs) return
    this.#floorMs = open.record.floorMs
    const claims = this.#stage.claims.of(this.#table)
    claims.keepOnly(({ key, prefix }) => !open.isDecided(open.keys.bucketOf(key, prefix) as number))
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
export function isPaused(schema: Schema, view: FillingView): boolean {
  const [current, table] = [schema.tableById(view.id), schema.table(view.keyspace, view.view.fills.table)]
  return (
    current === null || table === null || current.descriptor.isFilling === true || whyLoading(schema, view) !== null
  )
}

/** Names a load of the view's table or of one of its sources. Returns null if there is none. */
export function whyLoading(schema: Schema, { id, keyspace, view }: FillingView): string | null {
  const tables = [schema.tableById(id), schema.table(keyspace, view.fills.table)]
  for (const { name, descriptor } of tables.flatMap((table) => (table === null ? [] : rootsOf(table, schema))))
    if (descriptor.load !== undefined)
      return `no bucket is written until the load of ${keyspace}.${name} ends: finish it, or run nodetool endload ${keyspace} ${name}. It is from ${descriptor.load.id}`
  return null
}
