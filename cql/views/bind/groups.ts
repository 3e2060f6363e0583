// Binds GROUP BY and HAVING. A whole term of GROUP BY, and a name outside the aggregates of HAVING, means an alias
// before it means a column, except under SQL's semantics. A term that is not selected is added to the result, because it is part of the key.
import { InvalidRequestError } from "../../errors.ts"
import type { GroupCondition } from "../../language/ast-dml.ts"
import type { ViewQuery } from "../../language/ast-schema.ts"
import type { Selectable } from "../../language/ast-terms.ts"
import { withoutParentheses } from "../../language/conditions.ts"
import { hasAggregate } from "../../select/run/select-having.ts"
import { columnNode, expressionCql, parseExpression } from "../../terms/expression-tree.ts"
import { Aggregate } from "../plan/aggregate.ts"
import { Join } from "../plan/join.ts"
import { type Operator, type Output, type Term, nodesOf } from "../plan/operator.ts"
import { Selection } from "../plan/selection.ts"
import { usesWindow } from "../plan/window.ts"
import type { Scope } from "./scope.ts"
import type { SelectList } from "./select-list.ts"

/** Binds the terms, and returns a function that completes the operator. Both throw InvalidRequestError. */
export function bindGroups(query: ViewQuery, list: SelectList, keepsNulls: boolean): (input: Operator) => Aggregate {
  const { scope } = list
  const textOf = (node: Selectable): string => expressionCql(withoutParentheses(node))
  const names = new Map(
    list
      .ready()
      .toReversed()
      .map(({ name, node }) => [textOf(node), name]),
  )
  const added = new Selection(scope.from.plan, [], list.names)
  const nameOf = (term: Selectable): string => {
    const isColumn = query.isDistinct !== true && term.kind === "column" && scope.prefersColumn(term.name)
    const selected = isColumn
      ? null
      : term.kind === "column"
        ? list.named(term.name)
        : list.atPosition(term, "GROUP BY")
    if (selected && (term.kind !== "column" || !hasAggregate(selected.node))) return selected.name
    const node = scope.bind(withoutParentheses(term).kind === "column" ? withoutParentheses(term) : term)
    const name = names.get(textOf(node)) ?? added.add(node)
    if (!scope.aliases.has(name)) scope.aliases.set(name, node)
    names.set(textOf(node), name)
    return name
  }
  const groupBy = [...new Set(termsOf(query).map(nameOf))]
  return (input) => {
    const isKept = ({ name, node }: Output): boolean => !usesWindow(node) || groupBy.includes(name)
    const having = (query.having ?? []).map((each) => bindHaving(each, scope))
    if (groupBy.length === 0 && !nodesOf([...list.outputs(), ...having]).some(hasAggregate))
      throw new InvalidRequestError("HAVING needs GROUP BY or an aggregate: write the condition in WHERE")
    return new Aggregate(input, [...list.outputs().filter(isKept), ...added.outputs], groupBy, having, keepsNulls)
  }
}

/** SELECT DISTINCT groups by everything that it selects. REQUIRES: it has no other groups, and no `*`. */
function termsOf({ isDistinct, selectors, groupBy }: ViewQuery): readonly Selectable[] {
  if (isDistinct !== true) return groupBy
  return (selectors ?? []).map(({ selectable, alias }) => (alias === null ? selectable : columnNode(alias)))
}

function bindHaving({ text }: GroupCondition, scope: Scope): Term {
  const written = parseExpression(text)
  const [node, plain] = [scope.bind(written, true), scope.unqualified(written)]
  if (usesWindow(node))
    throw new InvalidRequestError("HAVING applies before rows are ranked: write the condition on the rank in QUALIFY")
  if (expressionCql(plain) === expressionCql(written)) return { node, spelling: text }
  // Without its qualifier, a name may mean an alias.
  const isSame = !(scope.from.plan instanceof Join) && expressionCql(scope.bind(plain, true)) === expressionCql(node)
  return isSame ? { node, spelling: expressionCql(plain) } : { node }
}
