// Turns a correlated query into one that computes its rows for all outer rows at once, with key columns that tell which
// outer rows each belongs to.
//
// If only equalities refer to the outer query, their inner operands are the keys. Otherwise the query is joined with its
// *domain*, the distinct combinations of the outer columns that it uses, and those are the keys. See Neumann and Kemper,
// "Unnesting Arbitrary Queries".
import type { ComparisonOperator } from "../../language/ast-relations.ts"
import type { Selectable } from "../../language/ast-terms.ts"
import { MIRRORED, allOf, isComparison, sqlNode, withoutParentheses } from "../../language/conditions.ts"
import { isWindowCall } from "../../language/parse-windows.ts"
import { callNode } from "../../terms/expression-tree.ts"
import { nodesOf } from "../plan/operator.ts"
import type { Context } from "../query/context.ts"
import {
  type Query,
  type Reference,
  type Select,
  type Source,
  hasSubquery,
  isAggregateCall,
  isGrouped,
} from "../query/query.ts"
import { isIn, keyOf, mapResults, reference, referencesOf, replaceOuter, replaceOwn } from "../query/query.ts"
import { replaceReferences, selectFrom, selectOf, sourceOf } from "../query/query.ts"
import { integer } from "./set-operators.ts"
import { withSpanOf } from "../../language/source-spans.ts"

/** A column of the decorrelated query that must equal an expression of the outer one. */
export interface Key {
  readonly name: string
  readonly outer: Selectable
  readonly matchesNull: boolean
}

export interface Decorrelated {
  readonly query: Query
  readonly keys: readonly Key[]
}

/** A comparison of an expression over a query's own tables with one over those of the outer query. */
export interface Correlation {
  readonly inner: Selectable
  readonly operator: ComparisonOperator
  readonly outer: Selectable
  /** True for IS NOT DISTINCT FROM. */
  readonly matchesNull: boolean
}

/** Returns a query for the distinct values of outer columns, under the given names. */
export type Domain = (references: readonly Reference[], names: readonly string[]) => Select

/** With `omitsEmpty`, an aggregate without GROUP BY has no row for an outer row that matches nothing. */
export function decorrelated(query: Query, domain: Domain, context: Context, omitsEmpty = false): Decorrelated {
  const references = referencesOf(query)
  if (references.length === 0) return { query, keys: [] }
  const simple = "branches" in query ? null : byEqualities(query, domain, context, omitsEmpty)
  if (simple !== null) return simple
  const keys = references.map((outer) => ({ name: context.name(outer.field), outer, matchesNull: true }))
  const names = keys.map(({ name }) => name)
  const source = sourceOf(context.name("outer"), domain(references, names))
  const terms = names.map((name) => reference(source.alias, name))
  const termByKey = new Map(references.map((node, at) => [keyOf(node), terms[at]]))
  const joined = (written: Select): Select => {
    const select = isTotal(written) && !omitsEmpty ? withoutFrom(written) : written
    const inner = replaceOuter(select, (node) => termByKey.get(keyOf(node)) ?? null)
    // At the end of FROM, the domain is joined by any equalities that WHERE has with it.
    const isFirst = referencesOf(selectOf({ from: inner.from })).length > 0
    return keyed({ ...inner, from: isFirst ? [source, ...inner.from] : [...inner.from, source] }, names, terms, context)
  }
  return { query: "branches" in query ? { branches: query.branches.map(joined) } : joined(query), keys }
}

export function joinConditions(alias: string, keys: readonly Key[]): Selectable[] {
  return keys.map(({ name, outer, matchesNull }) =>
    sqlNode(matchesNull ? "isDistinct" : "=", [outer, reference(alias, name)], matchesNull),
  )
}

export function correlationOf(condition: Selectable, from: readonly Source[]): Correlation | null {
  const node = withoutParentheses(condition)
  if (node.kind !== "sql") return null
  const matchesNull = node.operator === "isDistinct" && node.isNegated === true
  const operator = matchesNull ? "=" : node.operator
  if (!isComparison(operator)) return null
  const [a, b] = node.operands.map(withoutParentheses) as [Selectable, Selectable]
  const isOver = (operand: Selectable, isInner: boolean): boolean => {
    const references = operand.kind === "tuple" ? [] : referencesOf(operand)
    return references.length > 0 && references.every((each) => isIn(each, from) === isInner)
  }
  if (isOver(a, true) && isOver(b, false) && !hasSubquery(b)) return { inner: a, operator, outer: b, matchesNull }
  if (!isOver(b, true) || !isOver(a, false) || hasSubquery(a)) return null
  return { inner: b, operator: MIRRORED[operator], outer: a, matchesNull }
}

/** Whether the SELECT aggregates all its rows into one. */
export function isTotal(select: Select): boolean {
  return select.groupBy.length === 0 && isGrouped(select)
}

