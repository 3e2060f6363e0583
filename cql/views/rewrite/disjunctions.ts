// Finds the join keys and filters that an OR between several tables hides. All rules hold in three-valued logic.
import { canFail } from "../../expressions/fallible-expressions.ts"
import type { Selectable } from "../../language/ast-terms.ts"
import { allOf, conjunctsOf, sqlNode, withoutParentheses } from "../../language/conditions.ts"
import { asOperand, expressionCql } from "../../terms/expression-tree.ts"
import { equalities } from "../bind/join-keys.ts"
import type { Join } from "../plan/join.ts"

/**
 * Returns conjuncts that together equal the condition: those that all its branches repeat, the rest of the branches, and
 * for each table that every branch restricts, the OR of those restrictions.
 */
export function factored(condition: Selectable, join: Join): Selectable[] {
  const branches = disjunctsOf(condition).map(conjunctsOf)
  const sides = join.sidesOf(condition)
  if (branches.length < 2 || sides.length < 2) return [condition]
  const textOf = (node: Selectable): string => (equalities([node], join)[0] ?? [node]).map(expressionCql).join(" = ")
  const texts = branches.map((branch) => new Set(branch.map(textOf)))
  // The other conjuncts of its branch may guard a condition against failing.
  const isSafe = (node: Selectable): boolean => !canFail(node, join.table)
  const common = (branches[0] as Selectable[]).filter(
    (node) => texts.every((each) => each.has(textOf(node))) && isSafe(node),
  )
  const shared = new Set(common.map(textOf))
  const rest = branches.map((branch) => branch.filter((node) => !shared.has(textOf(node))))
  const remaining = anyOf(rest)
  if (remaining.every((node) => join.sidesOf(node).length < 2)) return [...common, ...remaining]
  const filters = sides.flatMap((side) =>
    anyOf(
      rest.map((branch) => branch.filter((node) => join.sidesOf(node).every((each) => each === side) && isSafe(node))),
    ),
  )
  return [...common, ...filters, ...remaining]
}

function disjunctsOf(condition: Selectable): Selectable[] {
  const node = withoutParentheses(condition)
  return node.kind === "sql" && node.operator === "or" ? node.operands.flatMap(disjunctsOf) : [node]
}

/** Returns no condition if a branch is empty, and therefore true. */
function anyOf(branches: readonly (readonly Selectable[])[]): Selectable[] {
  if (branches.some(({ length }) => length === 0)) return []
  const operands = branches.map((branch) => asOperand(allOf(branch.map(asOperand))))
  return [sqlNode("or", operands)]
}
