// The argument of a sorted call (cql/expressions/sorted-calls.ts) is part of a hidden view's key. If that view cannot compute
// it when a row is written (stored-keys.ts), a stage stores it first.
import { isMultiCell } from "../../../data/types/cql-type.ts"
import { InvalidRequestError } from "../../errors.ts"
import type { Selectable } from "../../language/ast-terms.ts"
import { TRUE_NODE, allOf, sqlNode } from "../../language/conditions.ts"
import { checkedType } from "../../expressions/computation.ts"
import { canFail } from "../../expressions/fallible-expressions.ts"
import { isSortedCall, splitCall, withSortedArgument } from "../../expressions/sorted-calls.ts"
import { asOperand, columnNode, columnsIn, nodesIn, replaceNodes } from "../../terms/expression-tree.ts"
import { isAmong } from "../bind/join-keys.ts"
import type { Aggregate } from "../plan/aggregate.ts"
import { Join } from "../plan/join.ts"
import { isStrictByDefinition, propagatesNull } from "../plan/null-inputs.ts"
import { canBeNull } from "../plan/nullable-keys.ts"
import { nodesOf } from "../plan/operator.ts"
import { type Source, filterOf, sourceOf, whereOf } from "../rewrite/merge.ts"
import { type KeyScope, isComputable } from "./stored-keys.ts"
import { withSpanOf } from "../../language/source-spans.ts"

export function argumentsToStore(aggregate: Aggregate, scope: KeyScope): Selectable[] {
  const [source, filter, keys] = [sourceOf(aggregate) as Source, filterOf(aggregate), nodesOf(aggregate.keys)]
  const needsStage = (value: Selectable): boolean => {
    if (isMultiCell(checkedType(value, source.table, []))) return true
    // A key that is a tuple needs all its fields, but in SQL a row with a null is a value.
    if (value.kind === "tuple") return value.elements.some((each) => canBeNull(each, filter))
    if (value.kind === "column" && source.table.view === null) return false
    if (source instanceof Join) {
      const isReplaced = (name: string): boolean =>
        !propagatesNull(value, name) && canBeNull(columnNode(name), filter) && !isAmong(columnNode(name), keys)
      return !isStrictByDefinition(value, "sql") && columnsIn(value).some(isReplaced)
    }
    const canKey = (terms: readonly Selectable[]): boolean => isComputable(terms, source, whereOf(aggregate), scope)
    return !canKey(canKey(keys) ? [...keys, value] : [value])
  }
  const calls = aggregate.expressions.flatMap(nodesIn).filter(isSortedCall)
  try {
    return calls
      .flatMap((call) => ((call.orderBy ?? call.arguments).length === 1 ? splitCall(call).value : []))
      .filter(needsStage)
  } catch (error) {
    // A mistake in a call is reported when it is emitted.
    if (error instanceof InvalidRequestError) return []
    throw error
  }
}

/**
 * A key is computed for every row, but an argument must not fail in a row that its FILTER excludes. Returns the aggregate
 * with such filters inside their arguments, or the same object if it has none.
 */
export function withGuardedArguments(aggregate: Aggregate): Aggregate {
  const { table } = sourceOf(aggregate) as Source
  const guarded = (node: Selectable): Selectable | null => {
    if (!isSortedCall(node) || (node.orderBy ?? node.arguments).length !== 1) return null
    const { value, conditions } = splitCall(node)
    if (conditions.length === 0 || !canFail(value, table)) return null
    const { filter: _, ...call } = node
    // `splitCall` would turn the other form of CASE into a filter again.
    return withSortedArgument(
      withSpanOf(node, call),
      sqlNode("caseOf", [asOperand(allOf(conditions)), TRUE_NODE, value]),
    )
  }
  if (aggregate.expressions.flatMap(nodesIn).every((node) => guarded(node) === null)) return aggregate
  return aggregate.over(aggregate.inputs, (expression) => replaceNodes(expression, guarded))
}
