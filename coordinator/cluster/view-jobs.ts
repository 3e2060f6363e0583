// The state of view jobs in the metadata log (docs/internals/views.md, section 11). A view job is a cluster-wide
// operation on a materialized view: verify, repair, prune or refresh. An immediate view is one that every write
// updates. For other terms, see docs/reference/glossary.md. The functions are pure, so every node computes the same
// state. The state and the steps are serialized as JSON; property names are part of the format.
//
// The log records which jobs were requested and their outcomes. Progress is kept on the nodes. A requested job is named
// by its kind and the epoch of its log entry (`repair-57`). Builds and the view scrub (the background comparison of
// views with their tables) need no log entry and are named by their table id (`build-1001`, `scrub-1000`).
//
//   state        meaning                                                              entered by step
//   running      each replica of the keyspace has a task to complete                  start
//   done         every replica has reported its task, all under the same ring epoch   report
//   incomplete   like done, but some entries could not be compared or replaced        report
//   cancelled    the job was stopped early                                            cancel
//
// A job with a time range has no tasks. Its last step `progress` makes it done (range-refreshes.ts).
import type { Epoch, KeyspaceDescriptor, SchemaDescriptor, TableDescriptor, TableId } from "../../data/schema/schema.ts"
import { changedDescriptors, memoized } from "../../data/schema/schema-changes.ts"
import { isImmediate, maintenanceOf } from "../../data/views/view-maintenance.ts"
import type { ViewScope } from "../../data/views/view-scope.ts"
import { type ViewBuild, buildsByView } from "./build-index.ts"
import { NO_RANGE_PROGRESS, type RangeProgress, type RefreshRange } from "./range-refreshes.ts"
import { hasHomes, parseReplication } from "./replication.ts"

export const MAX_RUNNING_JOBS = 64
/** Ended jobs to keep per kind, so that scheduled refreshes do not evict the jobs that an operator has requested. */
const MAX_ENDED_JOBS = 16

/**
 * The ways in which a view entry can disagree with its base row: it is `missing`, it is a `ghost` that should not be
 * visible, its content is `stale`, or it is `hiding`: correctly invisible now, but it would also hide a later write.
 */
export const MISMATCHES = ["missing", "ghost", "stale", "hiding"] as const
export type Mismatch = (typeof MISMATCHES)[number]

/**
 * Numbers of view entries, with each replica's copy counted separately. `unsettled` entries could not be compared or
 * could not be replaced.
 */
export type JobCounts = Readonly<Record<Mismatch | "checked" | "unsettled", number>>
export const NO_JOB_COUNTS: JobCounts = { checked: 0, missing: 0, ghost: 0, stale: 0, hiding: 0, unsettled: 0 }

/** A position in each node's writes, by node id: the node's incarnation and its mark for `ScrubStore.writtenSince`. */
export type WriteMarks = Readonly<Record<string, readonly [number, number]>>

/** The point up to which a view that is refreshed by jobs, rather than by each write, reflects all base writes. */
export interface Refreshed {
  readonly atSeconds: number
  readonly marks: WriteMarks
  /** The marks are only valid under the token ownership of this epoch. */
  readonly ringEpoch: Epoch
}

/** The parameters with which a job is started. */
export interface JobOrder {
  readonly kind: "verify" | "repair" | "prune" | "refresh"
  readonly view: TableId
  readonly isDryRun: boolean
  readonly startedAtMs: number
  /** The number of base rows that a node reads concurrently. */
  readonly concurrency?: number
  /** Limits the job to part of the view. If absent, the job covers the whole view. */
  readonly scope?: ViewScope
  /**
   * Marks an automatic repair. One runs when a view is altered to immediate refresh, and when ranges have moved during
   * the build of a view that is not immediate.
   */
  readonly isCatchUp?: true
  /**
   * The job runs row by row (views/refresh/row-refresh.ts). Set only if every node supports that, because all tasks of a
   * job must use the same method.
   */
  readonly isByRow?: true
  /**
   * Set for a refresh: the parts of the ring to refresh (`dirty`, a set of buckets from ring-buckets.ts), and the point
   * that the view has reached once the job is done. With `since`, only the tokens written after those marks are
   * refreshed.
   */
  readonly refresh?: Refreshed & { readonly dirty: string; readonly since?: WriteMarks }
  /** Set for a refresh that recomputes closed buckets of the view's filled table. */
  readonly range?: RefreshRange
}

