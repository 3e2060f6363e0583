// Implements WAIT FOR VIEW. It polls all nodes until the view is built and every base replica has delivered the
// obligations that it had when the wait began. Later writes are not waited for, so the wait also ends under load. It
// also waits for the view jobs, such as a repair or refresh, that were running when it began, and for any automatic
// catch-up repair.
//
// Dirty ranges are token ranges in which the view may be wrong although no obligation records that
// (outbox/dirty-ranges.ts). They are waited for like obligations, and the nodes that have them are asked to repair them
// immediately.
import { CONSISTENCY, type Consistency, InvalidRequestError, ReadTimeoutError } from "../../../cql/errors.ts"
import type { TableSchema } from "../../../data/schema.ts"
import { isImmediate } from "../../../data/view-maintenance.ts"
import type { Snapshot } from "../../cluster/cluster-metadata.ts"
import { ownersOf } from "../../cluster/range-ownership.ts"
import type { ViewJob } from "../../cluster/view-jobs.ts"
import { buildState, storedChain } from "../state/view-state.ts"
import type { TaskDeps } from "./job-task.ts"
import type { Responses, NodeReport } from "./node-reports.ts"
import { isResult } from "../../cluster/view-chain.ts"
import { type PollStages, StageWait } from "./stage-wait.ts"
import { shownFullName } from "../../../data/logical-schema.ts"

export const FIRST_PAUSE_MS = 5
export const MAX_PAUSE_MS = 500

/** A view with stages is waited for in steps, in the order in which a write passes through its chain. */
type WaitStep = Pick<StageWait, "missing">

/**
 * Resolves when the view has caught up. Rejects with a ReadTimeoutError that names the cause of the delay, or with
 * InvalidRequestError if the view is deferred or gets dropped.
 */
export async function waitForView(
  { metadata, clock, scrubber }: Pick<TaskDeps, "metadata" | "clock" | "scrubber">,
  reports: () => Promise<Responses<NodeReport>>,
  pollStages: PollStages,
  view: TableSchema,
  timeoutMs: number,
): Promise<void> {
  const deadlineMs = clock.monotonicMs() + timeoutMs
  const viewsStep = (views: readonly TableSchema[]): WaitStep => {
    const waits = views.map(
      (each) => new ViewWait(each, view, metadata.current(), (node) => scrubber.dirty.hurry(node, each.id)),
    )
    const baselines = new Map<number, NodeReport>()
    return {
      missing: async (before) => {
        const answers = await reports()
        const [missing] = waits.flatMap((wait) => wait.missing(answers, metadata.current()) ?? [])
        if (missing !== undefined) return missing
        // Only a report from after the build has all of its marks.
        const wasBuilt = views.every((each) => buildState(before, each) !== "building")
        return wasBuilt && haveCounted(answers, baselines) ? null : "its omitted rows are being counted"
      },
    }
  }
  const chain = storedChain(metadata.current(), view)
  const steps = chain.some(isResult)
    ? chain.map((each) => (isResult(each) ? new StageWait(each, pollStages) : viewsStep([each])))
    : [viewsStep(chain)]
  for (let pauseMs = FIRST_PAUSE_MS; steps[0] !== undefined;) {
    const nextMs = Math.min(clock.monotonicMs() + pauseMs, deadlineMs)
    const untilNextMs = (): number => Math.max(0, nextMs - clock.monotonicMs())
    const missing = await steps[0].missing(metadata.current(), untilNextMs)
    if (metadata.current().schema.tableById(view.id) === null) throw droppedError(view)
    if (missing === null) {
      steps.shift()
      pauseMs = FIRST_PAUSE_MS
      continue
    }
    const leftMs = deadlineMs - clock.monotonicMs()
    if (leftMs < 1) throw waitTimeoutError(view, CONSISTENCY.all, missing)
    await clock.sleep(untilNextMs())
    pauseMs = Math.min(2 * pauseMs, MAX_PAUSE_MS)
  }
}

/** The wait for a view with totals, which is as current as its table once it is built. Rejects like `waitForView`. */
export async function waitForBuild(
  { metadata, clock }: Pick<TaskDeps, "metadata" | "clock">,
  view: TableSchema,
  timeoutMs: number,
  isStopped: () => boolean,
): Promise<void> {
  const deadlineMs = clock.monotonicMs() + timeoutMs
  for (
    let pauseMs = FIRST_PAUSE_MS;
    buildState(metadata.current(), view) !== "built";
    pauseMs = Math.min(2 * pauseMs, MAX_PAUSE_MS)
  ) {
    const leftMs = deadlineMs - clock.monotonicMs()
    if (metadata.current().schema.tableById(view.id) === null) throw droppedError(view)
    if (leftMs < 1 || isStopped()) throw waitTimeoutError(view, CONSISTENCY.all, "it is being built")
    await clock.sleep(Math.min(pauseMs, leftMs))
  }
}

