// Keeps count of the base rows that views omit (docs/internals/views.md, 3.6). A count always comes from a scan of one ring
// bucket, so repeated or reordered writes cannot make it drift.
//
// INVARIANT: a bucket is on disk from before its first scan until a scan finds no omitted row. A restart scans them all.
import type { RequestError } from "../../../cql/errors.ts"
import { allDurable } from "../../../data/store/local-store.ts"
import type { TableId, TableSchema } from "../../../data/schema/schema.ts"
import type { ReadCommand } from "../../../data/store/read-command.ts"
import type { ReportBug } from "../../../runtime/bugs.ts"
import { ScheduledTask } from "../../../runtime/scheduled-task.ts"
import type { StateFile } from "../../../runtime/state-file.ts"
import type { Snapshot, Unsubscribe } from "../../cluster/cluster-metadata.ts"
import { BUCKET_COUNT } from "../../cluster/ring-buckets.ts"
import { tableEpoch } from "../../requests/mutation-tables.ts"
import type { OmissionMarks } from "../entries/omission-marks.ts"
import { Checkpoints } from "../state/checkpoints.ts"
import { isImmediate } from "../../../data/views/view-maintenance.ts"
import { type BucketCount, type CountDeps, type ReplicaCounts, countBucket } from "./count-bucket.ts"
import { type MissingRow, failureAmong, summarized } from "../entries/missing-rows.ts"
import { type OmissionReportDeps, OmissionReports } from "./omission-reports.ts"
import { maxOf } from "../../../data/support/arrays.ts"

const RETRY_MS = 1000
const POLL_MS = 10
/** Under constant marks, the scans take at most a fifth of the time. */
const PAUSE_FACTOR = 4
const MIN_PAUSE_MS = 20
/** Timers cannot be as long as a TTL, and do not follow a step of the clock. */
const MAX_EXPIRY_WAIT_MS = 60_000

export interface OmittedRowsDeps extends CountDeps, OmissionReportDeps {
  readonly omissions: OmissionMarks
  readonly bucketsFile: StateFile
  readonly reportBug: ReportBug
}

/** Versions of the marks. Serialized as JSON; property names are part of the format. */
export interface CountProgress {
  readonly marked: number
  readonly counted: number
}

/** Returns an error if the command may need an omitted row, and null otherwise. */
export type CommandCheck = (command: ReadCommand) => RequestError | null

export class OmittedRows {
  readonly #deps: OmittedRowsDeps
  readonly #reports: OmissionReports
  /** The indexes of the buckets, by view id. */
  readonly #saved: Checkpoints<readonly number[]>
  /** A bucket has null until it is scanned. */
  readonly #counts = new Map<TableId, Map<number, BucketCount | null>>()
  readonly #task: ScheduledTask
  #counted = 0
  #pauseUntilMs = 0
  #unsubscribe: Unsubscribe | null = null

  constructor(deps: OmittedRowsDeps) {
    this.#deps = deps
    this.#reports = new OmissionReports(deps)
    this.#saved = new Checkpoints(deps.bucketsFile, deps.log)
    const policy = { reportBug: deps.reportBug, doing: "Counting the rows that views omit" }
    this.#task = new ScheduledTask(deps.clock, () => this.#run(), policy)
  }

