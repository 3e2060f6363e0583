// Decides, for each request, whether a query on a base table is served from one of its materialized views instead. The
// candidate rewrites are found at compile time (cql/rewrite/query-rewrite.ts).
import { CONSISTENCY, type Consistency, InvalidRequestError } from "../../cql/errors.ts"
import type { ReadPlan, Rewriting, ViewRewrite } from "../../cql/plan.ts"
import type { QueryOptions } from "../../cql/request.ts"
import { tableOfPagingState } from "../../cql/select/run/paging-state.ts"
import type { TableSchema } from "../../data/schema.ts"
import { isImmediate, isSynchronous, weakensGuarantee } from "../../data/view-maintenance.ts"
import { isSerial } from "../cluster/consistency.ts"
import { buildState, isCatchingUp } from "../views/state/view-state.ts"
import type { TraceSession } from "./tracing.ts"
import type { ExecutorDeps } from "./executor-deps.ts"
import { isUnstored } from "../../data/view-totals.ts"

type ChoiceDeps = Pick<ExecutorDeps, "metadata" | "omittedRows">

/**
 * Returns the plan of the first usable view, or null to read the base table. Throws InvalidRequestError if the query
 * can only run on a view and none is usable.
 */
export function chooseRewrite(
  { rewrites, rejection }: Rewriting,
  options: QueryOptions,
  deps: ChoiceDeps,
  trace: Pick<TraceSession, "event"> | null,
): ReadPlan | null {
  const reasons: string[] = []
  for (const rewrite of rewrites) {
    const { keyspace, name } = rewrite.plan.table
    const { index } = rewrite
    const obstacle = obstacleOf(rewrite, options, deps)
    if (obstacle === null) {
      trace?.event(
        index ? `Reading index ${index.name}` : `Query rewritten to read materialized view ${keyspace}.${name}`,
      )
      return rewrite.plan
    }
    const reason = `${index ? `Index ${index.name}` : `Materialized view ${keyspace}.${name}`} is not used: ${obstacle}`
    trace?.event(reason)
    reasons.push(reason)
  }
  if (rejection !== null) throw new InvalidRequestError([rejection, ...reasons].join(". "))
  return null
}

/** The reason why this request cannot use the view, or null if it can. */
function obstacleOf(
  { plan: { table: view }, covers, onlyResumes, index }: ViewRewrite,
  { values, pagingState, consistency }: QueryOptions,
  { metadata, omittedRows }: ChoiceDeps,
): string | null {
  const snapshot = metadata.current()
  if (onlyResumes && pagingState === null) return "it may return a different result from the table, or read more"
  if (isSerial(consistency)) return "serial reads go to the table"
  if (!covers(values)) return "it may not have exactly the requested rows"
  // A paged query must stay on the table where it began, because a table and its views order their rows differently.
  if (pagingState !== null)
    return tableOfPagingState(pagingState) === view.id ? null : "the first page was not read from it"
  if (index === undefined && !isImmediate(view)) return "it is not refreshed immediately"
  if (isCatchingUp(snapshot, view)) return "it is catching up with its table"
  if (buildState(snapshot, view) !== "built" || index?.isBuilding === true) return "it is being built"
  if (index === undefined) return levelObstacle(view, consistency)
  if (omittedRows.of(view) + omittedRows.of(index.view) > 0) return "it or its view omits rows"
  return weakensGuarantee(view, index.view) ? "it may lack writes that the view must show" : null
}

/**
 * The reason why the view cannot serve this consistency level, or null if it can. Above ONE, a client expects to see
 * acknowledged writes, so the view must be updated synchronously. Even that is not enough if its key and WHERE clause
 * use two or more non-key base columns (`view.context`): separate writes to them may reach different base replicas, so
 * that no replica can derive the view row yet.
 */
function levelObstacle(view: TableSchema, consistency: Consistency): string | null {
  if (consistency === CONSISTENCY.one || consistency === CONSISTENCY.localOne) return null
  if (isUnstored(view)) return null
  if (!isSynchronous(view)) return "above ONE it needs synchronous_updates = true"
  return (view.view?.context.length ?? 0) > 1
    ? "above ONE its key and WHERE may have one column outside the table's primary key"
    : null
}
