// Decides whether a new view uses anything that releases below FEATURE_LEVEL.sqlViews lack.
import type { Computation, Schema, TableSchema, TableDescriptor, ViewDescriptor } from "../../../data/schema.ts"
import { conditionColumn } from "../../../data/view-shape.ts"
import { isViewFunction } from "../../functions/view-function-names.ts"
import type { Relation } from "../../language/ast-relations.ts"
import type { Selectable } from "../../language/ast-terms.ts"
import { nodesIn, parseExpression, usesSql } from "../../terms/expression-tree.ts"
import { resolveTable } from "../../../data/resolve-schema.ts"
import { shownTable } from "../../../data/shown-table.ts"
import { compilesAsCql, sourceTable } from "../../select/computation.ts"
import { groupsDefinition } from "../../select/view-aggregates.ts"
import { Join } from "../plan/join.ts"
import { havingConditions } from "../place/groups.ts"
import type { Layout } from "../place/layout.ts"

/** Returns the parts of a new view, with `needsSqlViews` set if necessary. `from` is the table or view in FROM. */
export function withFeatureLevel(
  parts: TableDescriptor[],
  layout: Layout,
  isSql: boolean,
  from: TableDescriptor,
  schema: Schema,
): TableDescriptor[] {
  const isNeeded =
    isSql ||
    needsSqlViews(layout) ||
    from.view?.needsSqlViews === true ||
    parts.some((part) => conditionColumn(part) !== null || !hasCqlTypes(part, schema))
  if (!isNeeded) return parts
  return parts.map((part) => ({ ...part, view: { ...(part.view as ViewDescriptor), needsSqlViews: true } }))
}

/** Returns true if the expression has an operator or function that CQL lacks. */
export function isSqlExpression(node: Selectable): boolean {
  return (
    usesSql(node) ||
    nodesIn(node).some((each) => each.kind === "function" && isViewFunction(each.name, each.arguments.length))
  )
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

/** Returns true if CQL's rules give a type to every expression that the view stores. */
function hasCqlTypes(part: TableDescriptor, schema: Schema): boolean {
  const view = part.view as ViewDescriptor
  const stored = resolveTable(part)
  const rows = view.join === undefined ? stored : shownTable(stored)
  const base = schema.tableById(view.baseTable) as TableSchema
  const groups = view.groups === undefined ? null : groupsDefinition(stored)
  const ofGroups = groups === null ? [] : [...groups.selectors.values(), ...groups.having.map(({ operand }) => operand)]
  const compiles = (computation: Computation, table: TableSchema): boolean =>
    compilesAsCql(parseExpression(computation.text), sourceTable(table, computation))
  return (
    (view.computed ?? []).every((computed) => compiles(computed, base)) &&
    rows.columns.every(({ computed }) => computed === undefined || compiles(computed, rows)) &&
    ofGroups.every((node) => compilesAsCql(node, stored))
  )
}

/** A term takes its type from what it is compared with, so only its function calls can go beyond CQL. */
function isSqlTerm(term: Selectable): boolean {
  return nodesIn(term).some((node) => node.kind === "function" && isSqlExpression(node))
}
