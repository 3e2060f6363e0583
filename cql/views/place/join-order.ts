// Computes the rows of a join in the order that join-graph.ts chooses. That changes the key of the result, so it applies
// only where the consumer gives the rows a key of its own.
import { keyFormOf } from "../../../data/types/key-form.ts"
import { checkedType } from "../../expressions/computation.ts"
import { canFail, canFailForSomeRows } from "../../expressions/fallible-expressions.ts"
import type { Selectable } from "../../language/ast-terms.ts"
import { sqlNode } from "../../language/conditions.ts"
import { asOperand } from "../../terms/expression-tree.ts"
import { equalities, joinKeys } from "../bind/join-keys.ts"
import { Filter } from "../plan/filter.ts"
import { Join, innerConditions } from "../plan/join.ts"
import { canBeNull } from "../plan/nullable-keys.ts"
import { Project } from "../plan/project.ts"
import type { Scan } from "../plan/scan.ts"
import { factored } from "../rewrite/disjunctions.ts"
import { filterOf, sourceOf, whereOf } from "../rewrite/merge.ts"
import { JoinGraph, equalValuesOf } from "./join-graph.ts"
import { MAX_JOIN_SIDES, type Store, keysOfPrefix, overStoredTables } from "./split.ts"

/**
 * Stores the earlier joins, and returns the last, or `written` if it has to stay as it is. LEFT JOINs and joins without
 * an equality follow the others. Throws InvalidRequestError. REQUIRES: the source is a Join.
 */
export function inPlannedOrder(written: Project, store: Store): Project {
  const join = sourceOf(written) as Join
  const conditions = innerConditions(join, whereOf(written)).flatMap((node) => factored(node, join))
  if (dependsOnOrder(written, join, conditions)) return written
  const steps = new JoinGraph(join, conditions).steps(MAX_JOIN_SIDES)
  const outer = join.sides.filter(({ isOuter }) => isOuter).length
  const isConnected = steps.flatMap((step) => step.slice(1)).length === join.sides.length - outer - 1
  // The equalities of a table may be with that of a LEFT JOIN, which then has to come first.
  if (outer > 0 && !isConnected) return written
  const sides = join.sides.map(({ alias, isOuter, on }) => ({
    alias,
    isOuter,
    on: isOuter ? on.flatMap((node) => factored(node, join)) : [],
  }))
  const aliases = [...join.aliases]
  let rest = new Project(Filter.of(new Join(join.inputs, sides), conditions), written.outputs)
  for (const step of steps) {
    const inputs = step.map((side) => aliases[side] as string)
    rest = startingWith(rest, inputs)
    const [remaining, where] = [sourceOf(rest) as Join, whereOf(rest)]
    const hasSameKey = joinKeys(where, remaining).keys.length === keysOfPrefix(remaining, where, step.length).length
    if (step === steps.at(-1) && hasSameKey) break
    rest = overStoredTables(rest, step.length, store)
    aliases[step[0] as number] = (sourceOf(rest) as Join).aliases[0] as string
  }
  return rest
}

/**
 * Whether the result depends on which equalities become keys. A key may compare 1.5 and 1.50 by their bytes, omits the
 * rows for which it fails, and under 'cql' omits the rows of a LEFT JOIN in which it is null. Masks spread across
 * keys, and an earlier join may exclude the rows for which a condition fails.
 */
function dependsOnOrder(project: Project, join: Join, conditions: readonly Selectable[]): boolean {
  const outer = join.sides.flatMap(({ isOuter, on }) => (isOuter ? on.flatMap((node) => factored(node, join)) : []))
  const all = [...conditions, ...outer]
  const hasForms = (node: Selectable): boolean => keyFormOf(checkedType(node, join.table, [])) !== null
  return (
    join.hasMasks ||
    (join.sides.length > 2 && all.some((node) => canFailForSomeRows(node, join.table))) ||
    equalities(all, join)
      .flat()
      .some((key) => hasForms(key) || canFail(key, join.table)) ||
    equalities(outer, join).some(([left]) => canBeNull(left, filterOf(project)))
  )
}

/** Moves these inner tables to the front, and states each set of equal values as equalities with its earliest one. */
function startingWith(project: Project, aliases: readonly string[]): Project {
  const join = sourceOf(project) as Join
  const first = aliases.map((alias) => join.aliases.indexOf(alias))
  const later = [...join.sides.keys()].filter((side) => !first.includes(side))
  const order = [...first, ...later.toSorted((a, b) => Number(join.isOuter(a)) - Number(join.isOuter(b)))]
  const { sets, others } = equalValuesOf(whereOf(project), join)
  const equal = sets.flatMap((set) => {
    const nodes = set
      .toSorted((a, b) => order.indexOf(a.side) - order.indexOf(b.side))
      .map(({ node }) => asOperand(node))
    return nodes.slice(1).map((node) => sqlNode("=", [nodes[0] as Selectable, node]))
  })
  const reordered = new Join(
    order.map((side) => join.inputs[side] as Scan),
    order.map((side) => join.sides[side] as Join["sides"][number]),
  )
  return new Project(Filter.of(reordered, [...equal, ...others]), project.outputs)
}
