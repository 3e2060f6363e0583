// Builds a view on a table that holds data: for every row of this node, the obligation that a write of it would make.
// Writes that arrive meanwhile derive theirs by themselves, since the view is in the schema before the walk begins.
//
// 1. The ranges of which this node is the first replica are walked; each is built when its obligations are discharged.
// 2. For every other range it keeps (base-replicas.ts), the first replica is asked whether it has built the range from the same rows
//    (build-agreement.ts); if not, this node walks it too.
// 3. Then the view is built here, and the metadata log says so.
//
// A view that is not immediate hears of no writes. If the table was written during its build, or its replicas differ, a
// row may have been told at two keys or at none: a repair follows, and the view counts as being built until it ends.
//
// Every few seconds the walk waits until all that it has owed is discharged, and notes its place: a restart goes on from there, unless
// the view or the owners of ranges have changed. Pause and rate are those of the job `build-ID` (job-pace.ts).
import type { LocalStore } from "../../../data/local-store.ts"
import type { TableId, TableSchema } from "../../../data/schema.ts"
import { fractionWalked, restOf, unwrap } from "../../../data/token.ts"
import type { Token, TokenRange } from "../../../data/topology.ts"
import { maintenanceOf } from "../../../data/view-maintenance.ts"
import { kindOfError } from "../../../runtime/bugs.ts"
import type { Clock } from "../../../runtime/clock.ts"
import { BuildWatch } from "../../cluster/build-watch.ts"
import type { ClusterMetadata, Snapshot } from "../../cluster/cluster-metadata.ts"
import { FEATURE_LEVEL } from "../../cluster/features.ts"
import { type Buckets, partsWithin } from "../../cluster/ring-buckets.ts"
import { type JobOrder, jobId } from "../../cluster/view-jobs.ts"
import type { Pace } from "../../requests/backlog-pace.ts"
import { allReplicasTell } from "../entries/base-replicas.ts"
import type { BuildAgreement } from "./build-agreement.ts"
import { CHECKPOINT_MS, type CheckpointFile, Checkpoints } from "../state/checkpoints.ts"
import type { FailedRows } from "../entries/failed-rows.ts"
import { JobPace, type JobProgress } from "../state/job-pace.ts"
import { OpenWork } from "./open-work.ts"
import type { Outbox } from "../outbox/outbox.ts"
import { walkRows } from "../entries/row-walk.ts"
import type { Shipments } from "./shipments.ts"
import { allViews, baseTableOf, isUnchanged } from "../state/view-state.ts"

/** The walk waits while more obligations than this are open: few enough that an owner takes them from one read of the row. */
const MAX_OPEN = 2000
const RETRY_MS = 1000

export interface ViewBuilderOptions {
  readonly self: number
  readonly store: () => LocalStore
  readonly metadata: ClusterMetadata
  readonly outbox: Outbox
  readonly shipments: Shipments
  readonly failedRows: FailedRows
  readonly agreement: BuildAgreement
  readonly clock: Clock
  readonly file: CheckpointFile
  /** See OpenWorkOptions. */
  readonly maxOpenBytes: number
  readonly log: (line: string) => void
}

interface OwnedRange {
  readonly range: TokenRange
  /** The replica that builds it. */
  readonly first: number
}

interface BuildCheckpoint {
  /** Of the metadata that the ranges were worked out from. */
  readonly epoch: number
  /** Among the ranges, in the order in which they are built. */
  readonly index: number
  readonly token: Token
}

export class ViewBuilder {
  readonly #checkpoints: Checkpoints<BuildCheckpoint>
  /** Of the builds that are running, by job id. */
  readonly #paces = new Map<string, JobPace>()
  readonly #options: ViewBuilderOptions
  readonly #watch: BuildWatch
  #stopped = false

  constructor(options: ViewBuilderOptions) {
    this.#options = options
    const { self, metadata } = options
    this.#checkpoints = new Checkpoints(options.file, options.log)
    this.#watch = new BuildWatch({ self, metadata, builds: viewsOf, run: (table) => this.#run(table) })
  }

  start(): void {
    this.#watch.start()
  }

