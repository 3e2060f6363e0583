// Expands ROLLUP, CUBE and GROUPING SETS into a list of sets of terms.
import { InvalidRequestError } from "../../errors.ts"
import type { Selectable } from "../../language/ast-terms.ts"
import { GROUPING_SETS, type SelectQuery } from "../../language/ast-view-query.ts"
import { withoutParentheses } from "../../language/conditions.ts"
import { selectorsOf } from "../../language/query-tree.ts"
import { atPosition } from "../../language/source-spans.ts"
import { hasOwn, isCallOf, keyOf } from "../query/query.ts"

type Terms = readonly Selectable[]

/** Each row is stored once for each set. */
const MAX_SETS = 64

export function hasGroupingSets(query: SelectQuery): boolean {
  const isSets = (node: Selectable): boolean =>
    isCallOf(node, "rollup", "cube", GROUPING_SETS) || (node.kind === "tuple" && node.elements.length === 0)
  const asksForSet = selectorsOf(query).some(({ selectable }) =>
    hasOwn(selectable, (node) => isCallOf(node, "grouping")),
  )
  return asksForSet || query.groupBy.some(isSets)
}

/** `resolve` gets each term. Throws InvalidRequestError. */
export function groupingSetsOf(query: SelectQuery, resolve: (term: Selectable) => Selectable): Terms[] {
  const termsOf = (node: Selectable): Terms =>
    node.kind === "tuple" ? node.elements.flatMap(termsOf) : [withoutParentheses(resolve(node))]
  const setsOf = (node: Selectable): Terms[] => {
    if (!isCallOf(node, "rollup", "cube", GROUPING_SETS)) return [termsOf(node)]
    if (node.name.name === GROUPING_SETS) return bounded(node.arguments.flatMap(setsOf), node)
    const units = bounded(node.arguments, node).map(termsOf)
    if (node.name.name === "rollup") return [...units.map((_, at) => units.slice(0, units.length - at).flat()), []]
    return units.reduce<Terms[]>((sets, unit) => product(sets, [unit, []], node), [[]])
  }
  const sets = query.groupBy.reduce<Terms[]>((all, node) => product(all, setsOf(node), node), [[]])
  if (query.hasDistinctSets !== true) return sets
  return [...new Map(sets.map((set) => [[...new Set(set.map(keyOf))].toSorted().join(), set])).values()]
}

function product(left: readonly Terms[], right: readonly Terms[], written: Selectable): Terms[] {
  return bounded(
    left.flatMap((first) => right.map((second) => [...first, ...second])),
    written,
  )
}

function bounded<Sets extends readonly unknown[]>(sets: Sets, written: Selectable): Sets {
  if (sets.length <= MAX_SETS) return sets
  throw new InvalidRequestError(
    `A materialized view cannot have more than ${MAX_SETS} grouping sets, which ROLLUP, CUBE or GROUPING SETS exceeds${atPosition(written)}: list the sets that are needed`,
  )
}
