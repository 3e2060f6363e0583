// Tables that no equality joins share a constant key, and therefore one partition.
import type { Selectable } from "../../language/ast-terms.ts"
import { conditionOf } from "../../language/conditions.ts"
import { equalities, isKeyedByConstant } from "../bind/join-keys.ts"
import { Filter } from "../plan/filter.ts"
import { Join } from "../plan/join.ts"
import type { Scan } from "../plan/scan.ts"
import type { Layout } from "./layout.ts"

export function hasConstantKey({ source, where }: Layout): boolean {
  return source instanceof Join && isKeyedByConstant(where.map(conditionOf), source)
}

/** Orders the tables of an inner join so that each has an equality with an earlier one, if it can. Null means no change. */
export function inJoinableOrder(join: Join, where: readonly Selectable[]): Filter | null {
  if (join.sides.some(({ isOuter }) => isOuter)) return null
  const conditions = [...join.expressions, ...where]
  const pairs = equalities(conditions, join).map((pair) => pair.flatMap((node) => join.sidesOf(node)))
  const order: number[] = []
  while (order.length < join.sides.length) {
    const left = [...join.sides.keys()].filter((side) => !order.includes(side))
    const joins = (side: number, others: readonly number[]): boolean =>
      pairs.some((pair) => pair.includes(side) && pair.some((each) => each !== side && others.includes(each)))
    order.push(left.find((side) => joins(side, order)) ?? left.find((side) => joins(side, left)) ?? (left[0] as number))
  }
  if (order.every((side, at) => side === at)) return null
  const sides = order.map((side) => ({ alias: join.aliases[side] as string, isOuter: false, on: [] }))
  return Filter.of(
    new Join(
      order.map((side) => join.inputs[side] as Scan),
      sides,
    ),
    conditions,
  )
}

export function constantKeyWarning(view: string): string {
  return (
    `Materialized view '${view}' keeps the rows of a join in one partition, because it has a join without an equality, ` +
    "or a subquery that does not depend on the outer row. Every pair of rows is tested, so use it for small tables, or add an equality"
  )
}
