// The warnings for a SELECT that is split into stages, in terms of the query that the user wrote.
import type { Schema } from "../../../data/schema/schema.ts"
import type { Selectable } from "../../language/ast-terms.ts"
import { withoutParentheses } from "../../language/conditions.ts"
import { columnNode, columnsIn, expressionCql, nodesIn, replaceNodes } from "../../terms/expression-tree.ts"
import { equalities, isAmong, isSameExpression } from "../bind/join-keys.ts"
import { KEEP_NULLS, NO_GROUP, NO_RANK, nullWarning, overflowWarnings } from "./warning-texts.ts"
import { Aggregate } from "../plan/aggregate.ts"
import { Join, qualifiedCql } from "../plan/join.ts"
import { propagatesNull, rejectsNull } from "../plan/null-inputs.ts"
import { canBeNull } from "../plan/nullable-keys.ts"
import { type Output, nodesOf } from "../plan/operator.ts"
import { Window } from "../plan/window.ts"
import { type Block, filterOf, sourceOf } from "../rewrite/merge.ts"

const NEVER_NULL = ["count", "sum", "avg", "coalesce"]

/** REQUIRES: the block's source is a Join. */
export function splitJoinWarnings(block: Block, view: string, schema: Schema): string[] {
  const join = sourceOf(block) as Join
  const mayBeNull = (name: string): boolean => canBeNull(columnNode(name), filterOf(block))
  const ofNulls = (terms: readonly Selectable[], detail: string): string[] =>
    terms
      .flatMap((term) => columnsIn(term).filter((name) => propagatesNull(term, name) && mayBeNull(name)))
      .map((name) => nullWarning(view, name, detail))
  const outer = join.on.flatMap((conjuncts, side) => (join.isOuter(side) ? equalities(conjuncts, join) : []))
  const grouped = block instanceof Aggregate ? nodesOf(block.keys) : []
  const ranked = block instanceof Window ? block.terms : []
  const rows = { ...join.table, name: view }
  return [
    ...ofNulls(
      outer.flatMap(([left]) => (join.sidesOf(left).some((side) => join.isOuter(side)) ? [] : left)),
      ", although it is a LEFT JOIN",
    ),
    ...ofNulls(grouped, NO_GROUP),
    ...ofNulls(ranked, NO_RANK),
    ...overflowWarnings(block.expressions.flatMap(nodesIn), rows, schema, qualifiedCql),
  ]
}

/** `ranked` are the outputs that a ranking of the groups needs. */
export function rankedGroupWarnings(groups: Aggregate, ranked: readonly Output[], view: string): string[] {
  const mayBeNull = ({ name, node: written }: Output): boolean => {
    const node = withoutParentheses(written)
    if (isAmong(node, nodesOf(groups.keys)) || node.kind === "countRows") return false
    if (node.kind === "function" && NEVER_NULL.includes(node.name.name)) return false
    const named = (each: Selectable): Selectable | null => (isSameExpression(each, node) ? columnNode(name) : null)
    return !groups.having.some((condition) => rejectsNull(replaceNodes(condition.node, named), name))
  }
  const print = sourceOf(groups) instanceof Join ? qualifiedCql : expressionCql
  return ranked.filter(mayBeNull).map(({ node, spelling }) => {
    const text = spelling ?? print(node)
    return `Materialized view '${view}' leaves out groups in which ${text} is null${NO_RANK}. ${KEEP_NULLS}, or write HAVING ${text} IS NOT NULL to confirm`
  })
}
