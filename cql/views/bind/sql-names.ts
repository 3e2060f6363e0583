// Names the columns that have no alias, as PostgreSQL does: `sum(total)` is `sum`, and `at::date` is `at`.
import type { Selector } from "../../language/ast-dml.ts"
import { QUALIFIER_MARK } from "../../language/ast-schema.ts"
import type { Selectable } from "../../language/ast-terms.ts"
import { withoutParentheses } from "../../language/conditions.ts"
import type { Output } from "../plan/operator.ts"

/** A view cannot have two columns of one name, so where PostgreSQL would repeat one, the later column keeps CQL's name. */
export function withSqlNames(selectors: readonly Selector[], starred: readonly Output[]): Selector[] {
  const isPlain = ({ selectable }: Selector): boolean => selectable.kind === "column" || selectable.kind === "field"
  const taken = new Set([
    ...starred.map(({ name }) => name),
    ...selectors.flatMap((each) => each.alias ?? (isPlain(each) ? sqlNameOf(each.selectable) : null) ?? []),
  ])
  return selectors.map((selector) => {
    if (selector.alias !== null || selector.selectable.kind === "column") return selector
    const alias = sqlNameOf(selector.selectable) ?? "?column?"
    if (taken.has(alias) && !isPlain(selector)) return selector
    taken.add(alias)
    return { ...selector, alias }
  })
}

export function sqlNameOf(written: Selectable): string | null {
  const node = withoutParentheses(written)
  switch (node.kind) {
    case "column":
      return node.name.slice(node.name.indexOf(QUALIFIER_MARK) + 1)
    case "field":
      return node.field
    case "function":
      return node.name.name
    case "countRows":
      return "count"
    case "cast":
    case "element":
      return sqlNameOf(node.operand)
    case "sql":
      return node.operator === "case" || node.operator === "caseOf" ? "case" : null
    default:
      return null
  }
}
