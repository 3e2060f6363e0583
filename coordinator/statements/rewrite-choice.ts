// Decides, for each request, whether a query is served from a materialized view or index that it does not name. The
// candidates are found at compile time (cql/rewrite and cql/matching).
import { InvalidRequestError, CONSISTENCY, type Consistency } from "../../cql/errors.ts"
import type { Match, Matches, ReadPlan, Rewriting, ViewRewrite } from "../../cql/plan.ts"
import type { QueryOptions } from "../../cql/request.ts"
import { tableOfPagingState } from "../../cql/select/run/paging-state.ts"
import { weakensGuarantee } from "../../data/views/view-maintenance.ts"
import { isSerial } from "../cluster/consistency.ts"
import type { ExecutorDeps } from "./executor-deps.ts"
import { buildObstacle, viewObstacle } from "./rewrite-obstacles.ts"
import type { TraceSession } from "./tracing.ts"
import { whyNotAtomic, missingScanOption } from "../../data/views/atomic-views.ts"
import { lookupIn, rootTables } from "../../data/views/stages.ts"
import { sourceOf } from "./transaction-levels.ts"

type ChoiceDeps = Pick<ExecutorDeps, "metadata" | "omittedRows" | "clock">
/** With `onlyExplains`, a rejection is left to the caller. */
type Trace = (Pick<TraceSession, "event"> & { readonly onlyExplains?: boolean }) | null

/** A paged query must stay where it began, because tables and views order their rows differently. */
const OTHER_SOURCE = "the first page was not read from it"
const FULL_READ = "under transactional_mode = 'full', a read of named partitions"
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
  { plans, misfits, rejection }: Matches,
  options: QueryOptions,
  deps: ChoiceDeps,
  trace: Trace,
): ReadPlan | null {
  for (const misfit of misfits) trace?.event(misfit)
  // A view with a better key may lack the rows that are too large for it.
  const delayOf = ({ plan, isFallback }: Match): number => Number(isFallback || deps.omittedRows.of(plan.table) > 0)
  const preferred = plans.length === 1 ? plans : plans.toSorted((a, b) => delayOf(a) - delayOf(b))
  return firstUsable(preferred, (each) => matchObstacle(each, options, deps), rejection, trace, misfits)
}

export function hasUsableMatch({ plans }: Matches, options: QueryOptions, deps: ChoiceDeps): boolean {
  return plans.some((each) => matchObstacle(each, options, deps) === null)
}

function firstUsable<Candidate extends Pick<ViewRewrite, "plan" | "index">>(
  candidates: readonly Candidate[],
  obstacleOf: (candidate: Candidate) => string | null,
  rejection: string | null,
  trace: Trace,
  misfits: readonly string[] = [],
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
    throw new InvalidRequestError([rejection, ...reasons, ...misfits].join(". "))
  return null
}

/** The reason why this request cannot use the view, or null if it can. */
function rewriteObstacle(
  { plan, covers, index }: ViewRewrite,
  { values, pagingState, consistency }: QueryOptions,
  deps: ChoiceDeps,
  isRefused: boolean,
): string | null {
  const view = plan.table
  if (isSerial(consistency)) return "serial reads go to the table"
  if (!covers(values)) return NOT_COVERED
  if (pagingState !== null) return tableOfPagingState(pagingState) === view.id ? null : OTHER_SOURCE
  if (index === undefined && !isRefused && deps.omittedRows.of(view) > 0) return "it omits rows"
  if (index === undefined)
    return (
      transactionObstacle(plan, consistency, deps) ?? viewObstacle(view, levelOf(plan, consistency), deps, isRefused)
    )
  const unbuilt = buildObstacle(deps.metadata.current(), view)
  if (unbuilt !== null || (index.isBuilding ?? index.view.descriptor.isFilling) === true)
    return unbuilt ?? "it is being built"
  if (deps.omittedRows.of(view) + deps.omittedRows.of(index.view) > 0) return "it or its view omits rows"
  return weakensGuarantee(view, index.view) ? "it may lack writes that the view must show" : null
}

function matchObstacle(
  { plan, covers }: Match,
  { values, pagingState, consistency }: QueryOptions,
  deps: ChoiceDeps,
): string | null {
  const obstacle = transactionObstacle(plan, consistency, deps)
  if (obstacle !== null) return obstacle
  if (!covers(values)) return NOT_COVERED
  if (pagingState === null) return viewObstacle(plan.table, levelOf(plan, consistency), deps, true)
  const sources = [plan, ...(plan.rewriting?.rewrites ?? []).map((each) => each.plan)]
  return sources.some(({ table }) => table.id === tableOfPagingState(pagingState)) ? null : OTHER_SOURCE
}

function levelOf({ standIn }: ReadPlan, requested: Consistency): Consistency {
  return standIn?.needs === "transaction" ? CONSISTENCY.serial : requested
}

function transactionObstacle(plan: ReadPlan, requested: Consistency, { metadata }: ChoiceDeps): string | null {
  if (
    plan.standIn?.needs === "acknowledged writes" &&
    (requested === CONSISTENCY.one || requested === CONSISTENCY.localOne)
  )
    return `${FULL_READ} needs REFRESH ON COMMIT and a quorum if it also reads an ordinary table`
  const { schema } = metadata.current()
  const view = isSerial(levelOf(plan, requested)) ? schema.tableById(plan.table.id) : null
  if (view === null) return null
  const missing =
    sourceOf(plan)?.isScan === true ? missingScanOption(rootTables(view.descriptor, lookupIn(schema))) : null
  const reason = whyNotAtomic(view.descriptor, lookupIn(schema)) ?? (missing && `its scan needs ${missing}`)
  const need = isSerial(requested)
    ? "a serial read needs REFRESH ON COMMIT and transactional tables"
    : `${FULL_READ} is a transaction`
  return reason && `${need}, and ${reason}`
}
