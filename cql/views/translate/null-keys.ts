// Finds the terms of one SELECT whose nulls a view with the semantics 'cql' left out: those by which it groups, ranks or joins.
import type { Selectable } from "../../language/ast-terms.ts"
import type { FromItem, SelectQuery, ViewQuery } from "../../language/ast-view-query.ts"
import { conjunctsOf, withoutParentheses } from "../../language/conditions.ts"
import { isRankingCall, isWindowCall } from "../../language/parse-windows.ts"
import { joinsOf, leavesOf, queriesIn, replaceSyntax, selectorsOf, starsOf } from "../../language/query-tree.ts"
import { columnNode, nodesIn, replaceNodes } from "../../terms/expression-tree.ts"
import { rankLimit } from "../bind/rank-limit.ts"
import { withoutOver } from "../plan/window-functions.ts"
import { isRow } from "../query/query.ts"
import { hasStarAndMore, isDirect } from "../resolve/direct.ts"
import { type Column, type Scope, columnOf } from "./scope.ts"
import { nodeText } from "./print-query.ts"

/** A definition that needed lowering kept all its nulls. Its stars and rows did not count, as they do in SQL. */
export function leavesOutNulls(definition: ViewQuery): boolean {
  const isSortedUnion = (query: ViewQuery): boolean =>
    "from" in query &&
    query.from?.form === "query" &&
    "branches" in query.from.query &&
    starsOf(query).length === query.selectors.length &&
    query.orderBy?.some(({ expression }) => expression.kind === "constant") === true
  const isUnionOfStars = (query: ViewQuery): boolean => "branches" in query && query.branches.some(hasStarAndMore)
  const [plain] = replaceSyntax([definition], (part) => {
    if (!("selectors" in part)) return part
    const select = part as SelectQuery
    const groupBy = select.groupBy.flatMap((node) => (isRow(node) ? node.elements : node))
    return { ...select, selectors: selectorsOf(select), groupBy }
  })
  return (
    isDirect(plain as ViewQuery) && !queriesIn(definition).some((each) => isSortedUnion(each) || isUnionOfStars(each))
  )
}

/**
 * Returns the terms of a top-N view that has one order and no other window function. `expanded` replaces aliases and
 * positions. `conditions` are those of the enclosing SELECT, which may have the limit.
 */
export function rankedTerms(
  query: SelectQuery,
  conditions: readonly Selectable[],
  expanded: (node: Selectable) => Selectable,
): Selectable[] {
  const { distinctOn, limit, orderBy = [], qualify } = query
  const results = [...selectorsOf(query).map(({ selectable }) => selectable), ...(qualify ? [qualify] : [])]
  const calls = results.flatMap(nodesIn).filter(isWindowCall)
  const orders = calls.map(({ over }) => over)
  const limits = [...(distinctOn ? [distinctOn] : []), ...(limit ? [[]] : [])]
  if (limits.length + Number(qualify !== undefined) > 1) return []
  const all = [...limits.map((partitionBy) => ({ partitionBy, orderBy })), ...orders]
  const termsOf = (order: (typeof all)[number]): Selectable[] =>
    [...order.partitionBy, ...order.orderBy.map(({ expression }) => expression)].map(expanded)
  const ofLimit = limit?.withTies === true ? "rank" : "row_number"
  const name = limits.length > 0 ? ofLimit : results.flatMap(nodesIn).find(isRankingCall)?.name.name
  const isPlain =
    new Set(all.map((each) => termsOf(each).map(nodeText).join() + each.orderBy.map((key) => key.descending).join()))
      .size === 1 &&
    all.every((each) => each.orderBy.every(({ nullsFirst }) => nullsFirst === undefined)) &&
    calls.every(
      (call) => isRankingCall(call) && call.name.name === name && (call.over.frame ?? call.over.isNamed) === undefined,
    )
  if (!isPlain || name === undefined) return []
  const bounds = [...(qualify ? [qualify] : []), ...conditions].map((root) =>
    replaceNodes(expanded(root), (node) => (isWindowCall(node) ? withoutOver(node) : null)),
  )
  return limits.length > 0 || rankLimit(bounds, name).limit !== undefined ? termsOf(all[0] as (typeof all)[number]) : []
}

/** Returns what each LEFT JOIN compares with its right table, unless an earlier LEFT JOIN has left that null. */
export function joinedTerms(query: SelectQuery, scope: Scope): Selectable[] {
  return joinsOf(query).flatMap(({ joinType, left, right, on, using = [] }) => {
    if (joinType !== "left") return []
    const isIn = (item: FromItem, column: Column | undefined): boolean =>
      leavesOf({ ...query, from: item }).some(
        (leaf) => (leaf.alias ?? ("table" in leaf ? leaf.table.name : undefined)) === column?.table,
      )
    const isOf = (item: FromItem, node: Selectable): boolean => {
      const columns = nodesIn(node).flatMap((each) => columnOf(each, scope) ?? [])
      return columns.length > 0 && columns.every((each) => isIn(item, each))
    }
    const compared = (on === undefined ? [] : conjunctsOf(on)).flatMap((node) => {
      const operands = node.kind === "sql" && node.operator === "=" ? node.operands : []
      return operands.some((each) => isOf(right, each)) ? operands.filter((each) => isOf(left, each)) : []
    })
    const terms = [...compared.map(withoutParentheses), ...using.map(columnNode)]
    return terms.filter((term) => nodesIn(term).every((each) => columnOf(each, scope)?.isOuter !== true))
  })
}
