// Recognizes `LEFT JOIN t … WHERE t.key IS NULL`, for which a read needs only the first match of each row.
import { conjunctsOf, withoutParentheses } from "../../language/conditions.ts"
import { Filter } from "./filter.ts"
import { Join } from "./join.ts"
import { rejectsNull } from "./null-inputs.ts"
import { type Operator, operatorsIn } from "./operator.ts"
import type { Selectable } from "../../language/ast-terms.ts"

/** Returns the tables of the plan's LEFT JOINs whose matches all fail its WHERE. */
export function antiJoinedSides(plan: Operator): number[] {
  const filter = operatorsIn(plan).find((each) => each instanceof Filter && each.inputs[0] instanceof Join)
  return filter === undefined ? [] : unmatchedSides(filter.inputs[0] as Join, filter.expressions.flatMap(conjunctsOf))
}

/** The same for a join and the conjuncts of its WHERE. */
export function unmatchedSides(join: Join, where: readonly Selectable[]): number[] {
  // A row of an earlier stage raises its error even if WHERE discards it.
  if (join.tables.some((table) => table.hidden.some(({ hidden }) => hidden === "failure"))) return []
  return where.flatMap((node) => {
    if (node.kind !== "sql" || node.operator !== "isNull" || node.isNegated === true) return []
    const [operand] = node.operands.map(withoutParentheses)
    if (operand?.kind !== "column" || !join.table.columnByName.has(operand.name)) return []
    const { side, column } = join.named(operand.name)
    const isInMatch = column.position >= 0 || join.on[side]?.some((each) => rejectsNull(each, operand.name)) === true
    return join.isOuter(side) && isInMatch ? side : []
  })
}
