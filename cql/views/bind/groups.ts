// Builds the Aggregate of a SELECT. A term that is not selected is added to the result, because it is part of the key.
import { InvalidRequestError } from "../../errors.ts"
import type { Selectable } from "../../language/ast-terms.ts"
import { withoutParentheses } from "../../language/conditions.ts"
import { hasAggregate } from "../../select/run/select-having.ts"
import { expressionCql } from "../../terms/expression-tree.ts"
import { Aggregate } from "../plan/aggregate.ts"
import type { Filter } from "../plan/filter.ts"
import { type Output, type Term, nodesOf } from "../plan/operator.ts"
import { Selection } from "../plan/selection.ts"
import { usesWindow } from "../plan/window.ts"

/** Throws InvalidRequestError. */
export function bindGroups(
  input: Filter,
  outputs: readonly Output[],
  terms: readonly Selectable[],
  having: readonly Term[],
): Aggregate {
  if (nodesOf(having).some(usesWindow))
    throw new InvalidRequestError("HAVING applies before rows are ranked: write the condition on the rank in QUALIFY")
  if (terms.length === 0 && !nodesOf([...outputs, ...having]).some(hasAggregate))
    throw new InvalidRequestError("HAVING needs GROUP BY or an aggregate: write the condition in WHERE")
  const textOf = (node: Selectable): string => expressionCql(withoutParentheses(node))
  const names = new Map(outputs.toReversed().map(({ name, node }) => [textOf(node), name]))
  const added = new Selection(
    input.inputs[0],
    [],
    outputs.map(({ name }) => name),
  )
  const nameOf = (term: Selectable): string => {
    // Of several equal columns, the key has the one that GROUP BY named.
    const named = outputs.find(({ node }) => node === term)
    if (named !== undefined) return named.name
    const name =
      names.get(textOf(term)) ?? added.add(withoutParentheses(term).kind === "column" ? withoutParentheses(term) : term)
    names.set(textOf(term), name)
    return name
  }
  const groupBy = [...new Set(terms.map(nameOf))]
  const kept = outputs.filter(({ name, node }) => !usesWindow(node) || groupBy.includes(name))
  return new Aggregate(input, [...kept, ...added.outputs], groupBy, having, true)
}