export interface ViewJob extends JobOrder {
  readonly id: string
  readonly state: "running" | "done" | "incomplete" | "cancelled"
  /** The results of the tasks that have been reported so far, by node id. A task is one node's part of the job. */
  readonly shares: Readonly<Record<string, { readonly counts: JobCounts; readonly ringEpoch: Epoch }>>
  /** Only for a job with a range. */
  readonly progress?: RangeProgress
  readonly endedAtMs?: number
}

export interface JobControl {
  readonly isPaused?: boolean
  /** The rate limit on each node, or 0 for no limit. */
  readonly rowsPerSecond?: number
}

export interface ViewJobsState {
  /** Running and recently ended jobs, oldest first. */
  readonly jobs: readonly ViewJob[]
  /** Pause and rate limit settings, by job id. */
  readonly controls: Readonly<Record<string, JobControl>>
  /** The last refresh of each view that is not immediate, by view id. */
  readonly refreshed: Readonly<Record<string, Refreshed>>
  /** When the last job that repaired the whole view ended, in milliseconds since 1970, by view id. */
  readonly repairedAtMs: Readonly<Record<string, number>>
}

export const NO_VIEW_JOBS: ViewJobsState = { jobs: [], controls: {}, refreshed: {}, repairedAtMs: {} }

export type JobStep =
  | { readonly step: "start"; readonly order: JobOrder; readonly control: JobControl }
  | { readonly step: "control"; readonly id: string; readonly control: JobControl }
  | { readonly step: "cancel"; readonly id: string; readonly atMs: number }
  | { readonly step: "progress"; readonly id: string; readonly progress: RangeProgress; readonly endedAtMs?: number }
  | {
      readonly step: "report"
      readonly id: string
      readonly atMs: number
      readonly node: number
      readonly counts: JobCounts
      readonly ringEpoch: Epoch
    }

/** The part of the metadata state that these functions read, with the current log entry applied. */
interface Cluster {
  readonly epoch: Epoch
  readonly ringEpoch: Epoch
  readonly schema: SchemaDescriptor
  readonly nodes: readonly { readonly node: number; readonly dataCenter: string; readonly tokens: readonly unknown[] }[]
  readonly viewBuilds: readonly ViewBuild[]
  readonly release?: number
  readonly readReplications?: Readonly<Record<string, unknown>>
}

export function jobId(kind: JobOrder["kind"] | "build" | "scrub", number: number): string {
  return `${kind}-${number}`
}

export function sumCounts(all: readonly Partial<JobCounts>[]): JobCounts {
  const sum = { ...NO_JOB_COUNTS }
  for (const counts of all) for (const name of Object.keys(sum) as (keyof JobCounts)[]) sum[name] += counts[name] ?? 0
  return sum
}

/**
 * Returns the state after a step, or null if the step is rejected because its view is gone or too many jobs are
 * running.
 */
export function applyJobStep(state: ViewJobsState, step: JobStep, cluster: Cluster): ViewJobsState | null {
  if (step.step === "control") return withControl(state, step.id, step.control)
  if (step.step === "start") {
    const isFull = state.jobs.filter((job) => job.state === "running").length >= MAX_RUNNING_JOBS
    if (isFull || !viewsOf(cluster.schema).has(step.order.view)) return null
    const id = jobId(step.order.kind, cluster.epoch)
    return withControl(started(state, id, step.order), id, step.control)
  }
  const job = state.jobs.find(({ id }) => id === step.id)
  // A build is not listed in `jobs`. Drop its controls, so that a cancelled build is not paused when it restarts.
  if (job === undefined) return { ...state, controls: without(state.controls, (id) => id === step.id) }
  if (job.state !== "running") return state
  if (step.step === "cancel") return ended(state, { ...job, state: "cancelled", endedAtMs: step.atMs })
  if (step.step === "progress") {
    const { progress, endedAtMs } = step
    if (endedAtMs !== undefined) return ended(state, { ...job, progress, state: "done", endedAtMs })
    return { ...state, jobs: state.jobs.map((each) => (each === job ? { ...job, progress } : each)) }
  }
  const reported: ViewJob["shares"] = { ...job.shares, [step.node]: { counts: step.counts, ringEpoch: step.ringEpoch } }
  const tasks = without(reported, (node) => reported[node]?.ringEpoch !== cluster.ringEpoch)
  if (replicasOf(job.view, cluster).some(({ node }) => tasks[node] === undefined)) {
    return { ...state, jobs: state.jobs.map((each) => (each === job ? { ...job, shares: tasks } : each)) }
  }
  const isDone = Object.values(tasks).every(({ counts }) => counts.unsettled === 0)
  const next = isDone && !job.isDryRun ? withOutcome(state, job, step.atMs) : state
  return ended(next, { ...job, shares: tasks, state: isDone ? "done" : "incomplete", endedAtMs: step.atMs })
}

