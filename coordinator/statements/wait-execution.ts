// Runs WAIT FOR VIEW for each of the statement's views, within one timeout.
import { CONSISTENCY, ReadTimeoutError } from "../../cql/errors.ts"
import type { ViewWaitPlan } from "../../cql/plan.ts"
import type { Reply } from "../../cql/request.ts"
import type { TableSchema } from "../../data/schema/schema.ts"
import { hasPlainEntries, isAtomicView } from "../../data/views/atomic-views.ts"
import type { ExecutorDeps } from "./executor-deps.ts"
import { needsRepair, waitWithRepair } from "./repairing-wait.ts"
import { throwAsRequestError } from "./schema-execution.ts"
import { untilDrain } from "./until-drain.ts"

const CONCURRENT_VIEWS = 16

/** Sends the response. Rejects with the RequestError of the first view that fails. */
export async function executeWait(
  deps: ExecutorDeps,
  plan: ViewWaitPlan,
  reply: Reply,
  timeoutMs: number = plan.timeoutMs,
): Promise<void> {
  const deadlineMs = deps.clock.monotonicMs() + timeoutMs
  const queue = [...plan.views]
  const work = async (): Promise<void> => {
    for (let view = queue.shift(); view !== undefined; view = queue.shift()) await waitFor(deps, plan, view, deadlineMs)
  }
  // In sequence, a view's repair skips the ranges that the one before it has covered.
  const repairs = plan.views.some((view) => needsRepair(deps.metadata.current(), plan, view))
  const waits = Promise.all(Array.from({ length: repairs ? 1 : CONCURRENT_VIEWS }, work))
  await untilDrain(deps.clock, reply.client, waits).finally(() => queue.splice(0))
  reply.void()
}

async function waitFor(deps: ExecutorDeps, plan: ViewWaitPlan, view: TableSchema, deadlineMs: number): Promise<void> {
  const { viewJobs, transactions, metadata, clock } = deps
  const { isQuorum, isLocal } = plan
  await viewJobs.waitFor(view, deadlineMs - clock.monotonicMs(), isQuorum, { isLocal })
  if (needsRepair(metadata.current(), plan, viewJobs.currentVersion(view)))
    await waitWithRepair(deps, view, plan, deadlineMs)
  await deps.bucketCloser.waitFor(viewJobs.currentVersion(view), deadlineMs, isQuorum).catch(throwAsRequestError)
  // Preparing a view for transactions needs every node, so a wait at QUORUM skips it. Views with plain entries are the
  // exception: clients of earlier releases rely on reading them in a transaction after such a wait.
  if (isQuorum && !hasPlainEntries(view.descriptor)) return
  if (isAtomicView(view, metadata.current().schema) && !(await transactions.views.waitFor(view, deadlineMs))) {
    const message = `Materialized view ${view.keyspace}.${view.name} is built, but is still being checked for use in transactions`
    throw new ReadTimeoutError(CONSISTENCY.all, 0, 1, false, message)
  }
}
