// Traverses the syntax tree of a view's query.
import type { Selector, TableName } from "./ast-dml.ts"
import type { SubqueryNode } from "./ast-terms.ts"
import type { FromItem, JoinItem, SelectQuery, Star, ViewQuery } from "./ast-view-query.ts"
import { withSpanOf } from "./source-spans.ts"
import { WORK, spendWork } from "./work-budget.ts"

/** Returns the tables and views that a query and its subqueries select from, starting with those of its FROM. */
export function tablesIn(query: ViewQuery): TableName[] {
  if ("branches" in query) return query.branches.flatMap(tablesIn)
  const own = leavesOf(query).flatMap((item) =>
    item.form === "table" ? item.table : item.form === "query" ? tablesIn(item.query) : [],
  )
  return [...own, ...subqueriesOf(query).flatMap(tablesIn)]
}

/** Returns the query and all queries within it. */
export function queriesIn(query: ViewQuery): ViewQuery[] {
  if ("branches" in query) return [query, ...query.branches.flatMap(queriesIn)]
  const inner = leavesOf(query).flatMap((item) => (item.form === "query" ? item.query : []))
  return [query, ...[...inner, ...subqueriesOf(query)].flatMap(queriesIn)]
}

export function selectsIn(query: ViewQuery): SelectQuery[] {
  return queriesIn(query).filter((each) => "from" in each)
}

/** Returns the tables, subqueries and functions of one FROM, from left to right. */
export function leavesOf(query: ViewQuery): Exclude<FromItem, JoinItem>[] {
  return itemsIn("from" in query ? query.from : null).filter((item) => item.form !== "join")
}

export function joinsOf({ from }: SelectQuery): JoinItem[] {
  return itemsIn(from).filter((item) => item.form === "join")
}

export function starsOf({ selectors }: SelectQuery): Star[] {
  return selectors.filter((each) => "starOf" in each)
}

export function selectorsOf({ selectors }: SelectQuery): Selector[] {
  return selectors.filter((each) => "selectable" in each)
}

/** Returns the subqueries in the expressions of one SELECT, or of a part of it. */
export function subqueriesOf(syntax: unknown): ViewQuery[] {
  if (typeof syntax !== "object" || syntax === null) return []
  spendWork(WORK.copy)
  const isSubquery = (syntax as Partial<SubqueryNode>).kind === "subquery"
  return Object.entries(syntax).flatMap(([field, value]) =>
    field !== "query" ? subqueriesOf(value) : isSubquery ? (value as ViewQuery) : [],
  )
}

/** Replaces the objects in a tree, from the leaves up. Parts without a replacement keep their identity. */
export function replaceSyntax<Syntax>(syntax: Syntax, replace: (part: object, field: string) => object): Syntax {
  if (typeof syntax !== "object" || syntax === null) return syntax
  spendWork(WORK.copy)
  let result = syntax
  for (const [field, old] of Object.entries(syntax)) {
    if (typeof old !== "object" || old === null) continue
    const value = replace(replaceSyntax(old as object, replace), field)
    if (value === old) continue
    if (result === syntax)
      result = withSpanOf(syntax, Array.isArray(syntax) ? [...syntax] : { ...syntax }) as typeof result
    Object.assign(result, { [field]: value })
  }
  return result
}

function itemsIn(item: FromItem | null): FromItem[] {
  return item === null ? [] : item.form === "join" ? [...itemsIn(item.left), item, ...itemsIn(item.right)] : [item]
}
