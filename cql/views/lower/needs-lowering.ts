// Lists what the binder lacks. A definition with none of it skips lowering, and keeps its default names and its warnings.
import type { ViewSemantics } from "../../../data/schema.ts"
import type { ViewQuery } from "../../language/ast-schema.ts"
import { subqueriesOf } from "../../language/query-tree.ts"
import { nodesIn } from "../../terms/expression-tree.ts"
import { hasGroups } from "../bind/select.ts"
import { usesWindow } from "../plan/window.ts"
import { isRow } from "./query.ts"
import { isUnnestCall } from "./unnests.ts"

/** Examines one SELECT or set operator, without the queries within it. */
export function needsLowering(query: ViewQuery, semantics: ViewSemantics): boolean {
  const { setOperator, columnNames, groupBy } = query
  if ((setOperator ?? columnNames) !== undefined || subqueriesOf(query).length > 0) return true
  if (semantics === "sql" && groupBy.some(isRow)) return true
  return hasOtherFrom(query) || hasOtherSelectList(query) || needsExactStar(query, semantics)
}

function hasOtherFrom({ hasNoFrom, join, unnest, laterUnnests }: ViewQuery): boolean {
  if ((hasNoFrom ?? laterUnnests ?? (join && unnest)) !== undefined) return true
  return join?.steps.some(({ keepsRight, isNatural, isLateral }) => keepsRight ?? isNatural ?? isLateral) === true
}

function hasOtherSelectList(query: ViewQuery): boolean {
  const nodes = (query.selectors ?? []).map(({ selectable }) => selectable)
  if (nodes.flatMap(nodesIn).some(isUnnestCall)) return true
  return query.isDistinct === true && (query.selectors === null || hasGroups(query) || nodes.some(usesWindow))
}

/** The binder puts a star's columns first, does not know their positions, and keeps one of two joined columns. */
function needsExactStar(query: ViewQuery, semantics: ViewSemantics): boolean {
  const { unionAll = [], subquery, join, selectors, hasStar, starIndex, isDistinct, orderBy = [], groupBy } = query
  if (unionAll.some((branch) => branch.hasStar)) return true
  if (selectors !== null && hasStar !== true) return false
  const isSortedByPosition = orderBy.some(({ expression }) => expression.kind === "constant")
  if (semantics === "cql") return selectors === null && subquery?.unionAll !== undefined && isSortedByPosition
  const isGrouped = isDistinct === true || groupBy.length > 0
  return isSortedByPosition || isGrouped || (starIndex ?? 0) > 0 || (join !== undefined && join.starred === undefined)
}
