// Which plan answers a request when views may answer in their table's place (cql/rewrite/query-rewrite.ts).
import { CONSISTENCY, type Consistency, InvalidRequestError } from "../../cql/errors.ts"
import type { ReadPlan, Rewriting, ViewRewrite } from "../../cql/plan.ts"
import type { QueryOptions } from "../../cql/request.ts"
import { tableOfPagingState } from "../../cql/select/paging-state.ts"
import type { TableSchema } from "../../data/schema.ts"
import { isImmediate, isSynchronous } from "../../data/view-maintenance.ts"
import type { Snapshot } from "../cluster/cluster-metadata.ts"
import { isSerial } from "../cluster/consistency.ts"
import { buildState, isCatchingUp } from "../views/state/view-state.ts"
import type { TraceSession } from "./tracing.ts"

/** The plan of a view; null: the table's own. Throws InvalidRequestError when only a view could answer and none may. */
export function chooseRewrite(
  { rewrites, refusal }: Rewriting,
  options: QueryOptions,
  snapshot: Snapshot,
  trace: TraceSession | null,
): ReadPlan | null {
  const reasons: string[] = []
  for (const rewrite of rewrites) {
    const { keyspace, name } = rewrite.plan.table
    const obstacle = obstacleOf(rewrite, options, snapshot)
    if (obstacle === null) {
      trace?.event(`Query rewritten to read materialized view ${keyspace}.${name}`)
      return rewrite.plan
    }
    const reason = `Materialized view ${keyspace}.${name} is not used: ${obstacle}`
    trace?.event(reason)
    reasons.push(reason)
  }
  if (refusal !== null) throw new InvalidRequestError([refusal, ...reasons].join(". "))
  return null
}

function obstacleOf(
  { plan: { table: view }, covers, onlyResumes }: ViewRewrite,
  { values, pagingState, consistency }: QueryOptions,
  snapshot: Snapshot,
): string | null {
  if (onlyResumes && pagingState === null) return "it may give another answer than the table, or read more"
  if (isSerial(consistency)) return "serial reads go to the table"
  if (!covers(values)) return "it may not have exactly the rows that are asked for"
  // The table and its views have their rows in different orders.
  if (pagingState !== null)
    return tableOfPagingState(pagingState) === view.id ? null : "the first page was not read from it"
  if (!isImmediate(view)) return "it is not refreshed immediately"
  if (isCatchingUp(snapshot, view)) return "it is catching up with its table"
  if (buildState(snapshot, view) !== "built") return "it is being built"
  return levelObstacle(view, consistency)
}

/** Above ONE a reader expects to see what was acknowledged. With two context columns, no replica may have had both new cells. */
function levelObstacle(view: TableSchema, consistency: Consistency): string | null {
  if (consistency === CONSISTENCY.one || consistency === CONSISTENCY.localOne) return null
  if (!isSynchronous(view)) return "above ONE it needs synchronous_updates = true"
  return (view.view?.context.length ?? 0) > 1
    ? "above ONE its key and WHERE may have one column outside the table's primary key"
    : null
}
