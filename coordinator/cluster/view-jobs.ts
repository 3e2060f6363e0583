// Jobs on views as the metadata log keeps them (docs/decisions/0047-view-jobs.md). Pure: every node works out the same.
//
// The log has what was ordered and what came of it; progress stays with the nodes. A job that somebody starts is named by its kind and the
// epoch of its entry: `repair-57`. Builds and the background scrub need no entry and are named by their table: `build-1001`, `scrub-1000`.
//
//   running      every replica of the keyspace owes its share               start
//   done         every node has reported it, for the same owners of ranges  report
//   incomplete   the same, but some entries could not be settled            report
//   cancelled                                                               cancel
import type { Epoch, SchemaDescriptor, TableDescriptor, TableId } from "../../data/schema.ts"
import { isImmediate, maintenanceOf } from "../../data/view-maintenance.ts"
import type { ViewScope } from "../../data/view-scope.ts"
import { parseReplication } from "./replication.ts"

export const MAX_RUNNING_JOBS = 64
/** Of each kind, so that scheduled refreshes do not push out what an operator has asked for. */
const MAX_ENDED_JOBS = 16

/** `hiding`: nothing is to be seen, and would not be if something were written. */
export const MISMATCHES = ["missing", "ghost", "stale", "hiding"] as const
export type Mismatch = (typeof MISMATCHES)[number]

/** Entries; each replica's counts by itself. `unsettled`: could not be compared, or not replaced. */
export type JobCounts = Readonly<Record<Mismatch | "checked" | "unsettled", number>>
export const NO_JOB_COUNTS: JobCounts = { checked: 0, missing: 0, ghost: 0, stale: 0, hiding: 0, unsettled: 0 }

/** By node: its incarnation and its mark of ScrubStore.writtenSince. */
export type WriteMarks = Readonly<Record<string, readonly [number, number]>>

/** The moment as of which a view that is not immediate has every write. */
export interface Refreshed {
  readonly atSeconds: number
  readonly marks: WriteMarks
  /** The marks say nothing under other owners. */
  readonly ringEpoch: Epoch
}

export interface JobOrder {
  readonly kind: "verify" | "repair" | "prune" | "refresh"
  readonly view: TableId
  readonly isDryRun: boolean
  readonly startedAtMs: number
  /** Base rows read at once by a node. */
  readonly concurrency?: number
  /** Absent: the whole view. */
  readonly scope?: ViewScope
  /** Of the repair that follows when a view is made immediate, or when ranges have moved during the build of one that is not. */
  readonly isCatchUp?: true
  /** The job follows scrub/row-refresh.ts. Proposed only when all nodes know that: their shares must fit together. */
  readonly isByRow?: true
  /** Of a refresh: the dirty buckets (ring-buckets.ts), and what holds when it is done. */
  readonly refresh?: Refreshed & { readonly dirty: string }
}

export interface ViewJob extends JobOrder {
  readonly id: string
  readonly state: "running" | "done" | "incomplete" | "cancelled"
  /** By node, of those that have reported. */
  readonly shares: Readonly<Record<string, { readonly counts: JobCounts; readonly ringEpoch: Epoch }>>
  readonly endedAtMs?: number
}

export interface JobControl {
  readonly isPaused?: boolean
  /** On each node; 0: no limit. */
  readonly rowsPerSecond?: number
}

export interface ViewJobsState {
  /** Oldest first. */
  readonly jobs: readonly ViewJob[]
  /** By job id. */
  readonly controls: Readonly<Record<string, JobControl>>
  /** By view id. */
  readonly refreshed: Readonly<Record<string, Refreshed>>
  /** By view id: when the last job that mended all of it ended, in milliseconds since 1970. */
  readonly repairedAtMs: Readonly<Record<string, number>>
}

export const NO_VIEW_JOBS: ViewJobsState = { jobs: [], controls: {}, refreshed: {}, repairedAtMs: {} }

export type JobStep =
  | { readonly step: "start"; readonly order: JobOrder; readonly control: JobControl }
  | { readonly step: "control"; readonly id: string; readonly control: JobControl }
  | { readonly step: "cancel"; readonly id: string; readonly atMs: number }
  | {
      readonly step: "report"
      readonly id: string
      readonly atMs: number
      readonly node: number
      readonly counts: JobCounts
      readonly ringEpoch: Epoch
    }

/** Of the metadata, with the entry applied. */
interface Cluster {
  readonly epoch: Epoch
  readonly ringEpoch: Epoch
  readonly schema: SchemaDescriptor
  readonly nodes: readonly { readonly node: number; readonly dataCenter: string; readonly tokens: readonly unknown[] }[]
  readonly viewBuilds: readonly { readonly view: TableId; readonly node: number; readonly status: string }[]
}

export function jobId(kind: JobOrder["kind"] | "build" | "scrub", number: number): string {
  return `${kind}-${number}`
}

export function sumCounts(all: readonly Partial<JobCounts>[]): JobCounts {
  const sum = { ...NO_JOB_COUNTS }
  for (const counts of all) for (const name of Object.keys(sum) as (keyof JobCounts)[]) sum[name] += counts[name] ?? 0
  return sum
}

