// Finds the terms that a key has to hold as sort keys (cql/functions/sql/sort-keys.ts).
import type { CqlType } from "../../../data/types/cql-type.ts"
import { typeIn } from "../../expressions/computation.ts"
import { isEvaluationFailure } from "../../expressions/failing-expressions.ts"
import { SORT_KEY, sortKeyForm } from "../../functions/sql/sort-keys.ts"
import type { Selectable, SqlNode } from "../../language/ast-terms.ts"
import { withoutParentheses } from "../../language/conditions.ts"
import { isRankingCall, isWindowCall } from "../../language/parse-windows.ts"
import {
  asOperand,
  callNode,
  columnNode,
  columnsIn,
  nodesIn,
  replaceColumns,
  replaceNodes,
} from "../../terms/expression-tree.ts"
import { referencesDuration } from "../../values/types.ts"
import { type Block, filterOf, isBlock, sourceOf, whereOf } from "./merge.ts"
import { Filter } from "../plan/filter.ts"
import { Join } from "../plan/join.ts"
import type { Operator, Replace } from "../plan/operator.ts"
import type { Scan } from "../plan/scan.ts"

const RETURNS_ARGUMENT = /^(?:lag|lead|(?:first|last|nth)_value)$/

/** Returns an expression that a key sorts as PostgreSQL sorts the term. */
export function sortedTerm(node: Selectable, input: Operator): Selectable {
  const type = sqlTypeOver(node, input)
  return type === null || sortKeyForm(type) === null ? node : callNode(SORT_KEY, [withoutParentheses(node)])
}

/** Whether a key cannot even compare the term for equality. */
export function hasIntervals(node: Selectable, input: Operator): boolean {
  const type = sqlTypeOver(node, input)
  return type !== null && referencesDuration(type)
}

/** Returns the block with the equalities of intervals in its join as those of their lengths, or itself if it has none. */
export function withJoinedLengths(block: Block): Block {
  const join = sourceOf(block)
  if (!(join instanceof Join)) return block
  const isJoined = (node: Selectable): node is SqlNode =>
    node.kind === "sql" &&
    node.operator === "=" &&
    node.operands.every(
      (each) => columnsIn(each).length > 0 && hasIntervals(each, join) && sortedTerm(each, join) !== each,
    )
  if (![...join.expressions, ...whereOf(block)].flatMap(nodesIn).some(isJoined)) return block
  const replace: Replace = (expression) =>
    replaceNodes(expression, (node) =>
      isJoined(node) ? { ...node, operands: node.operands.map((each) => sortedTerm(each, join)) } : null,
    )
  return block.over([filterOf(block).over([join.over(join.inputs, replace)], replace)], (node) => node)
}

/** Returns null for a mistake, which is reported when the term is emitted. */
export function sqlTypeOver(node: Selectable, input: Operator): CqlType | null {
  if (input instanceof Filter) return sqlTypeOver(node, input.inputs[0])
  if (isBlock(input)) {
    const nodes = new Map(input.outputs.map((output) => [output.name, output.node]))
    const inner = replaceColumns(node, (name) => asOperand(nodes.get(name) ?? columnNode(name)))
    return sqlTypeOver(withoutWindows(inner), input.inputs[0])
  }
  const { table } = input as Scan | Join
  try {
    return typeIn(node, table)
  } catch (error) {
    if (isEvaluationFailure(error)) return null
    throw error
  }
}

/** Replaces each window function with an expression of its type. */
function withoutWindows(expression: Selectable): Selectable {
  return replaceNodes(expression, (node) => {
    if (isRankingCall(node)) return { kind: "countRows" }
    if (!isWindowCall(node)) return null
    const { over: _, ...call } = node
    return call.kind === "function" && RETURNS_ARGUMENT.test(call.name.name) ? (call.arguments[0] ?? call) : call
  })
}
