// Compiles the aggregate calls whose function depends on more than their arguments: DISTINCT, ORDER BY and WITHIN GROUP.
import { InvalidRequestError } from "../errors.ts"
import { distinctCount } from "../functions/distinct-count.ts"
import { listAggregate } from "../functions/list-aggregates.ts"
import { SORTED_VALUES, countingValues, percentileOf } from "../functions/percentiles.ts"
import { callsViewFunction } from "../functions/registry.ts"
import { modeOf, overDistinct } from "../functions/sorted-aggregates.ts"
import type { FunctionNode, Selectable } from "../language/ast-terms.ts"
import { sqlNode, withoutParentheses } from "../language/conditions.ts"
import { isListCall } from "../language/parse-aggregate-calls.ts"
import { expressionCql, nodesIn } from "../terms/expression-tree.ts"
import type { TermContext } from "../terms/term.ts"
import { functionSite } from "../terms/test-assignment.ts"
import { decodeAsNumber, numericName } from "../values/numbers.ts"
import type { AggregateCall, Expression } from "./select-expression.ts"
import { type SortedCall, isSortedCall, sortedArgument } from "./sorted-calls.ts"
import { withoutFilter } from "./sql-expressions.ts"
import { isTrue } from "./sql-logic.ts"
import { listedElements } from "../language/parse-arrays.ts"

type Call = FunctionNode<Selectable>

export interface CallCompiler {
  readonly context: TermContext
  compile(node: Selectable): Expression
  condition(node: Selectable): Expression
  /** Compiles a call of an aggregate from its name and arguments alone, without adding it to the selection. */
  plain(call: Call): AggregateCall
  /** Evaluates an expression without columns. */
  constant(node: Selectable): Pick<Expression, "type"> & { readonly value: Uint8Array | null }
}

export function needsCallCompiler(node: Call, context: TermContext): boolean {
  if (node.isDistinct === true || node.orderBy !== undefined) return true
  return isListCall(node) && callsViewFunction(node.name, node.arguments.length, functionSite(context, null))
}

/** Throws InvalidRequestError. */
export function compileCall(node: Call, compiler: CallCompiler): AggregateCall {
  if (!isSortedCall(node)) return listCall(node, compiler)
  const { name } = node.name
  const values = node.arguments.map(expressionCql).join(", ")
  if (name === "count" && node.arguments.length > 1)
    throw new InvalidRequestError(`count(DISTINCT) takes one argument: write count(DISTINCT (${values}))`)
  if (compiler.context.functions.isViewDefinition !== true && node.name.view !== "definition")
    throw new InvalidRequestError(
      `A query cannot compute ${expressionCql(node)}: create a materialized view that selects it, and read that`,
    )
  if (node.orderBy !== undefined) return orderedSetCall(node, compiler)
  const call = compiler.plain(node.filter === undefined ? node : withoutFilter(node, node.filter))
  const found = name === "count" ? distinctCount((call.arguments[0] as Expression).type) : overDistinct(call.function)
  return { ...call, node, function: found }
}

function orderedSetCall(node: SortedCall, compiler: CallCompiler): AggregateCall {
  const { name } = node.name
  const descending = node.orderBy?.[0]?.descending === true
  const sorted = sortedArgument(node)
  const value = compiler.compile(node.filter === undefined ? sorted : sqlNode("case", [node.filter, sorted]))
  if (name === SORTED_VALUES) return { node, function: countingValues(value.type), arguments: [value] }
  if (node.arguments.length !== (name === "mode" ? 0 : 1))
    throw new InvalidRequestError(`${name} takes ${name === "mode" ? "no" : "one"} argument before WITHIN GROUP`)
  if (name === "mode") return { node, function: modeOf(value.type, descending), arguments: [value] }
  const percentile = percentileOf(
    name,
    value.type,
    fractionsOf(name, node.arguments[0] as Selectable, compiler),
    descending,
  )
  const found = { ...countingValues(value.type), name, returnType: percentile.returnType }
  return { node, function: found, arguments: [value], percentile }
}

function fractionsOf(name: string, written: Selectable, compiler: CallCompiler): number | number[] {
  const fractionOf = (node: Selectable): number => {
    const isConstant = nodesIn(node).every(({ kind }) => kind !== "column" && kind !== "null")
    const { type, value } = isConstant ? compiler.constant(node) : { type: null, value: null }
    const number = type && numericName(type)
    if (number !== null && value !== null) return decodeAsNumber(number, value)
    throw new InvalidRequestError(
      `The fraction of ${name} must be a constant number, or a list of them (got ${expressionCql(written)})`,
    )
  }
  return listedElements(written)?.map(fractionOf) ?? fractionOf(withoutParentheses(written))
}

function listCall(node: Call, compiler: CallCompiler): AggregateCall {
  const { orderBy = [], filter, isDistinct = false } = node
  const textOf = (each: Selectable): string => expressionCql(withoutParentheses(each))
  if (isDistinct && !orderBy.every(({ expression }) => node.arguments.map(textOf).includes(textOf(expression))))
    throw new InvalidRequestError(`With DISTINCT, ${node.name.name} can only have its own arguments in ORDER BY`)
  const plain = compiler.plain({ ...node, name: { ...node.name, keyspace: "system" } })
  const keys = orderBy.map(({ expression, ...order }) => ({ ...order, ...compiler.compile(expression) }))
  const found = listAggregate(plain.function, keys, isDistinct, filter !== undefined, compiler.context)
  const values: Expression[] = [...plain.arguments, ...keys]
  if (filter === undefined) return { node, function: found, arguments: values }
  const condition = compiler.condition(filter)
  // The filter may guard against an error in the other expressions.
  const guarded = [...values, condition].map(({ type, name }, at): Expression => ({
    type,
    name,
    evaluate: (scope) => (isTrue(condition.evaluate(scope)) ? (values[at] ?? condition).evaluate(scope) : null),
  }))
  return { node, function: found, arguments: guarded }
}