/** Null: the step is refused, since its view is gone or too many jobs are running. */
export function applyJobStep(state: ViewJobsState, step: JobStep, cluster: Cluster): ViewJobsState | null {
  if (step.step === "control") return withControl(state, step.id, step.control)
  if (step.step === "start") {
    const isFull = state.jobs.filter((job) => job.state === "running").length >= MAX_RUNNING_JOBS
    if (isFull || !viewsOf(cluster.schema).has(step.order.view)) return null
    const id = jobId(step.order.kind, cluster.epoch)
    return withControl(started(state, id, step.order), id, step.control)
  }
  const job = state.jobs.find(({ id }) => id === step.id)
  // A build that is cancelled must not be paused when it begins again.
  if (job === undefined) return { ...state, controls: without(state.controls, (id) => id === step.id) }
  if (job.state !== "running") return state
  if (step.step === "cancel") return ended(state, { ...job, state: "cancelled", endedAtMs: step.atMs })
  const reported: ViewJob["shares"] = { ...job.shares, [step.node]: { counts: step.counts, ringEpoch: step.ringEpoch } }
  const shares = without(reported, (node) => reported[node]?.ringEpoch !== cluster.ringEpoch)
  if (replicasOf(job.view, cluster).some(({ node }) => shares[node] === undefined)) {
    return { ...state, jobs: state.jobs.map((each) => (each === job ? { ...job, shares } : each)) }
  }
  const isDone = Object.values(shares).every(({ counts }) => counts.unsettled === 0)
  const next = isDone && !job.isDryRun ? withOutcome(state, job, step.atMs) : state
  return ended(next, { ...job, shares, state: isDone ? "done" : "incomplete", endedAtMs: step.atMs })
}

/** The schema after a step: a refresh ends the deferral of a view, and a view whose build is cancelled is deferred. Null: as before. */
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

/** What follows for jobs when views have been built, altered or dropped. `before`: the schema without that change. */
export function followViews(given: ViewJobsState, before: SchemaDescriptor, cluster: Cluster): ViewJobsState {
  const [views, earlier] = [viewsOf(cluster.schema), viewsOf(before)]
  let state = given
  for (const old of earlier.values()) {
    const view = views.get(old.id)
    if (view === undefined || (maintenanceOf(view).isDeferred && !maintenanceOf(old).isDeferred))
      state = forgotten(state, old, views)
    else if (isImmediate(view) && maintenanceOf(old).refresh !== "immediate") {
      // It lacks what was written since its last refresh.
      state = withCatchUp(forgotten(state, old, views), view, cluster.epoch)
    }
  }
  for (const view of views.values()) {
    if (isImmediate(view) || state.refreshed[view.id] !== undefined || !isBuilt(view.id, cluster)) continue
    const first: Refreshed = { atSeconds: maintenanceOf(view).sinceSeconds, marks: {}, ringEpoch: cluster.ringEpoch }
    state = { ...state, refreshed: { ...state.refreshed, [view.id]: first } }
    // Rows tell such a view nothing when they change their owner, so both builds may have missed them.
    if (cluster.ringEpoch > view.epoch) state = withCatchUp(state, view, cluster.epoch)
  }
  return state
}

function withCatchUp(state: ViewJobsState, view: TableDescriptor, epoch: Epoch): ViewJobsState {
  const startedAtMs = maintenanceOf(view).sinceSeconds * 1000
  const order: JobOrder = { kind: "repair", view: view.id, isDryRun: false, isCatchUp: true, startedAtMs }
  return started(state, `${jobId("repair", epoch)}-${view.id}`, order)
}

export function viewsOf(schema: SchemaDescriptor): Map<TableId, TableDescriptor> {
  return new Map(
    schema.keyspaces.flatMap(({ tables }) => tables.filter(({ view }) => view !== null).map((view) => [view.id, view])),
  )
}

/** By all nodes that have tokens. */
export function isBuilt(view: TableId, { nodes, viewBuilds }: Cluster): boolean {
  return nodes.every(
    ({ node, tokens }) =>
      tokens.length === 0 ||
      viewBuilds.some((build) => build.view === view && build.node === node && build.status === "SUCCESS"),
  )
}

/** The nodes that may have something of the view. */
function replicasOf(view: TableId, { schema, nodes }: Cluster): Cluster["nodes"] {
  const keyspace = schema.keyspaces.find(({ tables }) => tables.some(({ id }) => id === view))
  const { dataCenters } = parseReplication(keyspace?.replication ?? {}, 0)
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
  const { dirty: _, ...reached } = refresh
  const known = state.refreshed[view]
  if (known === undefined) return state
  // Clocks of nodes differ, and readers must not see expired rows come back.
  return {
    ...state,
    refreshed: { ...state.refreshed, [view]: { ...reached, atSeconds: Math.max(known.atSeconds, reached.atSeconds) } },
  }
}

/** Keeps the outcome, not what the job needed to run. */
function ended(state: ViewJobsState, { scope: _scope, refresh: _refresh, ...job }: ViewJob): ViewJobsState {
  const jobs = [...state.jobs.filter(({ id }) => id !== job.id), job]
  const tooOld = jobs.filter((each) => each.state !== "running" && each.kind === job.kind).slice(0, -MAX_ENDED_JOBS)
  return {
    ...state,
    jobs: jobs.filter((each) => !tooOld.includes(each)),
    controls: without(state.controls, (id) => id === job.id),
  }
}

/** Without all that is known of the view. `views`: those that there are. */
function forgotten(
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