  get progress(): CountProgress {
    return { marked: this.#deps.omissions.version, counted: this.#counted }
  }

  progressOf(views: readonly TableId[]): CountProgress {
    const versions = views.map((id) => this.#deps.omissions.latest.get(id) ?? 0)
    return { marked: maxOf(versions, 0), counted: this.#counted }
  }

  start(): void {
    const { omissions, metadata } = this.#deps
    omissions.onMark = () => this.#task.runAfter(0)
    for (const [view, buckets] of this.#saved.entries())
      for (const bucket of buckets) omissions.mark(Number(view), bucket)
    if (omissions.version > 0 || this.#reports.hasReported) this.#task.runAfter(0)
    this.#unsubscribe = metadata.subscribe((next, previous) => {
      for (const [view, counts] of this.#counts) {
        if (circumstancesOf(next, view) === circumstancesOf(previous, view)) continue
        for (const bucket of counts.keys()) omissions.mark(view, bucket)
      }
    })
  }

  stop(): void {
    this.#unsubscribe?.()
    this.#task.stop()
  }

  /** Sets the function that is called when a view begins to omit rows. */
  watch(onFirstRow: () => void): void {
    this.#reports.onFirstRow = onFirstRow
  }

  /** Returns the cluster's count for the view, with its parts and stages. */
  of(view: TableSchema): number {
    return this.#reports.totalOf(view)
  }

  /** Returns the test that each command of a read of the view must pass, or null if the view omits no row. */
  checkFor(view: TableSchema): CommandCheck | null {
    const missing = this.#reports.missingIn(view)
    if (missing === null) return null
    return (command) => failureAmong(missing.get(command.table.id) ?? [], command, view)
  }

  /** Resolves once the live nodes have been sent counts that cover this node's present marks, or those of one view. */
  async settled(view?: TableId): Promise<void> {
    const { marked } = view === undefined ? this.progress : this.progressOf([view])
    const isDropped = (): boolean => view !== undefined && this.#deps.metadata.current().schema.tableById(view) === null
    while (this.#counted < marked && !this.#task.isStopped && !isDropped()) await this.#deps.clock.sleep(POLL_MS)
  }

  async #run(): Promise<void> {
    const { omissions, clock } = this.#deps
    const { version } = omissions
    for (const [view, buckets] of omissions.take()) {
      const counts = this.#counts.get(view) ?? new Map<number, BucketCount | null>()
      for (const bucket of buckets) counts.set(bucket, null)
      this.#counts.set(view, counts)
    }
    await this.#save()
    const startMs = clock.monotonicMs()
    if (startMs < this.#pauseUntilMs) return this.#task.runAt(this.#pauseUntilMs)
    const views: Record<TableId, ReplicaCounts> = {}
    const missing: Record<TableId, readonly MissingRow[]> = {}
    for (const [view, counts] of this.#counts) {
      const last = this.#reports.ownOf(view)
      if (last !== null && isBetweenRefreshes(this.#deps.metadata.current(), view)) {
        views[view] = last.rows
        missing[view] = last.missing
        continue
      }
      const rows = await this.#countView(view, counts)
      if (this.#task.isStopped) return
      if (counts.size === 0) {
        this.#counts.delete(view)
        continue
      }
      views[view] = rows
      missing[view] = summarized([...counts.values()].flatMap((count) => count?.missing ?? []))
    }
    const endMs = clock.monotonicMs()
    this.#pauseUntilMs = endMs + Math.max(MIN_PAUSE_MS, PAUSE_FACTOR * (endMs - startMs))
    if (!(await this.#reports.publish(views, missing))) this.#task.runAfter(RETRY_MS)
    // A power loss could otherwise undo the deletion of a row whose bucket has been forgotten.
    await allDurable(this.#deps.store)
    await this.#save()
    this.#counted = version
    for (const [view, latest] of omissions.latest) if (latest <= version) omissions.latest.delete(view)
  }

  /** Scans the buckets that are marked or have an expired cell, and returns the sum of all. */
  async #countView(view: TableId, counts: Map<number, BucketCount | null>): Promise<ReplicaCounts> {
    const total: ReplicaCounts = {}
    const leftMs = ({ expiresAt = Infinity }: BucketCount): number =>
      expiresAt * 1000 - this.#deps.clock.nowMicros() / 1000
    for (const [bucket, known] of counts) {
      if (this.#task.isStopped) break
      const isCurrent = known !== null && leftMs(known) > 0
      const count = isCurrent ? known : await countBucket(this.#deps, view, bucket, () => this.#task.isStopped)
      if (Object.keys(count.rows).length === 0) counts.delete(bucket)
      else counts.set(bucket, count)
      if (count.expiresAt !== undefined) this.#task.runAfter(Math.min(leftMs(count), MAX_EXPIRY_WAIT_MS))
      for (const [replicas, rows] of Object.entries(count.rows)) total[replicas] = (total[replicas] ?? 0) + rows
    }
    return total
  }

  async #save(): Promise<void> {
    this.#saved.keepOnly((view) => this.#counts.has(Number(view)))
    for (const [view, counts] of this.#counts) {
      const buckets = [...counts.keys()]
      if (buckets.join() !== this.#saved.get(String(view))?.join()) await this.#saved.set(String(view), buckets)
    }
  }
}

/** Returns the content of a file of buckets that has the views counted from scratch. */
export function allUncounted(views: readonly TableSchema[]): Record<TableId, readonly number[]> {
  const buckets = Array.from({ length: BUCKET_COUNT }, (_, bucket) => bucket)
  return Object.fromEntries(views.map(({ id }) => [id, buckets]))
}

/** The view then keeps lacking its rows, whatever has become of them in its table. */
function isBetweenRefreshes({ schema, viewJobs }: Snapshot, id: TableId): boolean {
  const view = schema.tableById(id)
  if (view === null || isImmediate(view) || viewJobs.refreshed[id] === undefined) return false
  return !viewJobs.jobs.some((job) => job.view === id && job.state === "running" && !job.isDryRun)
}

/** Describes what can change a view's counts, or the nodes that need them, without a write. */
function circumstancesOf(snapshot: Snapshot, id: TableId): string {
  const view = snapshot.schema.tableById(id)
  if (view === null || view.view === null) return "dropped"
  const { ringEpoch, nodes } = snapshot
  return [ringEpoch, nodes.size, tableEpoch(snapshot, view.view.baseTable), isBetweenRefreshes(snapshot, id)].join()
}
