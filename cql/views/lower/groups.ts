// Splits a SELECT whose subqueries or DISTINCT apply to its groups into the groups, and a SELECT of those.
import type { Selectable } from "../../language/ast-terms.ts"
import { type Output, nodesOf } from "../plan/operator.ts"
import type { Context } from "../query/context.ts"
import {
  type Select,
  hasOwn,
  isAggregateCall,
  isGrouped,
  isReference,
  keyOf,
  mapResults,
  reference,
} from "../query/query.ts"
import { replaceOuter, replaceOwn, resultsOf, isRanked, selectFrom, selectOf, sourceOf } from "../query/query.ts"

/** Returns the SELECT itself if its subqueries are all within aggregates and terms of GROUP BY. */
export function overGroups(select: Select, context: Context): Select {
  if (!isGrouped(select)) return select
  const terms = new Set(select.groupBy.map(keyOf))
  const isOfGroup = (node: Selectable): boolean => isAggregateCall(node) || isReference(node) || terms.has(keyOf(node))
  const isForGroups = (root: Selectable): boolean =>
    hasOwn(
      replaceOwn(root, (node) => (isOfGroup(node) ? { kind: "null" } : null)),
      ({ kind }) => kind === "subquery",
    )
  if (!resultsOf(select).some(isForGroups)) return select
  const alias = context.name("groups")
  const names = new Map(select.columns.map(({ name, node }) => [keyOf(node), name]))
  const columns = new Map<string, Output>()
  const stored = (node: Selectable): Selectable => {
    const key = keyOf(node)
    const column = columns.get(key) ?? { name: names.get(key) ?? context.name("value"), node }
    columns.set(key, column)
    return reference(alias, column.name)
  }
  const { having, ...results } = mapResults({ ...select, having: select.having.filter(isForGroups) }, (root) =>
    replaceOwn(
      root,
      (node) => (isOfGroup(node) ? stored(node) : null),
      (query) => replaceOuter(query, stored),
    ),
  )
  // Without GROUP BY, only an aggregate makes the rows a group.
  if (columns.size === 0) stored({ kind: "countRows" })
  const groups = {
    ...select,
    columns: [...columns.values()],
    having: select.having.filter((node) => !isForGroups(node)),
    ranking: {},
  }
  return selectOf({
    columns: results.columns,
    from: [sourceOf(alias, groups)],
    where: having,
    ranking: results.ranking,
  })
}

/** Returns the distinct rows of a SELECT, to which its ORDER BY and LIMIT then apply. */
export function distinctRows(select: Select, context: Context): Select {
  const { qualify, ...order } = select.ranking
  const inner = { ...select, ranking: { ...(qualify && { qualify }) } }
  if (!isGrouped(inner) && !isRanked(inner)) return { ...select, groupBy: nodesOf(select.columns) }
  const rows = selectFrom(context.name("rows"), inner)
  const selected = new Map(select.columns.map(({ node }, at) => [keyOf(node), rows.columns[at]?.node]))
  const { ranking } = mapResults(selectOf({ ranking: order }), (node) => selected.get(keyOf(node)) ?? node)
  return { ...rows, groupBy: nodesOf(rows.columns), ranking }
}
