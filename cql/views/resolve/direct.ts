// A definition is DIRECT if the operators of the plan can express it as it is written, so that it needs no lowering.
// Existing programs rely on how such definitions differ from the others:
//
// - Their default column names come from the user's spelling (column-names.ts).
// - They can name the key columns that a subquery or a view does not select.
//
// INVARIANT: a definition that a release accepted never changes sides.
import type { FromItem, JoinItem, SelectQuery, ViewQuery } from "../../language/ast-view-query.ts"
import { withoutParentheses } from "../../language/conditions.ts"
import { joinsOf, leavesOf, queriesIn, selectorsOf, starsOf, subqueriesOf } from "../../language/query-tree.ts"
import { hasAggregate } from "../../select/run/select-having.ts"
import { columnsIn, expressionCql, nodesIn } from "../../terms/expression-tree.ts"
import { isSetCall } from "../lower/set-calls.ts"
import { usesWindow } from "../plan/window.ts"
import { isRow } from "../query/query.ts"
import { hasGroupingSets } from "./grouping-sets.ts"

export function isDirect(definition: ViewQuery): boolean {
  return queriesIn(definition).every((query) => {
    if ("rows" in query) return false
    if ("branches" in query) return query.setOperator === "union all" && !query.branches.some(hasStarAndMore)
    return hasDirectFrom(query) && hasDirectClauses(query) && hasDirectStar(query)
  })
}

/** Whether the rows are grouped before any DISTINCT applies. */
export function hasGroups(query: SelectQuery): boolean {
  const { groupBy, having } = query
  return (
    groupBy.length > 0 || having !== undefined || selectorsOf(query).some(({ selectable }) => hasAggregate(selectable))
  )
}

export function hasStarAndMore(query: ViewQuery): boolean {
  return "from" in query && starsOf(query).length > 0 && query.selectors.length > 1
}

/** Whether the join pairs every row of one side with every row of the other. */
export function isProduct({ joinType, on, using, isNatural }: JoinItem): boolean {
  return (
    joinType === "inner" &&
    (using ?? isNatural) === undefined &&
    (on === undefined || expressionCql(withoutParentheses(on)) === "true")
  )
}

function hasDirectFrom(query: SelectQuery): boolean {
  const { from } = query
  if (from?.form !== "join") return from !== null && isPlain(from)
  const isJoinable = (item: FromItem): boolean => isPlain(item) && !("windows" in item)
  const { left, right } = from
  if (right.form === "call") {
    const isUnnest = right.name === "unnest" && right.arguments.length === 1
    return isUnnest && right.arguments.flatMap(columnsIn).length > 0 && isProduct(from) && isJoinable(left)
  }
  const isChained = (join: JoinItem): boolean =>
    ["inner", "left"].includes(join.joinType) &&
    (join.isNatural ?? join.alias) === undefined &&
    (join.right.form !== "join" || isProduct(join))
  return joinsOf(query).every(isChained) && leavesOf(query).every(isJoinable)
}

function isPlain(item: FromItem): boolean {
  return item.columnNames === undefined && (item.form === "table" || (item.form === "query" && item.isLateral !== true))
}

function hasDirectClauses(query: SelectQuery): boolean {
  const { groupBy, isDistinct, limit, orderBy } = query
  const nodes = selectorsOf(query).map(({ selectable }) => selectable)
  if (subqueriesOf(query).length > 0 || nodes.flatMap(nodesIn).some(isSetCall) || hasGroupingSets(query)) return false
  if (groupBy.some(isRow) || (limit !== undefined && orderBy === undefined)) return false
  return isDistinct !== true || !(nodes.length === 0 || hasGroups(query) || nodes.some(usesWindow))
}

function hasDirectStar(query: SelectQuery): boolean {
  const { from, selectors, isDistinct, orderBy = [], groupBy } = query
  const [star] = starsOf(query)
  if (star === undefined) return true
  const isSortedByPosition = orderBy.some(({ expression }) => expression.kind === "constant")
  const isOfJoin = from?.form === "join" && from.right.form !== "call" && star.starOf === null
  return !(isSortedByPosition || isDistinct === true || groupBy.length > 0 || selectors[0] !== star || isOfJoin)
}
