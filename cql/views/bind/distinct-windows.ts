// SELECT DISTINCT applies after window functions, so a SELECT with both becomes one over a subquery.
import type { ViewQuery } from "../../language/ast-schema.ts"
import { columnNode, expressionCql, selectorName, selectorOf } from "../../terms/expression-tree.ts"
import { usesWindow } from "../plan/window.ts"

/** Returns any other query unchanged. */
export function withDistinctLast(query: ViewQuery): ViewQuery {
  const { isDistinct, orderBy, limit, ...inner } = query
  const written = query.selectors ?? []
  if (isDistinct !== true || !written.some(({ selectable }) => usesWindow(selectable))) return query
  const selectors = written.map((each) => ({
    ...each,
    alias: each.alias ?? (each.selectable.kind === "field" ? each.selectable.field : selectorName(each)),
  }))
  const names = new Map(selectors.map(({ selectable, alias }) => [expressionCql(selectable), alias]))
  const terms = orderBy?.map((key) => {
    const name = names.get(expressionCql(key.expression))
    return name === undefined ? key : { ...key, expression: columnNode(name) }
  })
  return {
    isDistinct,
    keepsNulls: true,
    selectors: selectors.map(({ alias }) => selectorOf(columnNode(alias), alias)),
    baseTable: query.baseTable,
    subquery: { ...inner, selectors, groupBy: [] },
    where: [],
    groupBy: selectors.map(({ alias }) => columnNode(alias)),
    ...(terms === undefined ? {} : { orderBy: terms }),
    ...(limit === undefined ? {} : { limit }),
  }
}
