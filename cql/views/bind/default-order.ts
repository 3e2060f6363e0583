// ORDER BY without LIMIT does not change which rows a view has, nor how they are stored. In the outermost SELECT it is
// the order of the reads that have none of their own.
import type { ViewDescriptor } from "../../../data/schema.ts"
import { InvalidRequestError } from "../../errors.ts"
import type { Selector } from "../../language/ast-dml.ts"
import type { ViewQuery } from "../../language/ast-schema.ts"
import type { Selectable } from "../../language/ast-terms.ts"
import { expressionCql } from "../../terms/expression-tree.ts"
import { isSameExpression } from "./join-keys.ts"
import type { Binder } from "./query.ts"
import type { Bound } from "./scope.ts"
import { sqlNameOf } from "./sql-names.ts"

/** Binds a view's outermost query. Terms that it does not select become unselected columns. Throws InvalidRequestError. */
export function bindWithOrder(query: ViewQuery, binder: Binder): Bound & Pick<ViewDescriptor, "order"> {
  const { orderBy, ...rest } = query
  if (orderBy === undefined || (query.limit ?? query.distinctOn) !== undefined) return binder.bind(query)
  const written = query.selectors ?? []
  const added: Selector[] = []
  const finders = orderBy.map(({ expression }): ((selected: readonly string[]) => string | undefined) => {
    if (expression.kind === "constant") return (selected) => atPosition(Number(expression.text) - 1, selected, query)
    const at = indexOfTerm(expression, written)
    if (at >= 0) return (selected) => written[at]?.alias ?? selected.at(at - written.length)
    if (query.isDistinct === true)
      throw new InvalidRequestError("for SELECT DISTINCT, ORDER BY expressions must appear in select list")
    const alias = `order$${added.length}`
    added.push({ selectable: expression, alias, text: expressionCql(expression) })
    return () => alias
  })
  const list = { selectors: [...written, ...added], ...(query.selectors === null && { hasStar: true as const }) }
  const bound = binder.bind(added.length === 0 ? rest : { ...rest, ...list })
  const unselected = new Set([...bound.unselected, ...added.map(({ alias }) => alias as string)])
  const selected = bound.plan.names.filter((name) => !unselected.has(name))
  if (selected.length < written.length)
    throw new InvalidRequestError("A materialized view with ORDER BY cannot select a column twice under one name")
  const order = orderBy.map(({ expression, ...direction }, at) => {
    const column = finders[at]?.(selected)
    if (column !== undefined) return { column, ...direction }
    throw new InvalidRequestError(`ORDER BY position ${expressionCql(expression)} is not in the select list`)
  })
  return { plan: bound.plan, unselected, order }
}

/** A name means a column of the result before it means one of FROM. */
function indexOfTerm(term: Selectable, selectors: readonly Selector[]): number {
  const named = selectors.findIndex(
    ({ selectable, alias }) => term.kind === "column" && term.name === (alias ?? sqlNameOf(selectable)),
  )
  return named >= 0 ? named : selectors.findIndex(({ selectable }) => isSameExpression(selectable, term))
}

/** The binder puts the columns of a star first, wherever it was written. */
function atPosition(
  at: number,
  selected: readonly string[],
  { selectors, starIndex = 0 }: ViewQuery,
): string | undefined {
  const starred = selected.slice(0, selected.length - (selectors?.length ?? 0))
  const others = selected.slice(starred.length)
  return [...others.slice(0, starIndex), ...starred, ...others.slice(starIndex)][at]
}
