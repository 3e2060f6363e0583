// The warnings of view-warnings.ts for a join that is split into stages, in terms of the query that the user wrote.
import type { Schema } from "../../data/schema.ts"
import type { Selectable } from "../language/ast-terms.ts"
import { isRankingCall } from "../language/parse-windows.ts"
import { columnsIn, nodesIn } from "../terms/expression-tree.ts"
import { propagatesNull, rejectsNull } from "./plan/null-inputs.ts"
import { type RankingClauses, type ResolvedJoin, equalities, innerConditions } from "./resolved-join.ts"
import { earlyDateWarnings, nullWarning, overflowWarnings } from "./emit/warnings.ts"
import { qualifiedCql } from "./join-scope.ts"

export function splitJoinWarnings(join: ResolvedJoin, view: string, schema: Schema): string[] {
  const { scope, columns } = join
  const conditions = innerConditions(join)
  const mayBeNull = (name: string): boolean => {
    const { side, column } = scope.named(name)
    return (column.position < 0 || scope.isOuter(side)) && !conditions.some((node) => rejectsNull(node, name))
  }
  const ofNulls = (terms: readonly Selectable[], detail: string): string[] =>
    terms
      .flatMap((term) => columnsIn(term).filter((name) => propagatesNull(term, name) && mayBeNull(name)))
      .map((name) => nullWarning(view, name, detail))
  const outer = scope.on.flatMap((conjuncts, side) => (scope.isOuter(side) ? equalities(conjuncts, scope) : []))
  const grouped = join.groupBy.map((name) => columns.get(name) as Selectable)
  const ranked = rankingTerms([...columns.values()], join.ranking)
  const rows = { ...scope.both, name: view }
  return [
    ...new Set([
      ...ofNulls(
        outer.map(([left]) => left),
        ", although it is a LEFT JOIN",
      ),
      ...ofNulls(grouped, ": null forms no group"),
      ...ofNulls(ranked, ": they have no rank"),
      ...earlyDateWarnings([...grouped, ...ranked], rows, schema, qualifiedCql),
      ...overflowWarnings([...columns.values(), ...join.having].flatMap(nodesIn), rows, schema, qualifiedCql),
    ]),
  ]
}

/** Returns what a SELECT partitions and orders its ranking by. */
export function rankingTerms(
  selected: readonly Selectable[],
  { distinctOn = [], orderBy = [], qualify }: RankingClauses,
): Selectable[] {
  const calls = [...selected, ...(qualify === undefined ? [] : [qualify])].flatMap(nodesIn).filter(isRankingCall)
  const windows = [{ partitionBy: distinctOn, orderBy }, ...calls.flatMap(({ over }) => over ?? [])]
  return windows.flatMap((window) => [...window.partitionBy, ...window.orderBy.map(({ expression }) => expression)])
}