/**
 * The schema after a step, or null if it is unchanged. Cancelling a view's build marks the view as deferred (not built
 * until requested), and starting a refresh clears that mark.
 */
export function schemaAfterStep(step: JobStep, cluster: Cluster): SchemaDescriptor | null {
  const changed = (table: TableDescriptor): TableDescriptor => {
    const before = maintenanceOf(table)
    if (table.view === null) return table
    if (step.step === "cancel" && step.id === jobId("build", table.id) && !isBuilt(table.id, cluster)) {
      return { ...table, view: { ...table.view, maintenance: { ...before, isDeferred: true } } }
    }
    if (step.step !== "start" || step.order.view !== table.id || step.order.kind !== "refresh" || !before.isDeferred)
      return table
    const maintenance = { ...before, isDeferred: false, sinceSeconds: Math.floor(step.order.startedAtMs / 1000) }
    return { ...table, view: { ...table.view, maintenance } }
  }
  const { schema } = cluster
  if ([...viewsOf(schema).values()].every((view) => changed(view) === view)) return null
  return {
    ...schema,
    keyspaces: schema.keyspaces.map((keyspace) => ({ ...keyspace, tables: keyspace.tables.map(changed) })),
  }
}

/** Updates the job state after views have been built, altered or dropped. `before` is the schema before that change. */
export function applyViewChanges(initial: ViewJobsState, before: SchemaDescriptor, cluster: Cluster): ViewJobsState {
  const views = viewsOf(cluster.schema)
  let state = initial
  for (const old of changedDescriptors(before, cluster.schema).removed) {
    if (old.view === null) continue
    const view = views.get(old.id)
    if (view === undefined || (maintenanceOf(view).isDeferred && !maintenanceOf(old).isDeferred))
      state = withoutView(state, old, views)
    else if (isImmediate(view) && maintenanceOf(old).refresh !== "immediate") {
      // The view has become immediate, but lacks the writes since its last refresh.
      state = withCatchUp(withoutView(state, old, views), view, cluster.epoch)
    }
  }
  for (const view of views.values()) {
    if (isImmediate(view) || state.refreshed[view.id] !== undefined || !isBuilt(view.id, cluster)) continue
    const first: Refreshed = { atSeconds: maintenanceOf(view).sinceSeconds, marks: {}, ringEpoch: cluster.ringEpoch }
    state = { ...state, refreshed: { ...state.refreshed, [view.id]: first } }
    // Streamed rows do not update such a view, so the builds on both the old and the new owner may have missed them.
    if (cluster.ringEpoch > view.epoch) state = withCatchUp(state, view, cluster.epoch)
  }
  return state
}

function withCatchUp(state: ViewJobsState, view: TableDescriptor, epoch: Epoch): ViewJobsState {
  const startedAtMs = maintenanceOf(view).sinceSeconds * 1000
  const order: JobOrder = { kind: "repair", view: view.id, isDryRun: false, isCatchUp: true, startedAtMs }
  return started(state, `${jobId("repair", epoch)}-${view.id}`, order)
}

export const viewsOf = memoized((schema: SchemaDescriptor): ReadonlyMap<TableId, TableDescriptor> => {
  const views = new Map<TableId, TableDescriptor>()
  for (const { tables } of schema.keyspaces)
    for (const table of tables) if (table.view !== null) views.set(table.id, table)
  return views
})

