// A join leaves out the rows whose key is null. Where SQL keeps them, the key is wrapped (plan/nullable-keys.ts).
import type { Selectable } from "../../language/ast-terms.ts"
import { sqlNode } from "../../language/conditions.ts"
import { Filter } from "../plan/filter.ts"
import { Join } from "../plan/join.ts"
import { canBeNull, nullableKey } from "../plan/nullable-keys.ts"
import type { Scan } from "../plan/scan.ts"
import { comparedKeys } from "./join-keys.ts"

/** Returns the same Filter over a join with wrapped keys, if its input is a join. */
export function withJoinNulls(filter: Filter): Filter {
  const [written] = filter.inputs
  if (!(written instanceof Join)) return filter
  return new Filter(withNullReferences(withNullMatches(written), filter), filter.conditions)
}

/**
 * Returns a Join that keeps the left rows of a LEFT JOIN whose key is null. `isKept` selects those keys. `where` has the
 * conditions on the joined rows.
 */
export function withNullReferences(
  join: Join,
  where: Filter,
  isKept: (key: Selectable, side: number) => boolean = () => true,
): Join {
  const sides = join.sides.map((each, side) => {
    const on = each.on.flatMap((conjunct) => {
      const [left, right] = comparedKeys(conjunct, join)
      if (!each.isOuter || left === undefined || right === undefined || !join.sidesOf(right).includes(side))
        return [conjunct]
      if (!canBeNull(left, where) || !isKept(left, side)) return [conjunct]
      const isOptional = canBeNull(join.unqualify(right), join.inputs[side] as Scan)
      return [keysEqual(left, right), ...(isOptional ? [sqlNode("isNull", [right], true)] : [])]
    })
    return { ...each, on }
  })
  return new Join(join.inputs, sides)
}

/** Makes IS NOT DISTINCT FROM between two tables a join key. */
function withNullMatches(join: Join): Join {
  const sides = join.sides.map((side) => {
    const on = side.on.map((conjunct) => {
      if (conjunct.kind !== "sql" || conjunct.operator !== "isDistinct" || conjunct.isNegated !== true) return conjunct
      const [left, right] = comparedKeys(sqlNode("=", conjunct.operands), join)
      if (left === undefined || right === undefined) return conjunct
      const isOptional =
        canBeNull(left, join) || canBeNull(join.unqualify(right), join.inputs[join.sidesOf(right)[0] as number] as Scan)
      return isOptional ? keysEqual(left, right) : sqlNode("=", [left, right])
    })
    return { ...side, on }
  })
  return new Join(join.inputs, sides)
}

function keysEqual(left: Selectable, right: Selectable): Selectable {
  return sqlNode("=", [nullableKey(left), nullableKey(right)])
}
