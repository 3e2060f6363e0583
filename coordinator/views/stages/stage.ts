// One stage on one replica, for as long as its tables and this node's token ranges stay the same. It turns changes into
// marks, and runs two tasks side by side: batches of marked groups, and scans.
//
// INVARIANT: once the stage is running, a group that is not marked has the same rows in this replica's result table as
// the source's SELECT returns from this replica's inputs.
import { isHidden, shownFullName } from "../../../data/schema/logical-schema.ts"
import { maxOf } from "../../../data/support/arrays.ts"
import type { TableId, TableSchema } from "../../../data/schema/schema.ts"
import { FULL_RANGE, commonRange, compareTokens } from "../../../data/ring/token.ts"
import type { TokenRange } from "../../../data/ring/topology.ts"
import { buildStatus, buildersOf } from "../../cluster/build-status.ts"
import { ALL_BUCKETS, type Buckets, bucketsTouching, partsWithin } from "../../cluster/ring-buckets.ts"
import { chainOf } from "../../cluster/view-chain.ts"
import { jobId } from "../../cluster/view-jobs.ts"
import { type GroupPosition, NO_PREFIX } from "../aggregates/group-position.ts"
import { type JobProgress, JobThrottle } from "../state/job-throttle.ts"
import { allViews, refreshedAt } from "../state/view-state.ts"
import { DAY_MS } from "./clock-phases.ts"
import { DirtyMarks } from "./dirty-marks.ts"
import { ExpiryTimers, type SavedTimers } from "./expiry-timers.ts"
import { runGroupBatch } from "./group-batch.ts"
import { type GroupId, groupId, rangeId, rangeIn } from "./group-id.ts"
import { ScheduledTask } from "../../../runtime/scheduled-task.ts"
import type { StageClaims } from "./stage-claims.ts"
import { type StageDeps, isLive, msOf, secondsOf } from "./stage-deps.ts"
import { type Failure, FailureLog, RETRY_MS } from "./stage-failures.ts"
import { inputDepths } from "./stage-inputs.ts"
import { StagePages } from "./stage-pages.ts"
import type { ChangeTracker } from "./stage-rows.ts"
import { StagePressure } from "./stage-pressure.ts"
import { StageScan, extentOfRange } from "./stage-scan.ts"
import { reachOf } from "./window-reach.ts"
import type { StageParts } from "./stage-parts.ts"
import { StageVoter } from "./stage-voter.ts"
import type { PartitionWrite } from "../../../data/store/table-changes.ts"
import { resultWithin } from "../../../runtime/clock.ts"
import { isFillingView } from "../../../data/views/fills.ts"
import type { Fills, SavedFill } from "./fill-hooks.ts"
import { THROTTLE_FROM } from "../outbox/pressure.ts"
import { differenceOf, intersectionOf, unionOf } from "../../../data/ring/range-set.ts"

/** Batches begin at multiples of this, so that a steady stream of marks is not taken one at a time. */
const BATCH_INTERVAL_MS = 10
/** A build waits this long for its last rows to reach the views on the result. */
const DELIVERY_MS = 500
const MAX_REST_MS = 10_000
const ON_TIME_MS = 600_000
/** Most marks wait for another replica, so a batch needs several times as many. */
const RELEASED_BATCHES = 4

/** All that a running stage has yet to compare. Serialized as JSON in the restart checkpoint. */
export interface PendingWork {
  readonly groups: readonly GroupId[]
  /** A bit for each marked ring bucket, in hexadecimal. */
  readonly buckets: string
  readonly timers: SavedTimers
  readonly latestSeconds: number
  readonly nextFullScanMs: number
  readonly refreshedSeconds: number | null
  readonly fill?: SavedFill
}

