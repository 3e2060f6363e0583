// WAIT FOR VIEW: until the view is built, and every base replica has delivered what it owed when the wait began. What is written later
// is not waited for, so the wait ends under load, too. Dirty ranges are waited for in the same way, and their nodes are
// asked to work them off at once.
import { CONSISTENCY, InvalidRequestError, ReadTimeoutError } from "../../../cql/errors.ts"
import type { TableSchema } from "../../../data/schema.ts"
import { isImmediate } from "../../../data/view-maintenance.ts"
import type { Snapshot } from "../../cluster/cluster-metadata.ts"
import { ownersOf } from "../../cluster/range-ownership.ts"
import type { ViewJob } from "../../cluster/view-jobs.ts"
import { buildState, storedViews } from "../state/view-state.ts"
import type { ShareDeps } from "./job-share.ts"
import type { Answers, NodeReport } from "./node-reports.ts"

const FIRST_PAUSE_MS = 5
const LONGEST_PAUSE_MS = 500

/** Rejects with ReadTimeoutError, which says what is missing; with InvalidRequestError when the view is deferred or gets dropped. */
export async function waitForView(
  { metadata, clock, scrubber }: Pick<ShareDeps, "metadata" | "clock" | "scrubber">,
  reports: () => Promise<Answers<NodeReport>>,
  view: TableSchema,
  timeoutMs: number,
): Promise<void> {
  const deadlineMs = clock.monotonicMs() + timeoutMs
  await metadata.reachedNewest()
  const waits = storedViews(metadata.current(), view).map(
    (each) => new ViewWait(each, metadata.current(), (node) => scrubber.dirty.hurry(node, each.id)),
  )
  for (let pauseMs = FIRST_PAUSE_MS; ; pauseMs = Math.min(2 * pauseMs, LONGEST_PAUSE_MS)) {
    const answers = await reports()
    const [missing] = waits.flatMap((wait) => wait.missing(answers, metadata.current()) ?? [])
    if (missing === undefined) return
    const leftMs = deadlineMs - clock.monotonicMs()
    if (leftMs < 1)
      throw new ReadTimeoutError(
        CONSISTENCY.all,
        0,
        1,
        false,
        `Timed out waiting for ${view.keyspace}.${view.name}: ${missing}`,
      )
    await clock.sleep(Math.min(pauseMs, leftMs))
  }
}

export function deferredError({ keyspace, name }: TableSchema): InvalidRequestError {
  return new InvalidRequestError(
    `Materialized view ${keyspace}.${name} is deferred: REFRESH MATERIALIZED VIEW fills it`,
  )
}

class ViewWait {
  readonly #view: TableSchema
  /** Those that mend the view and were running at the start. */
  readonly #jobs: readonly string[]
  /** By node: the report whose obligations are waited for. */
  readonly #first = new Map<number, NodeReport>()
  /** By node: the first report in which none of these obligations was left. */
  readonly #told = new Map<number, NodeReport>()
  readonly #delivered = new Set<number>()
  readonly #hurry: (node: number) => void

  constructor(view: TableSchema, { viewJobs }: Snapshot, hurry: (node: number) => void) {
    this.#view = view
    this.#hurry = hurry
    this.#jobs = viewJobs.jobs.filter((job) => job.view === view.id && !job.isDryRun).map(({ id }) => id)
  }

  /** What is still waited for; null: nothing. */
  missing(reports: Answers<NodeReport>, snapshot: Snapshot): string | null {
    const view = snapshot.schema.tableById(this.#view.id)
    if (view === null)
      throw new InvalidRequestError(`Materialized view '${this.#view.keyspace}.${this.#view.name}' doesn't exist`)
    const state = buildState(snapshot, view)
    if (state === "deferred") throw deferredError(view)
    for (const [node, report] of reports)
      if (report !== null && this.#hasDelivered(node, report)) this.#delivered.add(node)
    if (state === "building") return "it is being built"
    const job = snapshot.viewJobs.jobs.find((each) => each.state === "running" && this.#awaits(each))
    if (job !== undefined) return `job ${job.id} has not ended`
    const behind = isImmediate(view)
      ? ownersOf(snapshot, view.keyspace).filter((node) => !this.#delivered.has(node))
      : []
    const isDirty = (node: number): boolean => (reports.get(node)?.views[view.id]?.dirtyBuckets ?? 0) > 0
    for (const node of behind) if (isDirty(node)) this.#hurry(node)
    const why = (node: number): string => {
      const cause = reports.get(node) === null ? "does not answer" : isDirty(node) ? "has dirty ranges" : "owes updates"
      return `${snapshot.nodes.get(node)?.listenAddress} ${cause}`
    }
    return behind.length === 0 ? null : behind.map(why).join(", ")
  }

  #awaits({ id, view, isCatchUp }: ViewJob): boolean {
    return this.#jobs.includes(id) || (view === this.#view.id && isCatchUp === true)
  }

  #hasDelivered(node: number, report: NodeReport): boolean {
    const backlog = report.views[this.#view.id]
    if (backlog === undefined) return false
    // Versions begin again with each start. What is in the log alone gets its versions when it is read.
    if (backlog.inLog > 0 || this.#first.get(node)?.incarnation !== report.incarnation) this.#first.delete(node)
    if (backlog.inLog > 0) return false
    const first = this.#first.get(node) ?? report
    this.#first.set(node, first)
    const isTold = backlog.oldestVersion === null || backlog.oldestVersion > first.lastVersion
    if (!isTold) return false
    // Obligations may have become dirty ranges since the first report: only a claim made after they were gone counts.
    if (this.#told.get(node)?.incarnation !== report.incarnation) this.#told.set(node, report)
    const claimBefore = this.#told.get(node)?.views[this.#view.id]?.lastClaim ?? Infinity
    return backlog.dirtyBuckets === 0 || (backlog.lastScrubbedClaim ?? 0) > claimBefore
  }
}
