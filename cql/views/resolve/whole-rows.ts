// `t.*`, or the name of a table by itself, is the table's whole row. Views have no type for it, so each use is replaced
// with an expression over its columns.
import type { Selectable } from "../../language/ast-terms.ts"
import type { SelectQuery } from "../../language/ast-view-query.ts"
import { sqlNode, withoutParentheses } from "../../language/conditions.ts"
import { leavesOf } from "../../language/query-tree.ts"
import { callNode, expressionCql, nodesIn, parseExpression } from "../../terms/expression-tree.ts"
import { onlyIf } from "../lower/subqueries.ts"
import { hasOwn, isCallOf, replaceOwn, withoutTables } from "../query/query.ts"
import type { Resolver } from "./resolver.ts"
import { type Column, type Range, type Scope, columnIn, rangeIn } from "./scope.ts"
import { JSON_ROW } from "../../functions/json/functions.ts"

const BUILDS_JSON = /^(to_jsonb?|(row|array)_to_json|jsonb?_(agg|object_agg|build_object|build_array))$/

/** Returns the resolved node if it has a whole row as an operand, and otherwise null. Throws InvalidRequestError. */
export function withWholeRows(
  node: Selectable,
  scope: Scope,
  { text, catalog }: Resolver,
  findAlias: (name: string) => Selectable | undefined,
  resolve: (part: Selectable) => Selectable,
): Selectable | null {
  const isTest = node.kind === "sql" && node.operator === "isNull"
  const operands = isTest ? node.operands : isCallOf(node, "count") ? node.arguments : jsonValuesIn(node)
  const rows = new Map<Selectable, Range>()
  for (const operand of operands.map(withoutParentheses)) {
    const name = rowName(operand)
    const range = rangeIn(scope, name)
    if (
      range !== undefined &&
      range.isScalar !== true &&
      (operand.kind === "field" || (columnIn(scope, name) ?? findAlias(name)) === undefined)
    )
      rows.set(operand, range)
  }
  if (rows.size === 0) return null
  const valueOf = (operand: Selectable, range: Range): Selectable => {
    const presence = range.presence()
    if (isCallOf(node, "count") && node.isDistinct !== true) return presence
    const over = (nodeOf: (column: Column) => Selectable, marker: Selectable): Selectable => {
      const fields: Selectable = { kind: "tuple", elements: range.columns.map(nodeOf) }
      if (isTest) return fields
      const pairs = range.columns.flatMap((each): Selectable[] => [
        { kind: "constant", type: "string", text: each.name },
        nodeOf(each),
      ])
      return onlyIf([sqlNode("isNull", [marker], true)], buildsJson(node) ? callNode(JSON_ROW, pairs) : fields)
    }
    const value = over((each) => each.node, presence)
    catalog.expansions.add(withoutTables(value))
    const key = range.columns.find((each) => expressionCql(each.node) === expressionCql(presence))
    if (range.isTable && key !== undefined)
      text.replace(operand, expressionCql(over((each) => parseExpression(each.text), parseExpression(key.text))))
    return value
  }
  return replaceOwn(node, (part) => {
    const row = rows.get(withoutParentheses(part))
    if (row !== undefined) return valueOf(withoutParentheses(part), row)
    return hasOwn(part, (each) => rows.has(each)) ? null : resolve(part)
  })
}

/** Whether a SELECT may turn one of its items into JSON, which keeps the order of the columns. */
export function mayPrintRows(query: SelectQuery): boolean {
  const names = leavesOf(query).map((item) => item.alias ?? (item.form === "table" ? item.table.name : null))
  return nodesIn(query.selectors as unknown as Selectable).some((node) =>
    jsonValuesIn(node).some((each) => names.includes(rowName(each))),
  )
}

/** Returns the expressions that a call turns into JSON. */
function jsonValuesIn(node: Selectable): Selectable[] {
  if (node.kind !== "function" || !buildsJson(node)) return []
  return node.arguments.flatMap((each) => (isCallOf(each, "array_agg") ? each.arguments : each))
}

function buildsJson(node: Selectable): boolean {
  return node.kind === "function" && BUILDS_JSON.test(node.name.name)
}

/** Returns the `t` of `t` or `t.*`, and otherwise an empty text. */
function rowName(node: Selectable): string {
  const operand = node.kind === "field" && node.field === "*" ? node.operand : node
  return operand.kind === "column" ? operand.name : ""
}
