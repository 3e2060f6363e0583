// Replaces the references in a resolved expression with the ids of the columns of its input.
import { quoteIdentifier } from "../../../data/types/type-name.ts"
import { InvalidRequestError } from "../../errors.ts"
import { isStateFunction } from "../../functions/partial-states.ts"
import type { Selectable } from "../../language/ast-terms.ts"
import { clockCall } from "../../language/clock-calls.ts"
import { isWindowCall } from "../../language/parse-windows.ts"
import { isNativeAggregate } from "../../select/run/select-having.ts"
import { columnNode, expressionCql, nodesIn, replaceNodes, inPlaceOf } from "../../terms/expression-tree.ts"
import { undefinedColumn } from "../../terms/find-table.ts"
import { Join, fullNameOf } from "../plan/join.ts"
import type { Operator, Replace } from "../plan/operator.ts"
import { Scan } from "../plan/scan.ts"
import { Unnest } from "../plan/unnest.ts"
import { needsWindow } from "../plan/window-functions.ts"
import { isReference, withoutTables } from "../query/query.ts"

export interface Bound {
  readonly plan: Operator
  /** The columns that a query returns without selecting them, because they are part of its key. */
  readonly unselected: ReadonlySet<string>
}

/**
 * The function throws InvalidRequestError for an open name that the input lacks. It returns the same node wherever an
 * earlier argument recurs, as that of an alias does. An ON sees only the tables up to `lastSide`.
 */
export function binderOver(input: Operator, lastSide = Infinity): Replace {
  const names = new Set(input.names)
  const bound = new Map<Selectable, Selectable>()
  const idOf = (name: string, node: Selectable): string => {
    if (input instanceof Join) return input.find(name, lastSide, node).fullName
    if (names.has(name)) return name
    if (input instanceof Scan || input instanceof Unnest) throw undefinedColumn(name, input.table, node)
    throw new InvalidRequestError(
      `Undefined column name ${quoteIdentifier(name)}: the subquery does not select it`,
      node,
    )
  }
  return (root) => {
    const result = replaceNodes(root, (node) => {
      if (bound.has(node)) return bound.get(node) as Selectable
      if (isReference(node))
        return columnNode(idOf(input instanceof Join ? fullNameOf(node.operand.name, node.field) : node.field, node))
      checkCall(node)
      return node.kind === "column" ? columnNode(idOf(node.name, node)) : inPlaceOf(node, clockCall(node))
    })
    bound.set(root, result)
    return result
  }
}

function checkCall(node: Selectable): void {
  if (isNativeAggregate(node) && nodesIn(node).some(isWindowCall))
    throw new InvalidRequestError(
      `An aggregate cannot contain a window function (got ${expressionCql(withoutTables(node))}): compute the latter in a subquery`,
      node,
    )
  // Only rewrite/aggregate-first.ts may call the aggregates of partial states.
  if (node.kind === "function" && isStateFunction(node.name))
    throw new InvalidRequestError(`Unknown function '${node.name.name}'`, node)
  if (needsWindow(node) && !isWindowCall(node))
    throw new InvalidRequestError(
      `${expressionCql(withoutTables(node))} needs a window: add OVER (PARTITION BY ... ORDER BY ...)`,
      node,
    )
}
