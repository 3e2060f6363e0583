// Sorted calls: the aggregate calls that need the rows of each group sorted by their argument. They are percentiles,
// mode(), and DISTINCT in anything but array_agg and string_agg. A hidden part of the view has the rows in that order.
import type { FunctionNode, Selectable } from "../language/ast-terms.ts"
import { withoutParentheses } from "../language/conditions.ts"
import { isListCall } from "../language/parse-aggregate-calls.ts"
import { withSpanOf } from "../language/source-spans.ts"

export type SortedCall = FunctionNode<Selectable> & ({ readonly isDistinct: true } | { readonly orderBy: object })

export function isSortedCall(node: Selectable): node is SortedCall {
  if (node.kind !== "function" || isListCall(node)) return false
  return node.isDistinct === true || node.orderBy !== undefined
}

export function sortedArgument(call: SortedCall): Selectable {
  return call.orderBy?.[0]?.expression ?? (call.arguments[0] as Selectable)
}

export function withSortedArgument(call: SortedCall, expression: Selectable): SortedCall {
  const [key] = call.orderBy ?? []
  return withSpanOf(
    call,
    key === undefined ? { ...call, arguments: [expression] } : { ...call, orderBy: [{ ...key, expression }] },
  )
}

/** `CASE WHEN c THEN x END` counts as x with the filter c. Unlike a key, a filter may test for nulls. */
export function splitCall(call: SortedCall): { value: Selectable; conditions: Selectable[] } {
  const value = withoutParentheses(sortedArgument(call))
  const conditions = call.filter === undefined ? [] : [call.filter]
  if (value.kind !== "sql" || value.operator !== "case") return { value, conditions }
  const [condition, result, ...rest] = value.operands as [Selectable, Selectable, ...Selectable[]]
  if (rest.some(({ kind }) => kind !== "null")) return { value, conditions }
  return { value: result, conditions: [...conditions, condition] }
}
