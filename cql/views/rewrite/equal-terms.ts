// Makes the values that SQL considers equal one key. A term with such values is wrapped (plan/nullable-keys.ts), which gives
// the two zeros one form. Inside the wrapper, any other type is replaced by its equal key (cql/functions/sql/equal-keys.ts).
import type { Aggregate } from "../plan/aggregate.ts"
import { type Block, filterOf, sourceOf, whereOf } from "./merge.ts"
import type { CqlType } from "../../../data/types/cql-type.ts"
import { EQUAL_KEY, equalKeyForm, hasEqualEncodingsAsKeys, isFloatingType } from "../../functions/sql/equal-keys.ts"
import { Filter } from "../plan/filter.ts"
import { Join } from "../plan/join.ts"
import type { Operator, Replace } from "../plan/operator.ts"
import type { Selectable } from "../../language/ast-terms.ts"
import { type SortedCall, isSortedCall, splitCall, withSortedArgument } from "../../expressions/sorted-calls.ts"
import { allOf, sqlNode, withoutParentheses } from "../../language/conditions.ts"
import { callNode, nodesIn, replaceNodes } from "../../terms/expression-tree.ts"
import { comparedKeys, isAmong, isSameExpression, joinKeys } from "../bind/join-keys.ts"
import { directParts } from "../../values/types.ts"
import { isWrapperType } from "../../functions/key-functions.ts"
import { nullableKey, wrappedIn } from "../plan/nullable-keys.ts"
import { sqlTypeName } from "../../values/json-type.ts"
import { sqlTypeOver } from "./sorted-terms.ts"
import { withSpanOf } from "../../language/source-spans.ts"

/** Whether the term has equal values that a key would tell apart. */
export function hasEqualValues(node: Selectable, input: Operator): boolean {
  const type = sqlTypeOver(node, input)
  return type !== null && equalKeyForm(type) !== null
}

/** Returns what the wrapper of a term must hold. */
export function equalTerm(node: Selectable, input: Operator): Selectable {
  const isDone = node.kind === "function" && node.name.name === EQUAL_KEY
  if (isDone || !hasEqualValues(node, input) || isFloatingType(sqlTypeOver(node, input) as CqlType)) return node
  return callNode(EQUAL_KEY, [withoutParentheses(node)])
}

export function hasDecimals(node: Selectable, input: Operator): boolean {
  return containsType(node, input, "decimal")
}

export function hasJsonb(node: Selectable, input: Operator): boolean {
  return containsType(node, input, "jsonb")
}

/** Returns the aggregate with equal keys as the arguments of DISTINCT and mode(), or the same object if it needs none. */
export function withEqualArguments(aggregate: Aggregate): Aggregate {
  const input = filterOf(aggregate)
  const isAffected = (node: Selectable): boolean => hasEqualValues(node, input)
  const keyOf = (node: Selectable): Selectable => {
    if (!isAffected(node)) return node
    return node.kind === "tuple" ? { ...node, elements: node.elements.map(keyOf) } : callNode(EQUAL_KEY, [node])
  }
  const replaced = (call: Selectable): Selectable | null => {
    if (call.kind !== "function" || (call.isDistinct !== true && call.name.name !== "mode")) return null
    if (isSortedCall(call)) return ofSortedCall(call, keyOf)
    // A list compares jsonb by value itself, and shows it as it was written.
    if (!call.arguments.some((node) => isAffected(node) && !hasJsonb(node, input))) return null
    const orderBy = call.orderBy?.map((key) => ({ ...key, expression: keyOf(key.expression) }))
    return withSpanOf(call, { ...call, arguments: call.arguments.map(keyOf), ...(orderBy && { orderBy }) })
  }
  if (aggregate.expressions.flatMap(nodesIn).every((node) => replaced(node) === null)) return aggregate
  return aggregate.over(aggregate.inputs, (expression) => replaceNodes(expression, replaced))
}

/** Returns the block with its join keys compared by value, or the same object if they are. */
export function withEqualJoinKeys(block: Block): Block {
  const join = sourceOf(block)
  if (!(join instanceof Join)) return block
  const wrapped = (node: Selectable): Selectable => nullableKey(equalTerm(wrappedIn(node) ?? node, join))
  const isAffected = (node: Selectable): boolean =>
    wrappedIn(node) === null
      ? hasEqualValues(node, join) || isComparedByBytes(node, join)
      : !isSameExpression(wrapped(node), node)
  const affected = joinKeys(whereOf(block), join)
    .keys.filter(({ expressions }) => expressions.some(isAffected))
    .flatMap(({ equalities }) => equalities.map(({ conjunct }) => conjunct))
  if (affected.length === 0) return block
  const rewritten = (conjuncts: readonly Selectable[], isOuter: boolean): Selectable[] =>
    conjuncts.flatMap((conjunct) => {
      if (!affected.includes(conjunct)) return conjunct
      const operands = comparedKeys(conjunct, join)
      // Two wrapped nulls would be equal.
      const present = operands.slice(isOuter ? 1 : 0).filter((node) => wrappedIn(node) === null)
      return [sqlNode("=", operands.map(wrapped)), ...present.map((node) => sqlNode("isNull", [node], true))]
    })
  const sides = join.sides.map((side) => ({ ...side, on: rewritten(side.on, side.isOuter) }))
  return block.over([Filter.of(new Join(join.inputs, sides), rewritten(whereOf(block), false))], (node) => node)
}

/** Whether the term is a join key that `withEqualJoinKeys` wraps, because another side holds it in its partition key. */
export function isWrappedJoinKey(node: Selectable, block: Block): boolean {
  const join = sourceOf(block) as Join
  return joinKeys(whereOf(block), join).keys.some(
    ({ expressions }) => isAmong(node, expressions) && expressions.some((each) => isComparedByBytes(each, join)),
  )
}

function ofSortedCall(call: SortedCall, keyOf: Replace): Selectable | null {
  if ((call.orderBy ?? call.arguments).length !== 1) return null
  const { value, conditions } = splitCall(call)
  const key = keyOf(value)
  const filter = conditions.length === 0 ? {} : { filter: allOf(conditions) }
  return key === value ? null : withSortedArgument(withSpanOf(call, { ...call, ...filter }), key)
}

/** A table's own partition key is compared by bytes. */
function isComparedByBytes(node: Selectable, join: Join): boolean {
  const column = node.kind === "column" ? join.named(node.name).column : null
  return column !== null && hasEqualEncodingsAsKeys(column)
}

/** A wrapper does not count, because it has been made a key already. */
function containsType(node: Selectable, input: Operator, name: string): boolean {
  const contains = (type: CqlType | null): boolean =>
    type !== null && !isWrapperType(type) && (sqlTypeName(type) === name || directParts(type).some(contains))
  return contains(sqlTypeOver(node, input))
}
