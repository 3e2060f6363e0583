// Traverses the queries within a view definition: those in FROM, the branches of set operators, and the subqueries of
// expressions.
import type { TableName } from "./ast-dml.ts"
import type { ViewQuery } from "./ast-schema.ts"
import type { SubqueryNode } from "./ast-terms.ts"

/** The fields of ViewQuery, JoinClause and JoinStep that hold other queries. */
const QUERY_FIELDS: ReadonlySet<string> = new Set(["subquery", "leftSubquery", "unionAll"])

/** Returns the tables and views that a query and its subqueries select from. */
export function tablesIn(query: ViewQuery): TableName[] {
  const { subquery, baseTable, join, unionAll, hasNoFrom } = query
  if (unionAll !== undefined) return unionAll.flatMap(tablesIn)
  const first = hasNoFrom === true ? [] : [{ table: baseTable, subquery: subquery ?? join?.leftSubquery }]
  return [
    ...[...first, ...(join?.steps ?? [])].flatMap((each) =>
      each.subquery === undefined ? each.table : tablesIn(each.subquery),
    ),
    ...subqueriesOf(query).flatMap(tablesIn),
  ]
}

/** Returns the query and all queries within it. */
export function queriesIn(query: ViewQuery): ViewQuery[] {
  const { subquery, join, unionAll = [] } = query
  const inner = [subquery, join?.leftSubquery, ...unionAll, ...(join?.steps ?? []).map((step) => step.subquery)]
  return [query, ...[...inner, ...subqueriesOf(query)].flatMap((each) => (each === undefined ? [] : queriesIn(each)))]
}

/** Returns the subqueries in the expressions of one SELECT, or of a part of it. */
export function subqueriesOf(syntax: unknown): ViewQuery[] {
  const found: ViewQuery[] = []
  withSubqueries(syntax, (query) => {
    found.push(query)
    return query
  })
  return found
}

/** Replaces what `subqueriesOf` returns. Parts without a replacement keep their identity. */
export function withSubqueries<Syntax>(syntax: Syntax, replace: (query: ViewQuery) => ViewQuery): Syntax {
  if (typeof syntax !== "object" || syntax === null) return syntax
  const isSubquery = (syntax as Partial<SubqueryNode>).kind === "subquery"
  let result = syntax
  for (const [field, old] of Object.entries(syntax)) {
    if (QUERY_FIELDS.has(field)) continue
    const value: unknown = isSubquery && field === "query" ? replace(old as ViewQuery) : withSubqueries(old, replace)
    if (value === old) continue
    if (result === syntax) result = (Array.isArray(syntax) ? [...syntax] : { ...syntax }) as typeof result
    Object.assign(result, { [field]: value })
  }
  return result
}
