// Compares a query with a view's, both in normal form, and finds the SELECT on the view that has the query's result.
//
// They match if they have the same FROM and groups, and the query has every condition of the view. The query's other
// conditions, its select list and its order must be computable from the view's columns. Such a condition then applies after
// the view's groups and windows. If it was written before them, it must therefore keep or remove each of them as a whole.
import type { ResultOrdering, SelectStatement } from "../language/ast-dml.ts"
import type { Selectable } from "../language/ast-terms.ts"
import { isComparison, isCqlTerm, relationsOf, withoutParentheses } from "../language/conditions.ts"
import { isWindowCall } from "../language/parse-windows.ts"
import { columnNode, selectorOf } from "../terms/expression-tree.ts"
import type { Output } from "../views/plan/operator.ts"
import { type Select, hasOwn, isAggregateCall, isGrouped, replaceOwn } from "../views/query/query.ts"
import { identityOf, identityOfSet, isAmong, without } from "./identity.ts"
import { integer, qualifyOf, rankBoundOf, withoutLimit } from "./normal-form.ts"
import { impliesNotNull, windowsOf } from "./null-rows.ts"

export interface ViewQuery {
  /** It has no LIMIT. */
  readonly select: Select
  /** The columns that readers can name. */
  readonly columns: readonly Output[]
  /** The names of those whose equal values can differ, as 1.5 and 1.50 do. */
  readonly withEqualForms: ReadonlySet<string>
  /** Whether a read without ORDER BY has the order of `select`. */
  readonly isOrdered: boolean
}

export type Remainder = Pick<SelectStatement, "selectors" | "where" | "sortBy"> &
  Partial<Pick<SelectStatement, "limit" | "offset">>

/** Returns the expression over a view's columns, or null if they do not determine it. */
type Translate = (node: Selectable) => Selectable | null

const BY_VALUE = new Set(["and", "or", "not", "between", "in", "inList", "isNull", "isDistinct"])

/** Returns the clauses of the SELECT on the view, or null if the view cannot answer the query. */
export function match(written: Select, view: ViewQuery): Remainder | null {
  const query = extendsUnion(view.select, written) ? { ...written, from: view.select.from } : written
  const shapeOf = (select: Select): string =>
    [identityOf(select.from), isGrouped(select), identityOfSet(select.groupBy)].join()
  if (shapeOf(query) !== shapeOf(view.select)) return null
  const { limit } = query.ranking
  if (limit === undefined) return remainderOf(query, view)
  const exact = remainderOf(withoutLimit(query), view)
  if (exact !== null || limit.withTies) return exact
  // The first rows of a result are also the first rows of a longer prefix of it.
  const count = qualifyOf(view.select).flatMap((node) => rankBoundOf(node)?.bound ?? [])[0] ?? -1
  const prefix = withoutLimit({ ...query, ranking: { ...query.ranking, limit: { ...limit, count, offset: 0 } } })
  const rest = remainderOf(query, view) ?? (limit.offset + limit.count <= count ? remainderOf(prefix, view) : null)
  return rest && { ...rest, limit: integer(limit.count), ...(limit.offset > 0 && { offset: integer(limit.offset) }) }
}

/** Whether both select from one union, whose branches differ only in that the view selects further columns. */
function extendsUnion(view: Select, query: Select): boolean {
  const branchesOf = ({ from: [source, other] }: Select): readonly Select[] =>
    source !== undefined && (other ?? source.unnest) === undefined && "branches" in source.rows
      ? source.rows.branches
      : []
  const [ofView, ofQuery] = [branchesOf(view), branchesOf(query)]
  const isExtended = (branch: Select, at: number): boolean => {
    const wider = ofView[at] as Select
    const implied = without(wider.where, branch.where).filter((condition) => impliesNotNull(branch, condition))
    const columns = wider.columns.slice(0, branch.columns.length).map(({ name, node }) => ({
      name,
      node: node.kind === "typeHint" && node.operand.kind === "null" ? node.operand : node,
    }))
    return identityOf({ ...wider, columns, where: without(wider.where, implied) }) === identityOf(branch)
  }
  return ofQuery.length > 0 && ofQuery.length === ofView.length && ofQuery.every(isExtended)
}

