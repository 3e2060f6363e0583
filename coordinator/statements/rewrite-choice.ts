// Decides, for each request, whether a query is served from a materialized view or index that it does not name. The
// candidates are found at compile time (cql/rewrite and cql/matching).
import { InvalidRequestError } from "../../cql/errors.ts"
import type { Matches, ReadPlan, Rewriting, ViewRewrite } from "../../cql/plan.ts"
import type { QueryOptions } from "../../cql/request.ts"
import { tableOfPagingState } from "../../cql/select/run/paging-state.ts"
import { weakensGuarantee } from "../../data/view-maintenance.ts"
import { isSerial } from "../cluster/consistency.ts"
import type { ExecutorDeps } from "./executor-deps.ts"
import { buildObstacle, viewObstacle } from "./rewrite-obstacles.ts"
import type { TraceSession } from "./tracing.ts"
import { whyNotAtomic } from "../../data/atomic-views.ts"
import { lookupIn } from "../../data/stages.ts"

type ChoiceDeps = Pick<ExecutorDeps, "metadata" | "omittedRows" | "clock">
/** With `onlyExplains`, a rejection is left to the caller. */
type Trace = (Pick<TraceSession, "event"> & { readonly onlyExplains?: boolean }) | null

/** A paged query must stay where it began, because tables and views order their rows differently. */
const OTHER_SOURCE = "the first page was not read from it"
const NOT_COVERED = "it may not have exactly the requested rows"

/**
 * Returns the plan of the first usable view, or null to read the base table. Throws InvalidRequestError if the query
 * can only run on a view and none is usable.
 */
export function chooseRewrite(
  { rewrites, rejection }: Rewriting,
  options: QueryOptions,
  deps: ChoiceDeps,
  trace: Trace,
): ReadPlan | null {
  return firstUsable(rewrites, (each) => rewriteObstacle(each, options, deps, rejection !== null), rejection, trace)
}

/** Like `chooseRewrite`. The request continues as if it had named the view, so it may still use one of its indexes. */
export function chooseMatch(
  { plans, rejection }: Matches,
  options: QueryOptions,
  deps: ChoiceDeps,
  trace: Trace,
): ReadPlan | null {
  return firstUsable(plans, (each) => matchObstacle(each, options, deps), rejection, trace)
}

function firstUsable<Candidate extends Pick<ViewRewrite, "plan" | "index">>(
  candidates: readonly Candidate[],
  obstacleOf: (candidate: Candidate) => string | null,
  rejection: string | null,
  trace: Trace,
): ReadPlan | null {
  const reasons: string[] = []
  for (const candidate of candidates) {
    const { plan, index } = candidate
    const { keyspace, name } = plan.table
    const obstacle = obstacleOf(candidate)
    if (obstacle === null) {
      trace?.event(
        index ? `Reading index ${index.name}` : `Query rewritten to read materialized view ${keyspace}.${name}`,
      )
      return plan
    }
    const reason = `${index ? `Index ${index.name}` : `Materialized view ${keyspace}.${name}`} is not used: ${obstacle}`
    trace?.event(reason)
    reasons.push(reason)
  }
  if (rejection !== null && trace?.onlyExplains !== true)
    throw new InvalidRequestError([rejection, ...reasons].join(". "))
  return null
}

/** The reason why this request cannot use the view, or null if it can. */
function rewriteObstacle(
  { plan: { table: view }, covers, onlyResumes, index }: ViewRewrite,
  { values, pagingState, consistency }: QueryOptions,
  deps: ChoiceDeps,
  isRefused: boolean,
): string | null {
  if (onlyResumes !== null && pagingState === null) return onlyResumes
  if (isSerial(consistency)) return "serial reads go to the table"
  if (!covers(values)) return NOT_COVERED
  if (pagingState !== null) return tableOfPagingState(pagingState) === view.id ? null : OTHER_SOURCE
  if (index === undefined) return viewObstacle(view, consistency, deps, isRefused)
  const unbuilt = buildObstacle(deps.metadata.current(), view)
  if (unbuilt !== null || (index.isBuilding ?? index.view.descriptor.isFilling) === true)
    return unbuilt ?? "it is being built"
  if (deps.omittedRows.of(view) + deps.omittedRows.of(index.view) > 0) return "it or its view omits rows"
  return weakensGuarantee(view, index.view) ? "it may lack writes that the view must show" : null
}

function matchObstacle(
  { plan, covers }: Matches["plans"][number],
  { values, pagingState, consistency }: QueryOptions,
  deps: ChoiceDeps,
): string | null {
  const { schema } = deps.metadata.current()
  const serial = isSerial(consistency) ? schema.tableById(plan.table.id) : null
  const reason = serial && whyNotAtomic(serial.descriptor, lookupIn(schema))
  if (reason !== null) return `a serial read needs REFRESH ON COMMIT and transactional tables, and ${reason}`
  if (!covers(values)) return NOT_COVERED
  if (pagingState === null) return viewObstacle(plan.table, consistency, deps, true)
  const sources = [plan, ...(plan.rewriting?.rewrites ?? []).map((each) => each.plan)]
  return sources.some(({ table }) => table.id === tableOfPagingState(pagingState)) ? null : OTHER_SOURCE
}