/** Whether the nodes have counted the omitted rows that they had marked in `baselines`, to which it adds first reports. */
function haveCounted(reports: Responses<NodeReport>, baselines: Map<number, NodeReport>): boolean {
  for (const [node, report] of reports)
    if (report !== null && baselines.get(node)?.incarnation !== report.incarnation) baselines.set(node, report)
  return [...baselines].every(
    ([node, { omissions }]) => (reports.get(node)?.omissions?.counted ?? Infinity) >= (omissions?.marked ?? 0),
  )
}

export function waitTimeoutError(view: TableSchema, level: Consistency, cause: string): ReadTimeoutError {
  return new ReadTimeoutError(level, 0, 1, false, `Timed out waiting for ${shownFullName(view)}: ${cause}`)
}

export function droppedError(view: TableSchema): InvalidRequestError {
  return new InvalidRequestError(`Materialized view '${shownFullName(view)}' doesn't exist`)
}

export function deferredError(view: TableSchema): InvalidRequestError {
  return new InvalidRequestError(
    `Materialized view ${shownFullName(view)} is deferred: REFRESH MATERIALIZED VIEW fills it`,
  )
}

/** The state of one WAIT FOR VIEW statement for one stored view. A join view can have two of these. */
class ViewWait {
  readonly #view: TableSchema
  /** The view that the statement names. */
  readonly #named: TableSchema
  /** The ids of the view's jobs, other than dry runs, that existed when the wait began. */
  readonly #jobs: readonly string[]
  /** For each node, the report whose `lastVersion` defines which obligations are waited for. */
  readonly #baselines = new Map<number, NodeReport>()
  /** For each node, the first report in which all of those obligations were gone. */
  readonly #drained = new Map<number, NodeReport>()
  readonly #delivered = new Set<number>()
  readonly #hurry: (node: number) => void

  constructor(view: TableSchema, named: TableSchema, { viewJobs }: Snapshot, hurry: (node: number) => void) {
    this.#view = view
    this.#named = named
    this.#hurry = hurry
    this.#jobs = viewJobs.jobs.filter((job) => job.view === view.id && !job.isDryRun).map(({ id }) => id)
  }

  /** Returns a description of what is still being waited for, or null if the wait is over. */
  missing(reports: Responses<NodeReport>, snapshot: Snapshot): string | null {
    const view = snapshot.schema.tableById(this.#view.id)
    if (view === null) throw droppedError(this.#named)
    const state = buildState(snapshot, view)
    if (state === "deferred") throw deferredError(view)
    for (const [node, report] of reports)
      if (report !== null && this.#hasDelivered(node, report)) this.#delivered.add(node)
    if (state === "building") return "it is being built"
    const job = snapshot.viewJobs.jobs.find((each) => each.state === "running" && this.#awaits(each))
    if (job !== undefined) return `job ${job.id} has not finished`
    const laggingNodes = isImmediate(view)
      ? ownersOf(snapshot, view.keyspace).filter((node) => !this.#delivered.has(node))
      : []
    const isDirty = (node: number): boolean => (reports.get(node)?.views[view.id]?.dirtyBuckets ?? 0) > 0
    for (const node of laggingNodes) if (isDirty(node)) this.#hurry(node)
    const why = (node: number): string => {
      const cause =
        reports.get(node) === null ? "does not respond" : isDirty(node) ? "has dirty ranges" : "has pending updates"
      return `${snapshot.nodes.get(node)?.listenAddress} ${cause}`
    }
    return laggingNodes.length === 0 ? null : laggingNodes.map(why).join(", ")
  }

  #awaits({ id, view, isCatchUp }: ViewJob): boolean {
    return this.#jobs.includes(id) || (view === this.#view.id && isCatchUp === true)
  }

  #hasDelivered(node: number, report: NodeReport): boolean {
    const backlog = report.views[this.#view.id]
    if (backlog === undefined) return false
    // Take a new baseline if versions are not comparable: they restart with the node, and obligations that exist only
    // in the commit log get their versions when they are read back.
    if (backlog.inLog > 0 || this.#baselines.get(node)?.incarnation !== report.incarnation) this.#baselines.delete(node)
    if (backlog.inLog > 0) return false
    const first = this.#baselines.get(node) ?? report
    this.#baselines.set(node, first)
    const isDrained = backlog.oldestVersion === null || backlog.oldestVersion > first.lastVersion
    if (!isDrained) return false
    // The obligations may have been converted to dirty ranges instead of being delivered. So only a repair that began
    // after they disappeared counts. Each repair begins with a numbered claim on the dirty ranges.
    if (this.#drained.get(node)?.incarnation !== report.incarnation) this.#drained.set(node, report)
    const claimBefore = this.#drained.get(node)?.views[this.#view.id]?.lastClaim ?? Infinity
    return backlog.dirtyBuckets === 0 || (backlog.lastScrubbedClaim ?? 0) > claimBefore
  }
}
