// Decides whether a new view uses SQL beyond CQL, and so gets the flag `needsSqlViews`.
import type { Schema, TableDescriptor, ViewDescriptor } from "../../../data/schema/schema.ts"
import { conditionColumn } from "../../../data/entries/view-shape.ts"
import type { Relation } from "../../language/ast-relations.ts"
import type { Selectable } from "../../language/ast-terms.ts"
import { isSqlExpression, nodesIn } from "../../terms/expression-tree.ts"
import { compilesAsCql } from "../../expressions/computation.ts"
import { Join } from "../plan/join.ts"
import { havingConditions } from "../place/groups.ts"
import type { Layout } from "../place/layout.ts"
import { storedExpressions } from "./stored-expressions.ts"

/** Returns the parts of a new view, with `needsSqlViews` set if necessary. `from` is the table or view in FROM. */
export function withFeatureLevel(
  parts: TableDescriptor[],
  layout: Layout,
  isSql: boolean,
  from: TableDescriptor,
  schema: Schema,
): TableDescriptor[] {
  const stored = parts.flatMap((part) => storedExpressions(part, schema))
  const isNeeded =
    isSql ||
    needsSqlViews(layout) ||
    from.view?.needsSqlViews === true ||
    parts.some((part) => conditionColumn(part) !== null) ||
    !stored.every(({ node, table }) => compilesAsCql(node, table))
  if (!isNeeded) return parts
  return parts.map((part) => ({ ...part, view: { ...(part.view as ViewDescriptor), needsSqlViews: true } }))
}

/** Returns true for a condition that has to be compiled as an expression, because no ViewFilter can state it. */
export function isPredicate(relation: Relation): boolean {
  if (relation.kind === "comparison") return relation.operator === "!="
  return !["in", "isNotNull", "token", "customIndex"].includes(relation.kind)
}

function needsSqlViews({ source, selectors, where, groups }: Layout): boolean {
  if (groups !== undefined && source instanceof Join) return true
  const having = groups === undefined ? [] : havingConditions(groups)
  return (
    where.some(isPredicate) ||
    [...(selectors ?? []), ...(groups?.values ?? [])].some(({ selectable }) => isSqlExpression(selectable)) ||
    having.some(({ operand, values }) => isSqlExpression(operand) || values.some(isSqlTerm))
  )
}

/** A term takes its type from what it is compared with, so only its function calls can go beyond CQL. */
function isSqlTerm(term: Selectable): boolean {
  return nodesIn(term).some((node) => node.kind === "function" && isSqlExpression(node))
}