/** Whether every node that may hold data of the view has finished building it (`buildersOf`). */
export function isBuilt(view: TableId, cluster: Cluster): boolean {
  const statuses = buildsByView(cluster.viewBuilds).get(view)
  const isAltered = Object.hasOwn(cluster.readReplications ?? {}, keyspaceOf(view, cluster.schema)?.name ?? "")
  const nodes = hasHomes(cluster) && !isAltered ? replicasOf(view, cluster) : cluster.nodes
  return nodes.every(({ node, tokens }) => tokens.length === 0 || statuses?.get(node) === "SUCCESS")
}

function keyspaceOf(table: TableId, { keyspaces }: SchemaDescriptor): KeyspaceDescriptor | undefined {
  return keyspaces.find(({ tables }) => tables.some(({ id }) => id === table))
}

/** The nodes that may hold data of the view. */
function replicasOf(view: TableId, { schema, nodes }: Cluster): Cluster["nodes"] {
  const { dataCenters } = parseReplication(keyspaceOf(view, schema)?.replication ?? {}, 0)
  return nodes.filter(
    ({ tokens, dataCenter }) => tokens.length > 0 && (dataCenters.size === 0 || dataCenters.has(dataCenter)),
  )
}

function started(state: ViewJobsState, id: string, order: JobOrder): ViewJobsState {
  return { ...state, jobs: [...state.jobs, { ...order, id, state: "running", shares: {} }] }
}

function withControl(state: ViewJobsState, id: string, control: JobControl): ViewJobsState {
  return { ...state, controls: { ...state.controls, [id]: { ...state.controls[id], ...control } } }
}

function withOutcome(state: ViewJobsState, { kind, view, scope, refresh }: ViewJob, atMs: number): ViewJobsState {
  if (kind === "prune" || scope !== undefined) return state
  if (refresh === undefined) return { ...state, repairedAtMs: { ...state.repairedAtMs, [view]: atMs } }
  const { dirty: _dirty, since: _since, ...reached } = refresh
  const lastRefresh = state.refreshed[view]
  if (lastRefresh === undefined) return state
  // Node clocks differ. The refresh time must not go backwards, or readers would see expired rows reappear.
  return {
    ...state,
    refreshed: {
      ...state.refreshed,
      [view]: { ...reached, atSeconds: Math.max(lastRefresh.atSeconds, reached.atSeconds) },
    },
  }
}

/** Records a job as ended, without the parameters that can be large, and evicts the oldest ended jobs of its kind. */
function ended(state: ViewJobsState, { scope: _scope, refresh: _refresh, progress, ...rest }: ViewJob): ViewJobsState {
  const job: ViewJob = progress ? { ...rest, progress: { ...NO_RANGE_PROGRESS, counts: progress.counts } } : rest
  const jobs = [...state.jobs.filter(({ id }) => id !== job.id), job]
  const tooOld = jobs.filter((each) => each.state !== "running" && each.kind === job.kind).slice(0, -MAX_ENDED_JOBS)
  return {
    ...state,
    jobs: jobs.filter((each) => !tooOld.includes(each)),
    controls: without(state.controls, (id) => id === job.id),
  }
}

/** Removes the jobs, controls and refresh state of a view. `views` holds the views that still exist. */
function withoutView(
  state: ViewJobsState,
  { id, view }: TableDescriptor,
  views: ReadonlyMap<TableId, TableDescriptor>,
): ViewJobsState {
  const base = view?.baseTable ?? 0
  const gone = [jobId("build", id), ...state.jobs.filter((job) => job.view === id).map((job) => job.id)]
  if (![...views.values()].some((other) => other.view?.baseTable === base)) gone.push(jobId("scrub", base))
  const isView = (key: string): boolean => Number(key) === id
  return {
    jobs: state.jobs.filter((job) => job.view !== id),
    controls: without(state.controls, (key) => gone.includes(key)),
    refreshed: without(state.refreshed, isView),
    repairedAtMs: without(state.repairedAtMs, isView),
  }
}

function without<T>(record: Readonly<Record<string, T>>, isGone: (key: string) => boolean): Record<string, T> {
  return Object.fromEntries(Object.entries(record).filter(([key]) => !isGone(key)))
}
