// Prints the syntax tree of a view's query. The parser has replaced each name of WITH by its query, and so does the text.
import { quoteIdentifier } from "../../../data/types/type-name.ts"
import type { Selector } from "../../language/ast-dml.ts"
import type { Selectable, SortKey, SubqueryNode } from "../../language/ast-terms.ts"
import {
  type Aliased,
  type FromItem,
  GROUPING_SETS,
  type JoinItem,
  type SelectQuery,
  type Star,
  type ViewQuery,
} from "../../language/ast-view-query.ts"
import { allOf, conditionOf } from "../../language/conditions.ts"
import { WORDS_AFTER_OPERANDS } from "../../language/reserved-words.ts"
import { asOperand, expressionCql, replaceNodes } from "../../terms/expression-tree.ts"
import { castTypeText } from "../../terms/term-text.ts"
import { havingOf } from "../resolve/select.ts"

/** These are not reserved, but the parser could take them for keywords. */
const KEYWORDS = new Set(["case", "distinct", "group", "having", "qualify", "union", "intersect", "except", "join"])

/** `separator` stands between the clauses of the outermost query. */
export function queryText(query: ViewQuery, separator = " "): string {
  if ("rows" in query) return `VALUES ${query.rows.map((row) => `(${listText(row)})`).join(", ")}`
  if ("from" in query) return clausesOf(query).join(separator)
  const isOpen = (branch: ViewQuery): boolean => "from" in branch && (branch.orderBy ?? branch.limit) === undefined
  return query.branches
    .map((branch) => (isOpen(branch) ? queryText(branch) : `(${queryText(branch)})`))
    .join(`${separator}${query.setOperator.toUpperCase()}${separator}`)
}

/** Equal expressions have the same text, which includes that of their subqueries. */
export function nodeText(root: Selectable): string {
  return expressionCql(
    replaceNodes(root, (node) => {
      if (node.kind === "column" && KEYWORDS.has(node.name)) return verbatim(`"${node.name}"`)
      if (node.kind === "field" && node.field === "*") return verbatim(`${nodeText(node.operand)}.*`)
      if (node.kind === "function" && node.name.name === GROUPING_SETS)
        return verbatim(`GROUPING SETS (${listText(node.arguments)})`)
      return node.kind === "subquery" ? verbatim(subqueryText(node as SubqueryNode<ViewQuery>)) : null
    }),
  )
}

function clausesOf(query: SelectQuery): string[] {
  const { isDistinct, distinctOn, selectors, from, where, groupBy, having = [], qualify, orderBy = [], limit } = query
  const distinct = distinctOn ? `DISTINCT ON (${listText(distinctOn)}) ` : isDistinct ? "DISTINCT " : ""
  const clauses = [`SELECT ${distinct}${selectors.map(selectorText).join(", ")}`]
  if (from !== null) clauses.push(`FROM ${itemText(from)}`)
  if (where.length > 0) clauses.push(`WHERE ${nodeText(allOf(where.map(conditionOf)))}`)
  if (groupBy.length > 0) clauses.push(`GROUP BY ${query.hasDistinctSets ? "DISTINCT " : ""}${listText(groupBy)}`)
  if (having.length > 0) clauses.push(`HAVING ${nodeText(allOf(having.map(havingOf)))}`)
  if (qualify !== undefined) clauses.push(`QUALIFY ${nodeText(qualify)}`)
  if (orderBy.length > 0) clauses.push(`ORDER BY ${orderBy.map(sortKeyText).join(", ")}`)
  if (limit?.withTies === true) clauses.push(`FETCH FIRST ${limit.count} ROWS WITH TIES`)
  else if (limit !== undefined) clauses.push(`LIMIT ${limit.count}${limit.offset > 0 ? ` OFFSET ${limit.offset}` : ""}`)
  return clauses
}

function selectorText(selector: Selector | Star): string {
  if ("starOf" in selector) return selector.starOf === null ? "*" : `${nameText(selector.starOf)}.*`
  return nodeText(selector.selectable) + (selector.alias === null ? "" : ` AS ${nameText(selector.alias)}`)
}

