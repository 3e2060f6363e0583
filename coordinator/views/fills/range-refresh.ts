// Runs a job that recomputes the closed buckets of a filled table in a time range, and then those of the tables above it
// (docs/internals/fills.md). Every node has this task, and only one works (`#isWorker`). It reads and writes
// at QUORUM, so it needs neither all replicas nor a stable ring. Any page can be repeated.
//
// INVARIANT: a bucket is listed before it gets a row, and no listing ends before the whole job does.
import { OverloadedError } from "../../../cql/errors.ts"
import type { Extent } from "../../../cql/select/stage-select.ts"
import { minOf, pushAll } from "../../../data/support/arrays.ts"
import { type FillingView, filledTableOf, isAttached } from "../../../data/views/fills.ts"
import { shownFullName } from "../../../data/schema/logical-schema.ts"
import { MIN_TOKEN } from "../../../data/ring/token.ts"
import type { ReportBug } from "../../../runtime/bugs.ts"
import { ScheduledTask } from "../../../runtime/scheduled-task.ts"
import type { Change, Liveness, Snapshot } from "../../cluster/cluster-metadata.ts"
import type { FillRecords } from "../../cluster/fill-records.ts"
import { isInCentreOf } from "../../cluster/keyspace-centres.ts"
import { proposeDerived } from "../../cluster/propose-derived.ts"
import { ownersOf } from "../../cluster/range-ownership.ts"
import {
  NO_RANGE_PROGRESS,
  type RangeCounts,
  type RangeProgress,
  type RefreshLevel,
  type RefreshRange,
} from "../../cluster/range-refreshes.ts"
import type { ViewJob } from "../../cluster/view-jobs.ts"
import { isPaused, whyLoading } from "./fill.ts"
import { type JobProgress, JobThrottle } from "../state/job-throttle.ts"
import type { ViewWaits } from "../waits/view-waits.ts"
import { basisOf, clearedListings, nextLevel, viewsOf, withUnverified } from "./refresh-levels.ts"
import { type RefreshPage, type RefreshPageDeps, RefreshPages } from "./refresh-pages.ts"
import { hasCurrentSources } from "./source-changes.ts"
import { isUpgradedTo } from "../../cluster/release.ts"

const POLL_MS = 250
const CHECKPOINT_MS = 5000
/** A longer wait for a view is reported, and begins again. */
const WAIT_MS = 30_000

export interface RangeRefreshDeps extends RefreshPageDeps {
  readonly self: number
  readonly liveness: Liveness
  readonly isLeader: () => boolean
  readonly reportBug: ReportBug
}

/** The working node's progress, sent to other nodes. Serialized as JSON; property names are part of the format. */
export interface RangeReport extends JobProgress {
  readonly rows?: RangeCounts
}

export class RangeRefresh {
  readonly #job: ViewJob
  readonly #range: RefreshRange
  readonly #deps: RangeRefreshDeps
  readonly #waits: ViewWaits
  readonly #throttle: JobThrottle
  readonly #task: ScheduledTask
  /** Null unless this node is working on the job. */
  #progress: RangeProgress | null = null
  /** What remains of the last level, last part first. Null until its view has caught up. */
  #extents: Extent[] | null = null

  constructor(job: ViewJob, range: RefreshRange, deps: RangeRefreshDeps, waits: ViewWaits) {
    this.#job = job
    this.#range = range
    this.#deps = deps
    this.#waits = waits
    this.#throttle = new JobThrottle(job.id, deps)
    const policy = { reportBug: deps.reportBug, doing: `job ${job.id}`, periodMs: POLL_MS }
    this.#task = new ScheduledTask(deps.clock, () => this.#poll(), policy)
  }

  get report(): RangeReport | null {
    return this.#progress && { ...this.#throttle.progress, rows: this.#progress.counts }
  }

  start(): void {
    this.#task.start()
  }

  stop(): void {
    this.#task.stop()
  }

