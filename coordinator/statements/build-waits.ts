// Makes reads wait for a view that is being built, or whose stage fails. A read of an extended view waits until its timeout, and then fails. A
// Cassandra-style view answers with the rows that it has, as in Cassandra, but only once a small build would have ended.
import { InvalidRequestError, OverloadedError } from "../../cql/errors.ts"
import { shownFullName } from "../../data/schema/logical-schema.ts"
import type { TableSchema } from "../../data/schema/schema.ts"
import { type JobStatus, isOpen } from "../views/jobs/job-status.ts"
import type { Stall } from "../views/jobs/view-stalls.ts"
import type { ExecutorDeps } from "./executor-deps.ts"

type Deps = Pick<ExecutorDeps, "clock" | "viewJobs" | "viewStalls">

const FIRST_PAUSE_MS = 5
const MAX_PAUSE_MS = 50
/** Asking for the progress takes a message to every node, so failing reads share the answer for this long. */
const PROGRESS_MS = 1000

export class BuildWaits {
  readonly #deps: Deps
  #progress: { readonly atMs: number; readonly jobs: Promise<JobStatus[]> } | null = null

  constructor(deps: Deps) {
    this.#deps = deps
  }

  /** Resolves with false if the view is still being built at the deadline. */
  async until(isBuilding: () => boolean, deadlineMs: number): Promise<boolean> {
    const { clock } = this.#deps
    for (let pauseMs = FIRST_PAUSE_MS; isBuilding(); pauseMs = Math.min(2 * pauseMs, MAX_PAUSE_MS)) {
      const leftMs = deadlineMs - clock.monotonicMs()
      if (leftMs <= 0) return false
      await clock.sleep(Math.min(pauseMs, Math.ceil(leftMs)))
    }
    return true
  }

  /** A stall is reported some seconds beyond its end, so only a wait for the stages tells whether it still holds. */
  async untilRecovered(view: TableSchema, { cause }: Stall, deadlineMs: number, isLocal: boolean): Promise<void> {
    await this.#deps.viewJobs.waits.forRead(view, isLocal ? "local" : "quorum", deadlineMs).catch((error: unknown) => {
      if (!(error instanceof OverloadedError)) throw error
      throw new InvalidRequestError(
        `Materialized view ${shownFullName(view)} differs from its query until the failing row is corrected: ${cause}`,
      )
    })
  }

  /** Returns the error with the build's progress and what holds it up. */
  async failure(view: TableSchema): Promise<OverloadedError> {
    const { clock, viewJobs, viewStalls } = this.#deps
    const nowMs = clock.monotonicMs()
    if (this.#progress === null || nowMs >= this.#progress.atMs + PROGRESS_MS)
      this.#progress = { atMs: nowMs, jobs: viewJobs.jobStatuses() }
    const job = (await this.#progress.jobs).find(
      (each) =>
        each.keyspace_name === view.keyspace && each.view_name === view.name && each.kind !== "scrub" && isOpen(each),
    )
    const progress = job && `job ${job.job_id} is ${job.state} at ${job.progress_percent} %`
    return notBuiltError(view, [progress, job?.waits_for, viewStalls.of(view)?.cause].filter(Boolean).join(", and "))
  }
}

/** Drivers replace the text of ReadTimeout with their own, which would hide the cause. */
function notBuiltError(view: TableSchema, cause: string): OverloadedError {
  const what = view.descriptor.isFilling === true ? "a replacement" : "it"
  return new OverloadedError(
    `Materialized view ${shownFullName(view)} cannot be read until ${what} is built${cause && `: ${cause}`}. WAIT FOR VIEW waits for that`,
  )
}