function sortKeyText({ expression, descending, nullsFirst }: SortKey): string {
  const nulls = nullsFirst === undefined ? "" : nullsFirst ? " NULLS FIRST" : " NULLS LAST"
  return nodeText(expression) + (descending ? " DESC" : "") + nulls
}

function itemText(item: FromItem): string {
  if (item.form === "join")
    return item.hasParentheses === true ? `(${joinText(item)})${aliasText(item)}` : joinText(item)
  if (item.form === "query")
    return `${item.isLateral ? "LATERAL " : ""}${windowsText(`(${queryText(item.query)})`, item)}${aliasText(item)}`
  if (item.form === "table") {
    const { keyspace, name } = item.table
    return windowsText((keyspace === null ? "" : `${nameText(keyspace)}.`) + nameText(name), item) + aliasText(item)
  }
  const fields = item.fields?.map(({ name, value }) => `${nameText(name)} ${fieldType(value)}`)
  const call = `${item.name}(${listText(item.arguments)})${item.hasOrdinality ? " WITH ORDINALITY" : ""}`
  return call + aliasText(item) + (fields ? ` (${fields.join(", ")})` : "")
}

/** A join without a condition binds less tightly than the others, as after a comma. */
function joinText({ joinType, left, right, on, using, isNatural }: JoinItem): string {
  const type = joinType === "inner" ? "JOIN" : `${joinType.toUpperCase()} JOIN`
  const isComma = (item: FromItem): boolean =>
    item.form === "join" && (item.on ?? item.using ?? item.isNatural ?? item.hasParentheses) === undefined
  if ((on ?? using ?? isNatural) === undefined) return `${itemText(left)}, ${itemText(right)}`
  const operand = (item: FromItem): string => (isComma(item) ? crossText(item) : itemText(item))
  if (isNatural === true) return `${operand(left)} NATURAL ${type} ${operand(right)}`
  const condition = on === undefined ? `USING (${using?.map(nameText).join(", ")})` : `ON ${nodeText(on)}`
  return `${operand(left)} ${type} ${operand(right)} ${condition}`
}

function crossText(item: FromItem): string {
  if (item.form !== "join" || (item.on ?? item.using ?? item.isNatural ?? item.hasParentheses) !== undefined)
    return itemText(item)
  return `${crossText(item.left)} CROSS JOIN ${crossText(item.right)}`
}

function windowsText(table: string, { windows }: Extract<FromItem, { form: "table" | "query" }>): string {
  if (windows?.hop === undefined) return table
  const { argument, hop } = windows
  const [slide, size] = [nodeText(hop.slide), nodeText(hop.size)]
  return slide === size
    ? `tumble(${table}, ${nodeText(argument)}, ${size})`
    : `hop(${table}, ${nodeText(argument)}, ${slide}, ${size})`
}

function aliasText({ alias, columnNames }: Aliased): string {
  if (alias === undefined) return ""
  return ` AS ${nameText(alias)}${columnNames ? ` (${columnNames.map(nameText).join(", ")})` : ""}`
}

function fieldType(value: Selectable): string {
  return value.kind === "cast" ? castTypeText(value.type) : "text"
}

function subqueryText({ query, test, isArray }: SubqueryNode<ViewQuery>): string {
  const text = `(${queryText(query)})`
  if (test === undefined) return isArray ? `ARRAY ${text}` : text
  if (test === "exists") return `EXISTS ${text}`
  return `(${nodeText(asOperand(test.operand))} ${test.operator === "=" ? "IN" : `${test.operator} ANY`} ${text})`
}

function listText(nodes: readonly Selectable[]): string {
  return nodes.map(nodeText).join(", ")
}

function nameText(name: string): string {
  return KEYWORDS.has(name) || WORDS_AFTER_OPERANDS.has(name) ? `"${name}"` : quoteIdentifier(name)
}

/** The text of a number is printed as it is. */
function verbatim(text: string): Selectable {
  return { kind: "constant", type: "integer", text }
}
