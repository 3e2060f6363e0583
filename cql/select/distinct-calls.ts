// Calls of count(DISTINCT).
import { InvalidRequestError } from "../errors.ts"
import type { FunctionNode, Selectable } from "../language/ast-terms.ts"
import type { TermContext } from "../terms/term.ts"
import { expressionCql } from "../terms/expression-tree.ts"

export type DistinctCall = FunctionNode<Selectable> & { readonly isDistinct: true }

export function isDistinctCall(node: Selectable): node is DistinctCall {
  return node.kind === "function" && node.isDistinct === true
}

/** Throws InvalidRequestError unless the call has one argument and comes from a view's definition. */
export function checkDistinctCall(call: DistinctCall, { functions }: TermContext): void {
  const values = call.arguments.map(expressionCql).join(", ")
  if (call.arguments.length > 1)
    throw new InvalidRequestError(`count(DISTINCT) takes one argument: write count(DISTINCT (${values}))`)
  if (functions.isViewDefinition !== true && call.name.view !== "definition")
    throw new InvalidRequestError(
      `A query cannot compute ${expressionCql(call)}: create a materialized view that selects it, and read that`,
    )
}
