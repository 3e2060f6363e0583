// Builds the status of view jobs for operators, by combining each job's metadata with the progress that the nodes
// report. A view job is a cluster-wide operation on a view, such as a verify or a refresh, and a task is one node's
// part of it. A view's build and its background scrub (the continuous comparison with the base table) are listed as
// jobs too.
import { maxOf } from "../../../data/support/arrays.ts"
import type { TableSchema } from "../../../data/schema/schema.ts"
import { isImmediate } from "../../../data/views/view-maintenance.ts"
import { buildStatus } from "../../cluster/build-status.ts"
import type { Snapshot } from "../../cluster/cluster-metadata.ts"
import { type JobCounts, type ViewJob, jobId, sumCounts } from "../../cluster/view-jobs.ts"
import { NO_RANGE_PROGRESS, type RangeCounts, type RefreshRange } from "../../cluster/range-refreshes.ts"
import { fractionOf } from "../fills/range-refresh.ts"
import type { OmittedRows } from "../omissions/omitted-rows.ts"
import { SCRUB_ROWS_PER_SECOND } from "../scrub/scrubber.ts"
import { allDefinedViews, buildState } from "../state/view-state.ts"
import type { TaskReport } from "./job-task.ts"
import { successorTables } from "./view-versions.ts"
import { storesRows } from "../../../data/views/view-forms.ts"
import type { Responses } from "../state/broadcast.ts"
import type { NodeReport } from "./node-reports.ts"
import { nodeName } from "../../cluster/node-names.ts"

/**
 * A row of system_views.view_jobs. Times are milliseconds since the Unix epoch. Serialized as JSON; property names are
 * the column names and part of the format.
 */
export interface JobStatus extends Partial<JobCounts>, Partial<RangeCounts> {
  readonly keyspace_name: string
  readonly view_name: string
  readonly job_id: string
  readonly kind: ViewJob["kind"] | "build" | "scrub"
  readonly state: ViewJob["state"] | "paused" | "deferred" | "idle"
  readonly dry_run: boolean
  readonly progress_percent: number
  readonly remaining_seconds: number | null
  /** The rate limit, or null if there is none. The scrub exceeds its default if a pass would take over a week. */
  readonly rows_per_second: number | null
  readonly waits_for: string | null
  /** The base rows that the view omits at present. No job can repair them. */
  readonly omitted?: number
  readonly started_at?: number
  readonly ended_at?: number | undefined
}

const NOT_BEGUN: TaskReport = { fraction: 0, remainingSeconds: null }
const FINISHED: TaskReport = { fraction: 1, remainingSeconds: 0 }

/**
 * Lists the jobs of every view: its build, its background scrub if every write updates the view, and the jobs that were
 * started on it.
 */