  stop(): void {
    this.#stopped = true
    this.#watch.stop()
    this.#options.shipments.stop()
  }

  /** By job id. */
  progress(): Record<string, JobProgress> {
    return Object.fromEntries([...this.#paces].map(([id, pace]) => [id, pace.progress]))
  }

  async #run(view: number): Promise<void> {
    const { self, metadata, clock, log } = this.#options
    const id = jobId("build", view)
    const pace = new JobPace(id, this.#options)
    this.#paces.set(id, pace)
    while (this.#isWanted(view) && metadata.current().viewBuilds.get(view)?.get(self) !== "SUCCESS") {
      try {
        if (await this.#build(view, pace)) await this.#report(view, "SUCCESS")
      } catch (error) {
        if (kindOfError(error) === "sharedState") throw error
        log(`View build interrupted, is tried again: ${String(error)}`)
        await clock.sleep(RETRY_MS)
      }
    }
    this.#paces.delete(id)
    if (!this.#stopped) this.#checkpoints.keepOnly((job) => job !== id)
    this.#options.agreement.forget(view)
    this.#watch.forget(view)
  }

  #isWanted(id: TableId): boolean {
    const view = this.#options.metadata.current().schema.tableById(id)
    return !this.#stopped && view !== null && !maintenanceOf(view).isDeferred
  }

  async #report(view: number, status: "STARTED" | "SUCCESS"): Promise<void> {
    await this.#options.metadata.propose({ kind: "viewBuild", view, node: this.#options.self, status })
  }

  /** False when the view is dropped or deferred, or this node stopped, meanwhile. REQUIRES: it is wanted. */
  async #build(viewId: number, pace: JobPace): Promise<boolean> {
    const { self, metadata, agreement, clock, log } = this.#options
    // Once told to stop it stays so: a range has been left unfinished.
    let isWhole = true
    const goesOn = (): boolean => (isWhole &&= this.#isWanted(viewId))
    // This node has joined since. Its rows are newer than the view's, which get to it by the move.
    if (metadata.current().viewJobs.refreshed[viewId] !== undefined) return true
    await this.#report(viewId, "STARTED")
    const snapshot = metadata.current()
    const view = snapshot.schema.tableById(viewId)
    const base = view === null ? null : baseTableOf(snapshot, view)
    if (view === null || base === null) return false
    const id = jobId("build", viewId)
    const saved = this.#checkpoints.get(id)
    const from = saved !== undefined && isUnchanged(snapshot, base, saved.epoch) ? saved : null
    log(`${from === null ? "Starting new" : "Resuming"} view build of ${view.keyspace}.${view.name}`)
    const owned = this.#ownedRanges(base)
    const ranges = owned.map(({ range }) => range)
    // Under another ring others may build other ranges, and would wait for this node as it does for them.
    const mayWait = (): boolean => goesOn() && metadata.current().ringEpoch === snapshot.ringEpoch
    let [rows, savedMs] = [0, clock.monotonicMs()]
    const changes = (): number | undefined => this.#options.store().scrub?.changes(base.id)
    const changesBefore = changes()
    let mayDiffer = saved !== undefined
    for (const [index, { range, first }] of owned.entries()) {
      const left = from === null || index > from.index ? range : index === from.index ? restOf(range, from.token) : null
      const step = async (work: OpenWork, newRows: number): Promise<boolean> => {
        const token = work.sink.token ?? range.start
        pace.reached(fractionWalked(ranges, index, token))
        if (clock.monotonicMs() - savedMs >= CHECKPOINT_MS) {
          await work.below(0)
          await this.#checkpoints.set(id, { epoch: snapshot.epoch, index, token })
          savedMs = clock.monotonicMs()
        }
        return pace.rest(newRows, goesOn)
      }
      if (left !== null) {
        pace.reached(fractionWalked(ranges, index, left.start))
        if (!(await pace.rest(0, goesOn))) return false
        const isBuilt = first !== self && (await agreement.hasBuilt(first, viewId, base, range, mayWait))
        mayDiffer ||= first !== self && !isBuilt
        if (!isBuilt && goesOn())
          rows += await this.#buildRange(base, new OpenWork(base, view, this.#options), left, step)
      }
      if (!goesOn()) return false
      if (first === self) agreement.built(viewId, range)
    }
    const hasMoved = metadata.current().ringEpoch > view.descriptor.epoch
    if (hasMoved || mayDiffer || changes() !== changesBefore) await this.#orderCatchUp(viewId, hasMoved)
    log(`Completed view build of ${view.keyspace}.${view.name}: ${rows} rows built here`)
    return true
  }

  /** Starts the repair that follows the build of a view that is not immediate, unless such a job is waiting already. */
  async #orderCatchUp(id: TableId, hasMoved: boolean): Promise<void> {
    const { metadata, clock } = this.#options
    const { schema, viewJobs } = metadata.current()
    const view = schema.tableById(id)
    if (view === null || maintenanceOf(view).refresh === "immediate") return
    if (metadata.outdatedMember(FEATURE_LEVEL.viewRules) !== null) return
    const jobs = viewJobs.jobs.filter((job) => job.view === id && job.state === "running")
    const whole = jobs.filter(({ isByRow, kind, scope }) => isByRow === true && kind !== "prune" && scope === undefined)
    // After a move only a catch-up keeps the one that goes by entry from working (jobs/job-share.ts).
    if (whole.some(({ isCatchUp }) => isCatchUp === true || !hasMoved)) return
    const startedAtMs = Math.floor(clock.nowMicros() / 1000)
    const order: JobOrder = { kind: "repair", view: id, isDryRun: false, isCatchUp: true, isByRow: true, startedAtMs }
    await metadata.propose({ kind: "viewJob", step: "start", order, control: {} })
  }

  /** Owes the view this node's rows in these buckets once more. True when all is acknowledged. */
  async tellAgain(view: TableSchema, buckets: Buckets, pace: Pace, goesOn: () => boolean): Promise<boolean> {
    const base = this.#options.metadata.current().schema.tableById(view.view?.baseTable ?? 0)
    if (base === null) return false
    // Once told to stop it stays so: a part has been left unfinished.
    let isWhole = true
    const parts = this.#ownedRanges(base).flatMap(({ range }) => partsWithin(range, buckets))
    const step = async (_: OpenWork, rows: number): Promise<boolean> => {
      await pace.take(rows)
      return (isWhole &&= goesOn())
    }
    for (const part of parts)
      if (isWhole)
        await this.#buildRange(base, new OpenWork(base, view, { ...this.#options, shipments: null }), part, step)
    return isWhole
  }

  /** Resolves with the number of rows once all obligations of the range are discharged. `step`: after some more rows; false stops. */
  async #buildRange(
    base: TableSchema,
    work: OpenWork,
    range: TokenRange,
    step: (work: OpenWork, rows: number) => Promise<boolean>,
  ): Promise<number> {
    let paid = 0
    const pause = async (): Promise<boolean> => {
      await work.below(MAX_OPEN)
      const rows = work.sink.rows - paid
      paid = work.sink.rows
      return step(work, rows)
    }
    if (await walkRows(this.#options.store(), base, range, work.sink, pause)) await work.below(0)
    return work.sink.rows
  }

  /** First those that this node builds itself. None wraps around. */
  #ownedRanges(base: TableSchema): OwnedRange[] {
    const owned: OwnedRange[] = []
    const snapshot = this.#options.metadata.current()
    for (const { startHigh, startLow, endHigh, endLow, placement } of snapshot.ranges(base.keyspace)) {
      const tellers = allReplicasTell(snapshot, base.keyspace) ? placement.write : placement.read
      if (!tellers.includes(this.#options.self)) continue
      const range = { start: { high: startHigh, low: startLow }, end: { high: endHigh, low: endLow } }
      for (const part of unwrap(range)) owned.push({ range: part, first: placement.read[0] ?? this.#options.self })
    }
    const isOwn = ({ first }: OwnedRange): boolean => first === this.#options.self
    return [...owned.filter(isOwn), ...owned.filter((each) => !isOwn(each))]
  }
}

function viewsOf(snapshot: Snapshot): TableId[] {
  return allViews(snapshot)
    .filter((view) => !maintenanceOf(view).isDeferred)
    .map(({ id }) => id)
}
