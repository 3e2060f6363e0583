// In PostgreSQL, rows arrive in the order of the subquery that supplies them, and queries rely on that. Views store rows
// under other keys, so under 'sql' that order is written into each clause whose result depends on it.
import { InvalidRequestError } from "../../errors.ts"
import type { Frame, Selectable, SortKey, WindowCall } from "../../language/ast-terms.ts"
import { isWindowCall } from "../../language/parse-windows.ts"
import { callNode, parseExpression } from "../../terms/expression-tree.ts"
import type { Context } from "../query/context.ts"
import {
  type Item,
  type Query,
  type Select,
  columnsOf,
  hasOwn,
  isCallOf,
  isGrouped,
  isRanked,
  keyOf,
  mapBranches,
  mapResults,
} from "../query/query.ts"
import { reference, replaceOwn, resultsOf, selectFrom } from "../query/query.ts"
import { withSpanOf } from "../../language/source-spans.ts"

const LISTS = /^(array_agg|string_agg|jsonb?_(object_)?agg)$/
const BY_POSITION = /^(row_number|ntile|lag|lead|first_value|last_value|nth_value)$/
/** Without an order all rows are peers, so these ignore even a frame in ROWS. */
const BY_PEERS = /^(rank|dense_rank|percent_rank|cume_dist)$/
const WHOLE: Frame = { unit: "rows", start: { side: "preceding" }, end: { side: "following" } }

/** Returns the value of `ARRAY (query)`. Throws InvalidRequestError. */
export function arrayOfRows(query: Query, context: Context): Selectable {
  if (columnsOf(query).length !== 1) throw new InvalidRequestError("subquery must return only one column")
  const isPlain = "from" in query && !isGrouped(query) && !isRanked(query)
  const rows = isPlain ? query : selectFrom(context.name("rows"), query)
  const { orderBy } = rows.ranking
  const columns = rows.columns.map(({ name, node }) => ({
    name,
    node: { ...callNode("array_agg", [node]), ...(orderBy && { orderBy: aggregateOrder(orderBy) }) },
  }))
  return callNode("coalesce", [
    { kind: "subquery", query: withInheritedOrder({ ...rows, columns, ranking: {} }) },
    parseExpression("'{}'"),
  ])
}

export function withInheritedOrder(select: Select): Select {
  const { distinctOn, limit, orderBy } = select.ranking
  const hasRows = !isGrouped(select)
  const needsOrder = (node: Selectable): boolean =>
    isWindowCall(node) ? hasRows && isUnorderedWindow(node) : isUnorderedList(node)
  const picksRows =
    hasRows &&
    (distinctOn === undefined
      ? limit !== undefined && orderBy === undefined
      : (orderBy?.length ?? 0) <= distinctOn.length)
  if (!picksRows && !resultsOf(select).some((node) => hasOwn(node, needsOrder))) return select
  const { from, order } = orderOfFrom(select.from.map(inElementOrder))
  if (order.length === 0) return { ...select, from }
  const ordered = (root: Selectable): Selectable =>
    replaceOwn(root, (node) => {
      if (!needsOrder(node)) return null
      if (!isWindowCall(node)) return withSpanOf(node, { ...node, orderBy: aggregateOrder(order) })
      const frame = node.over.frame?.unit === "rows" ? node.over.frame : WHOLE
      return withSpanOf(node, {
        ...node,
        over: { ...node.over, orderBy: order, ...(!isCallOf(node, "row_number") && { frame }) },
      })
    })
  const result = { ...mapResults(select, ordered), from }
  if (!picksRows) return result
  const leading = result.ranking.orderBy ?? (distinctOn ?? []).map((expression) => ({ expression, descending: false }))
  const rest = order.filter(({ expression }) => !leading.some((each) => keyOf(each.expression) === keyOf(expression)))
  return { ...result, ranking: { ...result.ranking, orderBy: [...leading, ...rest] } }
}

function isUnorderedList(node: Selectable): boolean {
  return node.kind === "function" && LISTS.test(node.name.name) && (node.orderBy ?? node.isDistinct) === undefined
}

function isUnorderedWindow(node: WindowCall): boolean {
  const name = node.kind === "function" ? node.name.name : "count"
  return (
    node.over.orderBy.length === 0 &&
    !BY_PEERS.test(name) &&
    (BY_POSITION.test(name) || LISTS.test(name) || node.over.frame?.unit === "rows")
  )
}

/** Without an order, rows follow their key. So an element's position has to come after its row there. */
function inElementOrder(item: Item): Item {
  const { rows, unnest } = item
  return {
    ...item,
    rows: "table" in rows ? rows : mapBranches(rows, (each) => ({ ...each, from: each.from.map(inElementOrder) })),
    ...(unnest && unnest.hop === undefined && { unnest: { ...unnest, isKeyedByRow: true } }),
  }
}

/** Returns the order in which the items supply rows, and the items with any columns that it needs. */
function orderOfFrom(items: readonly Item[]): { from: Item[]; order: SortKey[] } {
  const parts = items.map((item): { item: Item; order: SortKey[] } => {
    const { alias, rows } = item
    if ("table" in rows)
      return {
        item,
        order: (rows.order ?? []).map(({ column, ...key }) => ({ expression: reference(alias, column), ...key })),
      }
    if ("branches" in rows || item.isGroup === true) return { item, order: [] }
    const { orderBy } = rows.ranking
    const passesOn = orderBy === undefined && !isGrouped(rows) && !isRanked(rows)
    const inner = passesOn ? orderOfFrom(rows.from) : { from: rows.from, order: orderBy ?? [] }
    const columns = [...rows.columns]
    const order = inner.order.map((key) => {
      const column = columns.find(({ node }) => keyOf(node) === keyOf(key.expression)) ?? {
        name: `order$of${columns.length}`,
        node: key.expression,
      }
      if (!columns.includes(column)) columns.push(column)
      return { ...key, expression: reference(alias, column.name) }
    })
    return { item: { ...item, rows: { ...rows, from: inner.from, columns } }, order }
  })
  return { from: parts.map(({ item }) => item), order: parts.flatMap(({ order }) => order) }
}

function aggregateOrder(order: readonly SortKey[]): Required<SortKey>[] {
  return order.map(({ expression, descending, nullsFirst = descending }) => ({ expression, descending, nullsFirst }))
}