export class Stage implements StageParts {
  readonly deps: StageDeps
  readonly pages: StagePages
  readonly claims: StageClaims
  readonly voter: StageVoter = new StageVoter(this)
  readonly marks: DirtyMarks
  readonly depth: number
  readonly source: TableSchema
  /**
   * The stage is waiting until the live nodes have built the source, and then building until each has filled the ranges
   * of which it is the first live replica.
   */
  phase: "waiting" | "building" | "running" = "waiting"
  readonly ranges: readonly TokenRange[]
  /** The buckets of the pending ranges that no scan has covered yet. Waits need them only once reads have switched. */
  #unscanned: Buckets
  readonly #pending: readonly TokenRange[]
  readonly #inputs: readonly TableSchema[]
  readonly #depths: ReadonlyMap<TableId, number>
  readonly #expiries: ExpiryTimers
  readonly #batches: ScheduledTask
  readonly #scans: ScheduledTask
  readonly #listeners: (() => void)[] = []
  readonly #waiters = new Set<() => void>()
  readonly #failureLog: FailureLog
  readonly #pressure: StagePressure
  #scan: StageScan | null = null
  #build: { readonly id: string; readonly throttle: JobThrottle } | null = null
  /** By the wall clock, because the timers that a scan sets reach only a few days ahead (clock-columns.ts). */
  #nextFullScanMs = Infinity
  #nextScanMs = 0
  /** The time as of which a refreshed source is read. */
  #refreshedSeconds: number | null = null

