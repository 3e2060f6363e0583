// Decides which view definitions go through flat-query.ts, and rejects those that it cannot express.
import { InvalidRequestError, NeedsStageError } from "../errors.ts"
import type { ViewQuery } from "../language/ast-schema.ts"
import { nodesIn } from "../terms/expression-tree.ts"
import { hasAggregate } from "../select/select-having.ts"
import { checkRankLimit } from "./place/rank-limit.ts"

export function needsFlattening(query: ViewQuery): boolean {
  return (query.subquery ?? query.hasStar ?? query.orderBy) !== undefined || ranks(query)
}

/** Throws InvalidRequestError. */
export function checkFlattenable(query: ViewQuery): void {
  const levels = levelsOf(query)
  for (const level of levels) checkOrderAndLimit(level)
  if (!levels.some(aggregates)) return
  if (levels.length > 1 || ranks(query))
    throw new NeedsStageError("The aggregates of this query need a view of their own: create it, and select from it")
  throw new InvalidRequestError(
    "A materialized view with aggregates cannot select both * and other columns: list the columns",
  )
}

function checkOrderAndLimit({ orderBy, limit, distinctOn }: ViewQuery): void {
  if (orderBy !== undefined && (limit ?? distinctOn) === undefined)
    throw new InvalidRequestError(
      "ORDER BY in a materialized view needs LIMIT or DISTINCT ON: remove it. Rows are sorted by their rank, or by PRIMARY KEY and CLUSTERING ORDER BY",
    )
  if (limit === undefined) return
  if (orderBy === undefined) throw new InvalidRequestError("LIMIT in a materialized view needs an order: add ORDER BY")
  if (limit.offset < 0) throw new InvalidRequestError("OFFSET must not be negative")
  if (limit.offset > 0 && limit.withTies)
    throw new InvalidRequestError(
      "A materialized view cannot combine OFFSET and WITH TIES: write QUALIFY rank() OVER (ORDER BY ...) BETWEEN 11 AND 20",
    )
  checkRankLimit(limit.count)
  checkRankLimit(limit.count + limit.offset)
}

export function levelsOf(query: ViewQuery): ViewQuery[] {
  return query.subquery === undefined ? [query] : [query, ...levelsOf(query.subquery)]
}

export function ranks({ distinctOn, qualify, limit, selectors }: ViewQuery): boolean {
  if ((distinctOn ?? qualify ?? limit) !== undefined) return true
  return (selectors ?? []).some(({ selectable }) => nodesIn(selectable).some((node) => "over" in node))
}

export function aggregates({ groupBy, having, selectors }: ViewQuery): boolean {
  return (
    groupBy.length > 0 || having !== undefined || (selectors ?? []).some(({ selectable }) => hasAggregate(selectable))
  )
}