/** Returns an equivalent SELECT without FROM, in which each aggregate is a subquery. REQUIRES: `isTotal`. */
export function withoutFrom(total: Select): Select {
  const { from, where } = total
  const asSubquery = (node: Selectable): Selectable | null =>
    isAggregateCall(node)
      ? { kind: "subquery", query: selectOf({ columns: [{ name: "value", node }], from, where }) }
      : null
  const { columns, having, ranking } = mapResults(total, (node) => replaceOwn(node, asSubquery))
  return selectOf({ columns, where: having, ranking })
}

/** Moves the conditions of inner joins that refer to the outer query into WHERE. */
export function withCorrelatedWhere(select: Select): Select {
  const isCorrelated = (node: Selectable): boolean => referencesOf(node).some((each) => !isIn(each, select.from))
  const moved = select.from.flatMap(({ isOuter, on }) => (isOuter ? [] : on.filter(isCorrelated)))
  const from = select.from.map((source) => ({ ...source, on: source.on.filter((node) => !moved.includes(node)) }))
  return { ...select, from, where: [...select.where, ...moved] }
}

function byEqualities(written: Select, domain: Domain, context: Context, omitsEmpty: boolean): Decorrelated | null {
  if (isTotal(written) && !omitsEmpty) return null
  const select = withCorrelatedWhere(written)
  const equalities: Correlation[] = []
  const others = select.where.filter((node) => {
    const found = correlationOf(node, select.from)
    return found?.operator !== "=" || equalities.push(found) === 0
  })
  // The other conditions, and the subqueries in them, can use the inner column in place of the outer one.
  const equal = new Map(
    equalities.flatMap(({ inner, outer }) => (inner.kind === "field" ? [[keyOf(outer), inner]] : [])),
  )
  const where = [
    ...others.map((node) => replaceReferences(node, (each) => equal.get(keyOf(each)) ?? null)),
    ...equalities.flatMap(({ inner, matchesNull }) => (matchesNull ? [] : sqlNode("isNull", [inner], true))),
  ]
  let { from } = select
  const [first, ...later] = from
  if (first !== undefined && !("table" in first.rows)) {
    if (referencesOf({ ...select, where, from: [{ ...first, rows: selectOf({}) }, ...later] }).length > 0) return null
    const { query, keys } = decorrelated(first.rows, domain, context)
    from = [{ ...first, rows: query }, ...later]
    for (const key of keys) equalities.push({ ...key, operator: "=", inner: reference(first.alias, key.name) })
  }
  const rest = { ...select, from, where }
  if (referencesOf(rest).length > 0) return null
  const keys = equalities.map(({ outer, matchesNull }) => ({ name: context.name("key"), outer, matchesNull }))
  const [names, terms] = [keys.map(({ name }) => name), equalities.map(({ inner }) => inner)]
  return { query: keyed(rest, names, terms, context), keys }
}

/** Selects the terms, and makes groups, windows and limits apply to each combination of their values. */
function keyed(select: Select, names: readonly string[], terms: readonly Selectable[], context: Context): Select {
  const partitioned = (root: Selectable): Selectable =>
    replaceOwn(root, (node) =>
      isWindowCall(node)
        ? withSpanOf(node, { ...node, over: { ...node.over, partitionBy: [...terms, ...node.over.partitionBy] } })
        : null,
    )
  const { columns, ranking } = mapResults(select, partitioned)
  const { limit, orderBy = [], distinctOn, qualify } = ranking
  const leading = terms.map((expression) => ({ expression, descending: false }))
  const rows = {
    ...select,
    columns: [...terms.map((node, at) => ({ name: names[at] as string, node })), ...columns],
    groupBy: isGrouped(select) ? [...terms, ...select.groupBy] : [],
    ranking: {
      ...(qualify && { qualify }),
      ...(distinctOn && { distinctOn: [...terms, ...distinctOn], orderBy: [...leading, ...orderBy] }),
    },
  }
  return limit === undefined ? rows : limited(rows, terms.length, { orderBy, limit }, context)
}

/** Applies ORDER BY and LIMIT to each combination of the first `keyCount` columns. */
export function limited(
  select: Select,
  keyCount: number,
  { orderBy, limit }: Required<Pick<Select["ranking"], "orderBy" | "limit">>,
  context: Context,
): Select {
  const terms = orderBy.map(({ expression }) => ({ name: context.name("order"), node: expression }))
  const rows = selectFrom(context.name("rows"), { ...select, columns: [...select.columns, ...terms] })
  const [columns, sorted] = [
    rows.columns.slice(0, select.columns.length),
    nodesOf(rows.columns.slice(select.columns.length)),
  ]
  const over = {
    partitionBy: nodesOf(columns.slice(0, keyCount)),
    orderBy: orderBy.map((key, at) => ({ ...key, expression: sorted[at] as Selectable })),
  }
  const rank = { ...callNode(limit.withTies ? "rank" : "row_number", []), over }
  const bounds = [sqlNode("<=", [rank, integer(limit.offset + limit.count)])]
  if (limit.offset > 0) bounds.push(sqlNode(">", [rank, integer(limit.offset)]))
  return { ...rows, columns, ranking: { qualify: allOf(bounds) } }
}
