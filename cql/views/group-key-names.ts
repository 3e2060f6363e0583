// Replaces the GROUP BY expressions in a view's HAVING and aggregate selectors by their column names: with
// `GROUP BY lower(s)`, `HAVING lower(s) <> 'x'` becomes `HAVING lower_s != 'x'`. A group has its key, but no `s`.
import type { GroupCondition, SelectStatement } from "../language/ast-dml.ts"
import type { CreateViewStatement } from "../language/ast-schema.ts"
import type { Selectable } from "../language/ast-terms.ts"
import { TRUE_NODE, withoutParentheses } from "../language/conditions.ts"
import { parseStored } from "../language/parse.ts"
import { columnNode, expressionCql, replaceNodes, selectorName, selectorOf } from "../terms/expression-tree.ts"
import { bareColumns, hasAggregate, isNativeAggregate } from "../select/select-having.ts"

/** `keys` are the GROUP BY expressions by name. */
export function withKeyNames(
  statement: CreateViewStatement,
  keys: ReadonlyMap<string, Selectable>,
): CreateViewStatement {
  const names = new Map([...keys].map(([name, node]) => [expressionCql(withoutParentheses(node)), name]))
  const known = new Set([...keys.keys(), ...(statement.selectors ?? []).map(selectorName)])
  const isResolved = (node: Selectable): boolean => bareColumns(node).every((name) => known.has(name))
  const named = (expression: Selectable): Selectable =>
    replaceNodes(expression, (node) => {
      if (isNativeAggregate(node)) return node
      const name = names.get(expressionCql(node))
      return name === undefined || isResolved(node) ? null : columnNode(name)
    })
  const selectors = statement.selectors?.map((each) =>
    isResolved(each.selectable) || !hasAggregate(each.selectable)
      ? each
      : selectorOf(named(each.selectable), selectorName(each)),
  )
  const having = statement.having?.flatMap((each) =>
    isResolved(each.operand) ? [each] : withOperand(each, named(each.operand)),
  )
  return { ...statement, selectors: selectors ?? null, ...(having === undefined ? {} : { having }) }
}

/** The condition is parsed again, so that it is validated as it will be read. */
function withOperand({ operator, values }: GroupCondition, operand: Selectable): readonly GroupCondition[] {
  const list = values.map(expressionCql).join(", ")
  const test = values[0] === TRUE_NODE ? "" : values.length > 1 ? ` IN (${list})` : ` ${operator} ${list}`
  return (parseStored(`SELECT * FROM t HAVING ${expressionCql(operand)}${test}`) as SelectStatement).having ?? []
}
