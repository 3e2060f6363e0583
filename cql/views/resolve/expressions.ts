// Resolves the names in one expression. A name is a column of the innermost query that has one, or else an alias of the
// select list, or else a keyword such as current_date.
import { quoteIdentifier } from "../../../data/types/type-name.ts"
import { InvalidRequestError } from "../../errors.ts"
import { checkExpressionLength } from "../../expressions/computation.ts"
import type { Selectable, SubqueryNode } from "../../language/ast-terms.ts"
import type { ViewQuery } from "../../language/ast-view-query.ts"
import { clockKeyword } from "../../language/clock-calls.ts"
import { atPosition, withSpanOf } from "../../language/source-spans.ts"
import { checkTreeDepth } from "../../language/tree-depth.ts"
import { arrayOfRows } from "../lower/inherited-order.ts"
import { fullNameOf } from "../plan/join.ts"
import {
  hasOwn,
  hasSubquery,
  isAggregateCall,
  reference,
  referencesOf,
  replaceOwn,
  withoutTables,
} from "../query/query.ts"
import type { Resolver } from "./resolver.ts"
import { type Level, type Scope, columnIn, findColumn, qualifierOf, scalarIn } from "./scope.ts"
import { withWholeRows } from "./whole-rows.ts"
import { arrayOfOne } from "../../language/parse-arrays.ts"
import { withArrayConcatenations } from "./arrays.ts"
import { nodesIn, inPlaceOf } from "../../terms/expression-tree.ts"

type FindAlias = (name: string) => Selectable | undefined

/** An alias is replaced with the very node that it names. Throws InvalidRequestError. */
export function resolveExpression(
  written: Selectable,
  scope: Scope,
  resolver: Resolver,
  findAlias: FindAlias = () => undefined,
): Selectable {
  const { context, catalog } = resolver
  let length = 0
  const aliased = (name: string): Selectable | undefined => {
    const node = findAlias(name)
    if (node === undefined) return undefined
    // Each alias can multiply the size of an expression.
    if (hasSubquery(node)) context.measure(node)
    const plain = withoutTables(node)
    if (plain.kind !== "column") checkExpressionLength((length += catalog.expansions.add(plain)))
    return node
  }
  const resolved = (root: Selectable): Selectable =>
    replaceOwn(root, (node) => {
      if (node.kind === "subquery") return subqueryOf(node, scope, resolver, resolved)
      const array = arrayOfOne(node)
      if (array !== node && (columnIn(scope, "array") ?? findAlias("array")) === undefined) return resolved(array)
      if (node.kind === "field") return qualified(node, scope, resolver, findAlias)
      if (node.kind !== "column") return withWholeRows(node, scope, resolver, findAlias, resolved)
      const column = columnIn(scope, node.name)
      return (
        (column && { ...column.node }) ??
        aliased(node.name) ??
        scalarIn(scope, node.name) ??
        inPlaceOf(node, clockKeyword(node.name)) ??
        open(node, scope, resolver)
      )
    })
  const node = resolved(written)
  if (length > 0) checkTreeDepth(node)
  if (scope.length > 1 && hasOwn(node, (each) => isOuterAggregate(each, scope[0] as Level)))
    throw new InvalidRequestError(
      `Materialized views cannot have an aggregate of only the outer query's columns in a subquery${atPosition(nodesIn(written).find(isAggregateCall) ?? written)}: group the outer query in FROM or WITH, and use the aggregate's alias`,
    )
  return withArrayConcatenations(node, context.arrays)
}

/** Returns null for the field of a value. */
function qualified(
  node: Extract<Selectable, { kind: "field" }>,
  scope: Scope,
  { context }: Resolver,
  findAlias: FindAlias,
): Selectable | null {
  if (node.operand.kind !== "column") return null
  const { name } = node.operand
  const range = qualifierOf(node, scope)
  const column = range && findColumn(range.columns, node.field)
  if (column !== undefined) return { ...column.node }
  if (range?.isScalar === true && node.field === "*") return scalarIn(scope, name) as Selectable
  if (range !== undefined && node.field === "*")
    throw new InvalidRequestError(
      `Materialized views cannot have a whole row${atPosition(node)}, except in count(), IS NULL and the functions that build JSON: list its columns`,
    )
  if (range !== undefined && context.isDirect) {
    context.hasOpenNames = true
    return withSpanOf(node.operand, reference(range.alias, node.field))
  }
  const mayBeOpen = context.isDirect && scope[0]?.aliases.length === 1
  if (range === undefined && (mayBeOpen || (columnIn(scope, name) ?? findAlias(name)) !== undefined)) return null
  throw new InvalidRequestError(`Undefined column name ${fullNameOf(name, node.field)}`, node.operand)
}

/** The name may be a key column that a subquery does not select. Only the binder knows those, once it has stored them. */
function open(node: Extract<Selectable, { kind: "column" }>, scope: Scope, { context }: Resolver): Selectable {
  if (!context.isDirect) throw new InvalidRequestError(`Undefined column name ${quoteIdentifier(node.name)}`, node)
  context.hasOpenNames = true
  const [only, other] = scope.flatMap(({ aliases }) => aliases)
  return only !== undefined && other === undefined ? withSpanOf(node, reference(only, node.name)) : node
}

function subqueryOf(
  { query, test, isArray }: SubqueryNode,
  scope: Scope,
  resolver: Resolver,
  resolve: (operand: Selectable) => Selectable,
): Selectable {
  const { rows } = resolver.resolve(query as ViewQuery, scope, { isPositional: test !== "exists" })
  if (isArray === true) return arrayOfRows(rows, resolver.context)
  return {
    kind: "subquery",
    query: rows,
    ...(test && { test: test === "exists" ? test : { ...test, operand: resolve(test.operand) } }),
  }
}

/** SQL computes such an aggregate in the outer query. */
function isOuterAggregate(node: Selectable, { aliases }: Level): boolean {
  const references = isAggregateCall(node) ? referencesOf(node) : []
  return references.length > 0 && !references.some(({ operand }) => aliases.includes(operand.name))
}