/** Ignores the query's LIMIT. */
function remainderOf(query: Select, view: ViewQuery): Remainder | null {
  if (!hasRowsOf(query, view)) return null
  const translate = translator(view.columns)
  const conditions = addedConditions(query, view)
  const nodes = query.columns.map(({ node }) => translate(node))
  const sortBy = orderOf(query, view, translate)
  if (sortBy === null || !conditions.every((each) => each !== null) || nodes.includes(null)) return null
  return {
    selectors: query.columns.map(({ name }, at) => selectorOf(nodes[at] as Selectable, name)),
    where: conditions.flatMap(relationsOf),
    ...(sortBy.length > 0 && { sortBy }),
  }
}

function hasRowsOf(query: Select, { select }: ViewQuery): boolean {
  const bounds = qualifyOf(query).flatMap((node) => rankBoundOf(node) ?? [])
  const isTightened = (condition: Selectable): boolean => {
    const limit = rankBoundOf(condition)
    return limit !== null && bounds.some(({ rank, bound }) => bound <= limit.bound && isAmong(rank, [limit.rank]))
  }
  return (
    without(select.where, query.where).every((condition) => impliesNotNull(query, condition)) &&
    without(select.having, query.having).length === 0 &&
    without(qualifyOf(select), qualifyOf(query)).every(isTightened)
  )
}

/** Returns the query's own conditions over the view's columns, with a null for each that the view cannot apply. */
function addedConditions(query: Select, { select, columns, withEqualForms }: ViewQuery): (Selectable | null)[] {
  const windows = windowsOf(query)
  const ofWindows = columns.filter(({ node }) => windows.every(({ partitionBy }) => isAmong(node, partitionBy)))
  const ofGroups = isGrouped(query) ? ofWindows.filter(({ node }) => isAmong(node, query.groupBy)) : ofWindows
  // An aggregate without GROUP BY has a row even if WHERE is false.
  const isTotal = isGrouped(query) && query.groupBy.length === 0
  const where = without(query.where, select.where).map(isTotal ? (): null => null : translator(ofGroups))
  const having = without(query.having, select.having).map(translator(ofWindows))
  const ifWhole = (node: Selectable | null): Selectable | null =>
    node !== null && onlyCompares(node, withEqualForms) ? node : null
  return [
    ...(isGrouped(query) || windows.length > 0 ? where.map(ifWhole) : where),
    ...(windows.length > 0 ? having.map(ifWhole) : having),
    ...without(qualifyOf(query), qualifyOf(select)).map(translator(columns)),
  ]
}

/** Whether the condition uses these columns only in ways that treat equal values alike. A cast to text does not. */
function onlyCompares(condition: Selectable, names: ReadonlySet<string>): boolean {
  const isNamed = (node: Selectable): boolean => node.kind === "column" && names.has(node.name)
  const node = withoutParentheses(condition)
  return node.kind === "sql" && (isComparison(node.operator) || BY_VALUE.has(node.operator))
    ? node.operands.every((operand) => isNamed(withoutParentheses(operand)) || onlyCompares(operand, names))
    : !hasOwn(node, isNamed)
}

function orderOf(
  { ranking: { orderBy = [] } }: Select,
  view: ViewQuery,
  translate: Translate,
): ResultOrdering[] | null {
  // The view need not select the terms of its own order.
  if (view.isOrdered && identityOf(orderBy) === identityOf(view.select.ranking.orderBy)) return []
  const keys = orderBy
    .filter(({ expression }) => withoutParentheses(expression).kind !== "constant")
    .map((key) => {
      const expression = translate(key.expression)
      return expression && { ...key, expression, isQualified: true as const }
    })
  return keys.every((key) => key !== null) ? keys : null
}

function translator(columns: readonly Output[]): Translate {
  const names = new Map(columns.toReversed().map(({ name, node }) => [identityOf(node), name]))
  return (root) => {
    let isComplete = true as boolean
    const translated = replaceOwn(root, (node) => {
      const name = names.get(identityOf(node))
      // A constant operand takes its type from its use, so it stays even if the view selects it.
      if (name !== undefined && (node === root || needsInput(node) || !isCqlTerm(node))) return columnNode(name)
      if (!needsInput(node)) return null
      isComplete = false
      return node
    })
    return isComplete ? translated : null
  }
}

/** Whether the node would mean something else over the view's rows than over those of FROM. */
function needsInput(node: Selectable): boolean {
  if (node.kind === "function" && node.name.name === "token") return true
  return ["column", "subquery", "cellAttribute"].includes(node.kind) || isAggregateCall(node) || isWindowCall(node)
}