export function jobStatuses(snapshot: Snapshot, reports: Responses<NodeReport>, omittedRows: OmittedRows): JobStatus[] {
  /**
   * Returns every node's task in the job. `inferTask` supplies a task whose state is known without a progress report.
   * `shares` is the serialized name for tasks.
   */
  const tasksOf = (id: string, inferTask: (node: number) => TaskReport | null): TaskReport[] =>
    [...snapshot.nodes.keys()].map((node) => {
      const unreported = reports.get(node) === null ? silentTask(snapshot, node) : NOT_BEGUN
      return inferTask(node) ?? reports.get(node)?.shares[id] ?? unreported
    })

  const build = (view: TableSchema): JobStatus => {
    const id = jobId("build", view.id)
    if (view.view?.rebuild !== undefined) {
      const all = successorTables(snapshot, view.id)
        .filter((each) => each.view !== null || each.unstored === undefined)
        .flatMap((each) =>
          tasksOf(jobId("build", each.id), (node) =>
            snapshot.viewBuilds.get(each.id)?.get(node) === "SUCCESS" ? FINISHED : null,
          ),
        )
      const status = statusOf(snapshot, view, { id, kind: "build", state: "running" }, all)
      const isBuilt = status.state === "running" && status.progress_percent === 100
      return isBuilt ? { ...status, remaining_seconds: null, waits_for: "the new version is catching up" } : status
    }
    const state = ({ deferred: "deferred", building: "running", built: "done" } as const)[buildState(snapshot, view)]
    const tasks = tasksOf(id, (node) =>
      (view.view?.isStaged === true
        ? buildStatus(snapshot, view, node)
        : snapshot.viewBuilds.get(view.id)?.get(node)) === "SUCCESS"
        ? FINISHED
        : null,
    )
    return statusOf(snapshot, view, { id, kind: "build", state }, tasks)
  }
  const scrub = (view: TableSchema): JobStatus => {
    const id = jobId("scrub", view.view?.baseTable ?? 0)
    const isIdle = (node: number): boolean => reports.get(node)?.shares[id] === undefined
    const state = [...reports.keys()].every(isIdle) ? "idle" : "running"
    const tasks = tasksOf(id, (node) =>
      isIdle(node) && (reports.get(node)?.views[view.id]?.scrubbedAtMicros ?? 0) > 0 ? FINISHED : null,
    )
    return statusOf(snapshot, view, { id, kind: "scrub", state }, tasks)
  }
  const startedJob = (view: TableSchema, job: ViewJob): JobStatus => {
    if (job.range !== undefined) return rangeStatus(snapshot, view, job, job.range, reports)
    const isOver = job.state === "done" || job.state === "incomplete"
    const reported = (node: number): TaskReport | null =>
      job.shares[node]?.ringEpoch === snapshot.ringEpoch ? { ...FINISHED, ...job.shares[node] } : null
    const tasks = isOver
      ? Object.values(job.shares).map(({ counts }) => ({ ...FINISHED, counts }))
      : tasksOf(job.id, reported)
    const counts = sumCounts(tasks.map((task) => task.counts ?? {}))
    return {
      ...statusOf(snapshot, view, job, tasks),
      ...counts,
      omitted: omittedRows.of(view),
      dry_run: job.isDryRun,
      started_at: job.startedAtMs,
      ended_at: job.endedAtMs,
    }
  }

  return allDefinedViews(snapshot).flatMap((view) => [
    build(view),
    ...(isImmediate(view) && storesRows(view) ? [scrub(view)] : []),
    ...snapshot.viewJobs.jobs.filter((job) => job.view === view.id).map((job) => startedJob(view, job)),
  ])
}

/** Whether the job has begun and not ended. An idle scrub counts, because it is only between two passes. */
export function isOpen({ state }: Pick<JobStatus, "state">): boolean {
  return state === "running" || state === "paused" || state === "idle"
}

type Named = Pick<JobStatus, "kind" | "state"> & { readonly id: string }

function statusOf(snapshot: Snapshot, view: TableSchema, job: Named, tasks: readonly TaskReport[]): JobStatus {
  const { isPaused = false, rowsPerSecond = job.kind === "scrub" ? SCRUB_ROWS_PER_SECOND : 0 } =
    snapshot.viewJobs.controls[job.id] ?? {}
  const state = isPaused && isOpen(job) ? "paused" : job.state
  const waitsFor = tasks.map((task) => task.waitsFor).find((each) => typeof each === "string") ?? null
  const slowest = maxOf(tasks.map(({ remainingSeconds }) => remainingSeconds ?? Infinity))
  return {
    keyspace_name: view.keyspace,
    view_name: view.name,
    job_id: job.id,
    kind: job.kind,
    state,
    dry_run: false,
    progress_percent: Math.floor((1000 * tasks.reduce((sum, { fraction }) => sum + fraction, 0)) / tasks.length) / 10,
    remaining_seconds: state === "running" && waitsFor === null && slowest < Infinity ? slowest : null,
    rows_per_second: rowsPerSecond === 0 ? null : rowsPerSecond,
    waits_for: state === "running" ? waitsFor : null,
  }
}

/** The leader's report is newer than the progress that it has saved. */
function rangeStatus(
  snapshot: Snapshot,
  view: TableSchema,
  job: ViewJob,
  { tables }: RefreshRange,
  reports: Responses<NodeReport>,
): JobStatus {
  const { id, state, progress = NO_RANGE_PROGRESS } = job
  const saved = { fraction: state === "done" ? 1 : fractionOf(progress, tables.length), remainingSeconds: null }
  const [report] = state === "done" ? [] : [...reports.values()].flatMap((each) => each?.shares[id] ?? [])
  return {
    ...statusOf(snapshot, view, job, [report ?? { ...saved, waitsFor: "no node has taken it up" }]),
    ...(report?.rows ?? progress.counts),
    dry_run: job.isDryRun,
    started_at: job.startedAtMs,
    ended_at: job.endedAtMs,
  }
}

function silentTask({ nodes }: Snapshot, node: number): TaskReport {
  return { ...NOT_BEGUN, waitsFor: `${nodeName(nodes, node)} does not respond` }
}