  async #poll(): Promise<void> {
    const { metadata } = this.#deps
    if (!this.#isWorker()) return void (this.#progress = this.#extents = null)
    const { schema, viewJobs } = metadata.current()
    const { id, view } = this.#job
    const views = viewsOf(this.#range, schema)
    const basis = basisOf(views, schema)
    this.#progress ??= viewJobs.jobs.find((job) => job.id === id)?.progress ?? NO_RANGE_PROGRESS
    if (this.#progress.basis !== basis) {
      const counts = this.#job.isDryRun
        ? NO_RANGE_PROGRESS.counts
        : { ...this.#progress.counts, checked: 0, left_alone: 0, causes: [] }
      this.#progress = { ...NO_RANGE_PROGRESS, basis, counts }
      this.#extents = null
    }
    try {
      if (views[0]?.id !== view) await metadata.propose({ kind: "viewJob", step: "cancel", id, atMs: this.#nowMs() })
      else if (await this.#runLevels(views)) await this.#end(views)
    } catch (error) {
      this.#throttle.waitsFor = error instanceof Error ? error.message : String(error)
      throw error
    }
  }

  /** Resolves with false if the job has to wait. */
  async #runLevels(views: readonly FillingView[]): Promise<boolean> {
    for (let progress = this.#progress as RangeProgress; ; progress = this.#progress as RangeProgress) {
      const { levels, token } = progress
      const view = views[token === null ? levels.length : levels.length - 1]
      if (view === undefined) return true
      if (!this.#mayWork(view)) return false
      if (token === null) {
        const level = nextLevel(this.#range, levels, view, this.#deps.metadata.current(), this.#nowMs())
        this.#progress = { ...progress, levels: [...levels, level], token: MIN_TOKEN }
      } else if (!(await this.#runLevel(view, views.length))) return false
    }
  }

  async #runLevel(view: FillingView, levelCount: number): Promise<boolean> {
    const { metadata, clock } = this.#deps
    const pages = new RefreshPages(this.#deps, metadata.current().schema, view)
    // The view must have the writes that preceded the statement, and those of the level beneath.
    if (this.#extents === null) {
      this.#throttle.waitsFor = `${shownFullName(view)} is catching up`
      await this.#waits.caughtUp(view, WAIT_MS, true)
    }
    const { levels, token } = this.#progress as RangeProgress
    const first = pages.extentFrom(token ?? MIN_TOKEN, levels.at(-1) as RefreshLevel)
    const extents = (this.#extents ??= first === null ? [] : [first])
    for (let savedMs = clock.monotonicMs(), rows = 0; extents.length > 0;) {
      if (!(await this.#throttle.wait(rows, () => this.#isCurrent())) || !this.#mayWork(view)) return false
      // A changed table needs other columns, or another TTL.
      if (pages.rows.schema !== metadata.current().schema) return false
      const extent = extents.at(-1) as Extent
      const page = await this.#runPage(pages, view, extent)
      extents.pop()
      pushAll(extents, pages.rows.rest(extent, page.end))
      const progress = (this.#progress = withPage(this.#progress as RangeProgress, page, view))
      rows = page.rows
      this.#throttle.reached(fractionOf(progress, levelCount))
      if (clock.monotonicMs() < savedMs + CHECKPOINT_MS) continue
      await metadata.propose({ kind: "viewJob", step: "progress", id: this.#job.id, progress })
      savedMs = clock.monotonicMs()
    }
    this.#progress = { ...(this.#progress as RangeProgress), token: null }
    this.#extents = null
    return true
  }

  async #runPage(pages: RefreshPages, view: FillingView, extent: Extent): Promise<RefreshPage> {
    const { metadata } = this.#deps
    const level = this.#progress?.levels.at(-1) as RefreshLevel
    const { epoch, fills } = metadata.current()
    const page = await pages.compare(extent, level, fills[level.table] as FillRecords[number])
    if (this.#job.isDryRun || page.added.length + page.corrected.length === 0) return page
    await proposeDerived(this.#deps, (snapshot) => {
      if (!this.#isCurrent()) return null
      const { epoch: expected, ...record } = snapshot.fills[level.table] as FillRecords[number]
      const listed = withUnverified(record.listed, view, [...page.written, ...page.doubted])
      return listed === record.listed
        ? null
        : { kind: "fill", table: level.table, expected, record: { ...record, listed } }
    })
    await this.#confirmReads([view])
    await pages.write(page, epoch)
    return page
  }

  /** Replicas may have applied a TRUNCATE or begun a load that this node does not know of yet. */
  async #confirmReads(views: readonly FillingView[]): Promise<void> {
    if (!(await this.#deps.metadata.catchUpToLatest()) || !views.every((view) => this.#mayWork(view)))
      throw new OverloadedError("The cluster's metadata may have changed during a read")
  }

  async #end(views: readonly FillingView[]): Promise<void> {
    await this.#confirmReads(views)
    const { id, isDryRun } = this.#job
    const progress = this.#progress as RangeProgress
    await proposeDerived(this.#deps, (snapshot): Change | null => {
      if (!this.#isCurrent()) return null
      const endedAtMs = this.#nowMs()
      const cleared = isDryRun ? [] : clearedListings(progress.levels, views, snapshot, endedAtMs)
      return { kind: "batch", changes: [...cleared, { kind: "viewJob", step: "progress", id, progress, endedAtMs }] }
    })
  }

  /** Whether this node is to continue with the progress that it has. */
  #isCurrent(): boolean {
    const { schema } = this.#deps.metadata.current()
    const isSame = basisOf(viewsOf(this.#range, schema), schema) === this.#progress?.basis
    return isSame && !this.#task.isStopped && this.#isWorker()
  }

  /**
   * The leader of the metadata log does the work, unless some data centre must not see the keyspace's rows. The first owner
   * that is well then does. Two nodes may work for a while, as after an election.
   */
  #isWorker(): boolean {
    const { self, metadata, liveness, isLeader } = this.#deps
    const snapshot = metadata.current()
    const keyspace = snapshot.schema.tableById(this.#job.view)?.keyspace
    if (
      keyspace === undefined ||
      !isUpgradedTo("0.10.0", snapshot) ||
      snapshot.nodes.keys().every((node) => isInCentreOf(snapshot, keyspace, node))
    )
      return isLeader()
    const isWell = (node: number): boolean =>
      node === self ? liveness.isAvoided !== true : liveness.isAlive(node) && !liveness.isAiling(node)
    return minOf(ownersOf(snapshot, keyspace).filter(isWell)) === self
  }

  #mayWork(view: FillingView): boolean {
    if (!this.#isCurrent()) return false
    const { levels, token } = this.#progress as RangeProgress
    const closedMs = token === null ? -Infinity : (levels.at(-1) as RefreshLevel).closedMs
    this.#throttle.waitsFor =
      this.#deps.time.agreedMs() === null
        ? "the clocks of too few nodes are known"
        : obstacleOf(this.#deps.metadata.current(), view, closedMs)
    return this.#throttle.waitsFor === null
  }

  #nowMs(): number {
    return this.#deps.time.nowMs()
  }
}

/** Returns the part of the job that is done, from 0 to 1. */
export function fractionOf({ levels, token }: RangeProgress, levelCount: number): number {
  return (token === null ? levels.length : levels.length - 1 + (token.high - MIN_TOKEN.high) / 2 ** 32) / levelCount
}

/** The stage must have handed over the buckets before `closedMs`. Returns null if nothing stands in the way. */
function obstacleOf({ schema, fills }: Snapshot, view: FillingView, closedMs: number): string | null {
  const table = filledTableOf(schema, view)
  const record = fills[table.id]
  if (isPaused(schema, view)) return whyLoading(schema, view) ?? `${shownFullName(view)} is being built`
  if (record === undefined || !isAttached(record, view, schema) || !hasCurrentSources(record, view, schema))
    return `${shownFullName(view)} or one of its tables has just changed`
  if (record.build !== undefined) return `${shownFullName(table)} is being filled for the first time`
  return record.floorMs < closedMs
    ? `buckets of ${shownFullName(table)} are closing: see system_views.view_status`
    : null
}

function withPage(progress: RangeProgress, page: RefreshPage, view: FillingView): RangeProgress {
  const { levels, token, counts } = progress
  const level = levels.at(-1) as RefreshLevel
  const oldestMs = Math.min(level.oldestMs ?? Infinity, page.oldestMs)
  const doubted = withUnverified(level.doubted, view, page.doubted)
  return {
    ...progress,
    levels: levels.with(-1, { ...level, doubted, oldestMs: oldestMs === Infinity ? null : oldestMs }),
    token: page.end?.token ?? token,
    counts: {
      checked: counts.checked + page.checked,
      added: counts.added + page.added.length,
      corrected: counts.corrected + page.corrected.length,
      left_alone: counts.left_alone + page.leftAlone.length,
      causes: [...new Set([...(counts.causes ?? []), ...page.leftAlone])],
    },
  }
}