  constructor(
    deps: StageDeps & { readonly fills: Fills },
    claims: StageClaims,
    result: TableSchema,
    source: TableSchema,
    ranges: readonly TokenRange[],
    pending: readonly TokenRange[],
  ) {
    const { clock, sizes, metadata } = deps
    const { schema } = metadata.current()
    this.deps = deps
    this.claims = claims
    this.source = source
    this.ranges = [...ranges, ...pending].sort((a, b) => compareTokens(a.start, b.start))
    this.#pending = pending
    this.#unscanned = bucketsIn(pending)
    this.#failureLog = new FailureLog(deps, shownFullName(source))
    this.#depths = inputDepths(schema, source)
    this.#inputs = [...this.#depths.keys()].flatMap((id) => schema.tableById(id) ?? [])
    this.depth = maxOf(this.#depths.values())
    this.#pressure = new StagePressure(sizes)
    this.#expiries = new ExpiryTimers(sizes.stageMarkBytes)
    const isFill = result.descriptor.stage === undefined && isFillingView(source)
    const fill = isFill ? deps.fills.create(deps, source, result, this) : null
    const tracker: ChangeTracker = {
      expires: (table, key, clustering, seconds) => {
        const [depth, atMs] = [this.#depths.get(table) ?? 0, 1000 * seconds]
        const id = fill === null ? groupId(key, clustering, depth) : fill.expiringGroup(key, clustering, depth, atMs)
        if (id !== null) this.#expiries.set(id, atMs)
      },
      changes: ({ key, prefix }, atMs) => this.#expiries.set(groupId(key, prefix, this.depth), atMs),
    }
    this.pages = new StagePages(deps, claims, result, pending.length > 0, tracker, fill)
    this.#batches = new ScheduledTask(clock, () => this.#runBatch())
    this.#scans = new ScheduledTask(clock, () => this.#runScan())
    this.marks = new DirtyMarks({
      clock,
      maxBytes: sizes.stageMarkBytes,
      maxReleased: RELEASED_BATCHES * sizes.stageBatchGroups,
      rankAt: (token) => this.pages.rankAt(token),
      onGroupDue: (atMs) =>
        this.#batches.runAt(
          atMs <= clock.monotonicMs() ? atMs : Math.ceil(atMs / BATCH_INTERVAL_MS) * BATCH_INTERVAL_MS,
        ),
      onBuckets: () => this.#scans.runAt(0),
      onCleared: (id) => fill?.cleared(id),
    })
    // The first full scan, or `#resume`, finds the rows that are abandoned before the stage is running.
    const own = claims.of(result.id)
    own.keepOnly(({ token }) => this.pages.rankAt(token) >= 0)
    own.onAbandoned = ({ key, prefix }) => {
      if (this.phase === "running" && !this.pages.isStopped) this.marks.resultChanged(groupId(key, prefix, this.depth))
    }
  }

  get isComplete(): boolean {
    if (this.pages.fill?.isTruncating === true) return false
    return ![this.pages.result, ...this.#inputs].some((table) => this.deps.coordinator.isIncompleteHere(table))
  }

  /** The oldest failure among the groups and pages that have not succeeded since. */
  get failure(): Failure | null {
    const ofGroup = this.marks.oldestFailure
    const ofScan = this.#scan?.failure ?? null
    return (ofScan?.firstMs ?? Infinity) < (ofGroup?.firstMs ?? Infinity)
      ? ofScan
      : (ofGroup ?? this.pages.fill?.failure ?? null)
  }

  /** How much the stage slows down the writers of its base tables, from 0 to 1. */
  get pressure(): number {
    return this.phase === "running" && this.marks.groups > 0 && this.isComplete ? this.#pressure.level : 0
  }

  /** The progress of the build, by job id. */
  get progress(): [string, JobProgress][] {
    return this.#build === null ? [] : [[this.#build.id, this.#build.throttle.progress]]
  }

  get pendingWork(): PendingWork {
    return {
      groups: this.marks.ids,
      buckets: this.marks.buckets.toString(16),
      timers: this.#expiries.saved,
      latestSeconds: this.pages.latestSeconds,
      nextFullScanMs: this.#nextFullScanMs,
      refreshedSeconds: this.#refreshedSeconds,
      ...(this.pages.fill && { fill: this.pages.fill.saved }),
    }
  }

  /** Scans the pending ranges once, beside the scans that waits cover. What fails is left to the successor. */
  async scanPending(): Promise<void> {
    if (this.phase !== "running" || !this.isComplete || this.#unscanned === 0n) return
    // Pages of damaged data fail instead of waiting, so that they do not hold up the range movement.
    const failed = await new StageScan(this, { number: Infinity, build: null, isComplete: () => true }).run(
      this.#pending,
    )
    // oxlint-disable-next-line typescript/no-unnecessary-condition -- It changes during an await.
    if (!this.pages.isStopped && this.isComplete) this.#unscanned = failed
  }

  /** Returns the work of a successor with other token ranges. A marked range may have been split. */
  workWithin(ranges: readonly TokenRange[]): PendingWork {
    const { ids, buckets, changedBuckets } = this.marks
    const gained = bucketsIn(differenceOf(ranges, this.ranges)) | this.#unscanned
    return {
      ...this.pendingWork,
      // An interrupted daily scan is repeated later.
      ...(buckets !== changedBuckets && { nextFullScanMs: msOf(this.deps.clock.nowMicros()) + ON_TIME_MS }),
      groups: ids.filter((id) => rangeIn(id) === null),
      buckets: (changedBuckets | gained | bucketsIn(ids.flatMap((id) => rangeIn(id) ?? []))).toString(16),
    }
  }

  /** Follows the builds and the clock. The first call may pass the work that was pending with the same stored rows. */
  tick(resumed?: PendingWork): void {
    const { pages, marks } = this
    const { fill } = pages
    if (this.phase === "waiting" && this.#isBuilt(this.source) && fill?.isReady !== false) {
      this.phase = "building"
      for (const [table, depth] of this.#depths)
        this.#listen(table, (write) => {
          pages.inputChanges++
          if (fill !== null) return fill.inputWritten(write, depth)
          for (const id of groupsOf(write, depth)) marks.inputWritten(id)
        })
      this.#scans.runAt(0)
    }
    // The first scan builds a filled table.
    if (this.phase === "building" && (fill !== null || this.#isBuilt(pages.result))) {
      this.phase = "running"
      this.#listen(pages.result.id, (write) => {
        if (fill !== null) return fill.tableWritten(write)
        for (const id of groupsOf(write, this.depth)) marks.resultChanged(id, write.timestamp())
      })
      if (resumed === undefined) this.markEverything()
      else this.#resume(resumed)
    }
    if (this.phase === "running" && this.#refreshedSeconds !== refreshedAt(this.deps.metadata.current(), this.source))
      this.markEverything()
    this.#failureLog.follow(this.failure)
    if (this.pressure > THROTTLE_FROM) this.#failureLog.delaysWrites(marks.groups)
    fill?.tick(false)
    const nowMs = pages.nowMs()
    const due = this.#expiries.takeDue(nowMs)
    // A clock that steps back makes expired cells live again, and returns rows to their windows.
    if (due === "all" || secondsOf(nowMs) < pages.latestSeconds) this.markEverything()
    // A daily scan that is on time stands for no change, so no wait covers it.
    if (nowMs >= this.#nextFullScanMs)
      this.markEverything(marks.buckets === 0n && nowMs < this.#nextFullScanMs + ON_TIME_MS ? Infinity : undefined)
    if (due === "all") return
    pages.inputChanges += due.groups.length + due.ranges.length
    for (const id of due.groups) marks.inputChanged(id)
    for (const range of due.ranges)
      for (const part of this.ranges.flatMap((own) => commonRange(own, range) ?? [])) marks.inputChanged(rangeId(part))
  }

  markEverything(number?: number): void {
    this.pages.inputChanges++
    this.pages.latestSeconds = 0
    this.#refreshedSeconds = refreshedAt(this.deps.metadata.current(), this.source)
    // No filling view reads the clock, and a daily scan would read each of its rows once more.
    this.#nextFullScanMs = this.pages.fill === null ? msOf(this.deps.clock.nowMicros()) + DAY_MS : Number.MAX_VALUE
    this.marks.watches.touchAll()
    this.marks.markBuckets(ALL_BUCKETS, number)
  }

  isMarked({ token, key, prefix }: GroupPosition): boolean {
    if (reachOf(this.source) !== null && this.marks.hasGroupAt(token)) return true
    const isAt = (depth: number): boolean => this.marks.has(groupId(key, prefix, depth), token)
    return [...this.#depths.values(), 0].some(isAt) || this.marks.hasRangeWith(token)
  }

  /** Resolves as soon as the end of marks or claims makes the condition true, or after the timeout. */
  async until(isOver: () => boolean, timeoutMs: number): Promise<void> {
    const { promise, resolve } = Promise.withResolvers<void>()
    const waiter = (): void => {
      if (isOver()) resolve()
    }
    this.#waiters.add(waiter)
    await resultWithin(this.deps.clock, timeoutMs, promise, undefined)
    this.#waiters.delete(waiter)
  }

  progressed(): void {
    for (const waiter of this.#waiters) waiter()
  }

  /** Ends all work, but continues to mark changes. */
  halt(): void {
    this.pages.isStopped = true
    this.#batches.stop()
    this.#scans.stop()
    this.pages.fill?.watch.halt()
  }

  stop(): void {
    this.halt()
    this.pages.fill?.watch.stop()
    for (const remove of this.#listeners) remove()
  }

  #listen(table: TableId, written: (write: PartitionWrite) => void): void {
    const remove = this.deps.store.listen(table, {
      written,
      anythingChanged: (within, isAffected = () => true) =>
        within === undefined
          ? this.markEverything()
          : this.#markRanges(intersectionOf(within, this.ranges).filter(isAffected)),
    })
    this.#listeners.push(remove)
  }

  #resume({ groups, buckets, timers, latestSeconds, nextFullScanMs, refreshedSeconds, fill }: PendingWork): void {
    const { pages, marks, claims, depth } = this
    pages.latestSeconds = latestSeconds
    this.#nextFullScanMs = nextFullScanMs
    this.#refreshedSeconds = refreshedSeconds
    this.#expiries.restore(timers)
    if (buckets !== "0") marks.markBuckets(BigInt(`0x${buckets}`))
    if (fill === undefined) for (const id of groups) marks.inputChanged(id)
    else marks.enqueue(new Set(groups))
    if (fill !== undefined) pages.fill?.restore(fill)
    for (const { key, prefix } of claims.of(pages.result.id).abandonedIn(pages.result, extentOfRange(FULL_RANGE)))
      marks.resultChanged(groupId(key, prefix, depth))
  }

  #markRanges(ranges: readonly TokenRange[]): void {
    this.pages.inputChanges++
    this.marks.watches.touchAll()
    const buckets = bucketsIn(ranges)
    if (buckets !== 0n) this.marks.markBuckets(buckets)
  }

  #isBuilt(table: TableSchema): boolean {
    const snapshot = this.deps.metadata.current()
    return buildersOf(snapshot.scopeOf(table), table.keyspace).every(
      ({ node, state }) =>
        state === "joining" || !isLive(this.deps, node) || buildStatus(snapshot, table, node) === "SUCCESS",
    )
  }

  async #runBatch(): Promise<void> {
    if (this.isComplete) this.#pressure.batchEnded(await runGroupBatch(this), this.marks)
    else this.#batches.runAt(this.deps.clock.monotonicMs() + RETRY_MS)
    this.progressed()
  }

  async #runScan(): Promise<void> {
    const {
      marks,
      deps: { self, clock, metadata },
    } = this
    if (this.pages.fill === null && buildStatus(metadata.current(), this.pages.result, self) !== "SUCCESS")
      await this.#runBuild()
    const startMs = clock.monotonicMs()
    if (this.phase !== "running" || marks.buckets === 0n) return
    if (startMs < this.#nextScanMs && !marks.areBucketsAwaited) return this.#scans.runAt(this.#nextScanMs)
    const { buckets, number } = marks.takeBuckets()
    this.#scan = new StageScan(this, { number, build: null, isComplete: () => this.isComplete }, this.#scan?.failure)
    const failed = await this.#scan.run(this.ranges.flatMap((range) => partsWithin(range, buckets)))
    if (this.pages.isStopped) return
    marks.finishBuckets()
    if (failed !== 0n) return marks.markBuckets(failed, number)
    this.progressed()
    // Resting as long as the scan took leaves half of the time to other work.
    const endMs = clock.monotonicMs()
    this.#nextScanMs = endMs + Math.min(Math.max(endMs - startMs, RETRY_MS), MAX_REST_MS)
  }

  async #runBuild(): Promise<void> {
    const {
      pages,
      deps: { self, clock, metadata, sending },
    } = this
    const snapshot = metadata.current()
    const view = pages.result.id
    // Operators control the build through that of a view which waits for it.
    const reader = allViews(snapshot).find(
      (each) =>
        (!isHidden(each) || each.view?.rebuild !== undefined) &&
        chainOf(snapshot.schema, each).some(({ id }) => id === view),
    )
    const id = jobId("build", reader?.id ?? view)
    this.#build = { id, throttle: new JobThrottle(id, this.deps) }
    this.#scan = new StageScan(this, {
      number: Infinity,
      build: this.#build.throttle,
      isComplete: () => this.isComplete,
    })
    const ranges = this.ranges.filter(({ end }) => pages.rankAt(end) === 0)
    for (let left = ALL_BUCKETS; left !== 0n && !pages.isStopped;)
      left = await this.#scan.run(ranges.flatMap((range) => partsWithin(range, left)))
    const isSending = sending(
      metadata
        .current()
        .schema.tableById(view)
        ?.views.map(({ id }) => id) ?? [],
    )
    for (let ms = 0; ms < DELIVERY_MS && !pages.isStopped && isSending(); ms += BATCH_INTERVAL_MS)
      await clock.sleep(BATCH_INTERVAL_MS)
    // oxlint-disable-next-line typescript/no-unnecessary-condition -- It changes during an await.
    while (!pages.isStopped && this.#build !== null) {
      await this.#scan.attempt(async () => {
        await metadata.propose({ kind: "viewBuild", view, node: self, status: "SUCCESS" })
        this.#build = null
      })
    }
  }
}

function groupsOf(write: PartitionWrite, depth: number): GroupId[] {
  const key = write.key()
  return ((depth === 0 ? null : write.clusterings()) ?? [NO_PREFIX]).map((prefix) => groupId(key, prefix, depth))
}

function bucketsIn(ranges: readonly TokenRange[]): Buckets {
  return unionOf(ranges).reduce((all, range) => all | bucketsTouching(range), 0n)
}
