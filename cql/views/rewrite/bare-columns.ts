// A column outside an aggregate must have one value throughout its group. It does if it is a term of GROUP BY, is joined
// to one, or belongs to a table whose whole key is among those. That value is also its min().
import { InvalidRequestError } from "../../errors.ts"
import type { Selectable } from "../../language/ast-terms.ts"
import { isNativeAggregate } from "../../select/run/select-having.ts"
import { callNode, columnNode, columnsIn, replaceNodes } from "../../terms/expression-tree.ts"
import { coversKey, equalities, isAmong } from "../bind/join-keys.ts"
import { rowKeyOf } from "../stored/source.ts"
import { Aggregate } from "../plan/aggregate.ts"
import { Join, innerConditions } from "../plan/join.ts"
import { isNullableKey } from "../plan/nullable-keys.ts"
import { type Replace, nodesOf, replacedTerms } from "../plan/operator.ts"
import { type Source, sourceOf, whereOf } from "./merge.ts"

/**
 * Returns a function that wraps the bare columns of an expression in min(), except where `keep` replaces a node. It
 * throws InvalidRequestError.
 */
export function aggregating(
  aggregate: Aggregate,
  view: string,
  keep: (node: Selectable) => Selectable | null = () => null,
): Replace {
  const source = sourceOf(aggregate) as Source
  const terms = nodesOf(aggregate.keys)
  const pairs = source instanceof Join ? equalities(innerConditions(source, whereOf(aggregate)), source) : []
  const known = [...terms, ...pairs.filter((pair) => pair.some((node) => isAmong(node, terms))).flat()]
  const isDetermined = (column: string): boolean => {
    if (source instanceof Join) return coversKey(known, source.named(column).side, source)
    // The hidden position of a list's element is a key column that cannot be named.
    const { table } = source
    return (
      table.clustering.every(({ hidden }) => hidden === null) &&
      rowKeyOf(table).every((name) => isAmong(columnNode(name), known))
    )
  }
  return (expression) =>
    replaceNodes(expression, (node) => {
      const kept = isNativeAggregate(node) ? node : keep(node)
      if (kept !== null) return kept
      const isCell = node.kind === "column" || node.kind === "cellAttribute"
      if (isAmong(node, known) || (isCell && columnsIn(node).every(isDetermined))) return callNode("min", [node])
      if (node.kind !== "column") return null
      throw new InvalidRequestError(
        `${node.name} must be in the GROUP BY of materialized view '${view}', or within an aggregate function`,
      )
    })
}

/** Wrapped terms stay, because a stage stores them. Throws InvalidRequestError. */
export function withoutBareColumns(aggregate: Aggregate, view: string): Aggregate {
  const { inputs, outputs, groupBy, having } = aggregate
  const terms = nodesOf(aggregate.keys)
  const aggregated = aggregating(aggregate, view, (node) => (isNullableKey(node) && isAmong(node, terms) ? node : null))
  const values = outputs.map(({ name, node }) => ({ name, node: groupBy.includes(name) ? node : aggregated(node) }))
  return new Aggregate(inputs[0], values, groupBy, replacedTerms(having, aggregated))
}
