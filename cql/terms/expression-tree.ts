// Utilities for the syntax trees of expressions in view definitions: parsing, traversal, substitution and printing.
import { quoteIdentifier } from "../../data/types/type-name.ts"
import { isViewFunction, toleratesNull } from "../functions/view-function-names.ts"
import type { Selector } from "../language/ast-dml.ts"
import type { FrameBound, FunctionNode, Selectable, Window } from "../language/ast-terms.ts"
import { isOrderedSetCall } from "../language/parse-aggregate-calls.ts"
import { parseSelectable } from "../language/parse-selectables.ts"
import { allowingWindows } from "../language/parse-windows.ts"
import type { Relation } from "../language/ast-relations.ts"
import { WORDS_AFTER_OPERANDS } from "../language/reserved-words.ts"
import { parseCqlOrSql } from "../language/sql-fallback.ts"
import { typeNodeText } from "../values/types.ts"
import { functionNameCql, negatedCql, termCql, castTypeText } from "./term-text.ts"
import { bindsLoosely, sqlText } from "./sql-text.ts"
import { ARRAY_CONCAT } from "../language/sql-symbols.ts"
import { withSpanOf } from "../language/source-spans.ts"
import { WORK, spendWork } from "../language/work-budget.ts"

/** Throws SyntaxError. */
export function parseExpression(text: string): Selectable {
  return parseCqlOrSql(text, (stream) => {
    const node = allowingWindows(stream, parseSelectable)
    stream.expectEnd()
    return node
  })
}

export function columnNode(name: string): Selectable {
  return { kind: "column", name }
}

export function callNode(name: string, args: readonly Selectable[]): Extract<Selectable, { kind: "function" }> {
  return { kind: "function", name: { keyspace: null, name }, arguments: args }
}

/** Returns the selector `node AS name`. The alias is omitted if the node is already the column of that name. */
export function selectorOf(node: Selectable, name: string): Selector {
  return {
    selectable: node,
    alias: node.kind === "column" && node.name === name ? null : name,
    text: expressionCql(node),
  }
}

/**
 * Copies the tree from the top down. A node for which `replacement` returns another node is replaced, and its children
 * are not visited.
 */
export function replaceNodes(node: Selectable, replacement: (node: Selectable) => Selectable | null): Selectable {
  const copy = (value: unknown): unknown => {
    if (Array.isArray(value)) return value.map(copy)
    if (typeof value !== "object" || value === null) return value
    spendWork(WORK.copy)
    const replaced = "kind" in value ? replacement(value as Selectable) : null
    if (replaced !== null) return replaced
    const result: Record<string, unknown> = { ...value }
    // Type nodes also have a `kind` but are not expressions, so they are skipped.
    for (const key in result) if (key !== "type") result[key] = copy(result[key])
    return withSpanOf(value, result)
  }
  return copy(node) as Selectable
}

export function replaceColumns(node: Selectable, replacement: (name: string) => Selectable): Selectable {
  return replaceNodes(node, (each) => (each.kind === "column" ? replacement(each.name) : null))
}

/** Returns a copy of a shared expression, if there is one, with all its nodes at the position of `written`. */
export function inPlaceOf(written: Selectable, shared: Selectable | null = null): Selectable | null {
  if (shared === null) return null
  const copy = replaceNodes(shared, () => null)
  visitNodes(copy, (node) => withSpanOf(written, node))
  return copy
}

/** Adds the parentheses that an expression needs in order to replace a column in another one. */
export function asOperand(node: Selectable): Selectable {
  return ["arithmetic", "negation", "typeHint", "sql"].includes(node.kind) ? { kind: "tuple", elements: [node] } : node
}

/** Calls `visit` for the node and all its descendants, from the top down. */
export function visitNodes(root: Selectable, visit: (node: Selectable) => void): void {
  const walk = (value: unknown): void => {
    if (typeof value !== "object" || value === null) return
    spendWork(WORK.visit)
    if (Array.isArray(value)) return value.forEach(walk)
    if ("kind" in value) visit(value as Selectable)
    for (const key in value) if (key !== "type") walk((value as Record<string, unknown>)[key])
  }
  walk(root)
}

/** Returns the node and all its descendants. */
export function nodesIn(node: Selectable): Selectable[] {
  const nodes: Selectable[] = []
  visitNodes(node, (each) => void nodes.push(each))
  return nodes
}

/** Returns the distinct column names in the expression, from left to right. */
export function columnsIn(node: Selectable): string[] {
  return [...new Set(nodesIn(node).flatMap((each) => (each.kind === "column" ? [each.name] : [])))]
}

/** Whether the expression has neither columns nor bind markers, so that a plan can rely on its value. */
export function isFixed(node: Selectable): boolean {
  return !nodesIn(node).some(({ kind }) => kind === "column" || kind === "marker")
}

/** Returns the names of the columns that a relation tests. */
export function columnsTestedBy(relation: Relation): readonly string[] {
  if (relation.kind === "predicate") return columnsIn(relation.expression)
  return relation.kind === "customIndex" ? [] : "columns" in relation ? relation.columns : [relation.column]
}

/** Whether the node calls coalesce(), nullif() or ARRAY_CONCAT, which are compiled like SQL operators. */
export function isSqlCall(node: Selectable): boolean {
  if (node.kind !== "function") return false
  const { keyspace, name } = node.name
  return (name === "coalesce" || name === "nullif" || name === ARRAY_CONCAT) && (keyspace ?? "system") === "system"
}

/** Whether the expression has a SQL operator, a FILTER, coalesce(), nullif(), or a constant that CQL cannot type. */
export function usesSql(node: Selectable): boolean {
  const isSql = (each: Selectable): boolean =>
    each.kind === "sql" ||
    "filter" in each ||
    "isDistinct" in each ||
    isSqlCall(each) ||
    (each.kind === "cast" && ["constant", "null"].includes(each.operand.kind))
  return node.kind === "constant" || nodesIn(node).some(isSql)
}

/** Returns true if the expression has an operator or function that CQL lacks. */
export function isSqlExpression(node: Selectable): boolean {
  return (
    usesSql(node) ||
    nodesIn(node).some((each) => each.kind === "function" && isViewFunction(each.name, each.arguments.length))
  )
}

/**
 * Returns the operands of all SQL operators in the expression, and the arguments of functions that skip nulls. In a
 * view definition they are null if they fail.
 */
export function sqlOperandsIn(node: Selectable): Set<Selectable> {
  return new Set(
    nodesIn(node).flatMap((each) =>
      each.kind === "sql"
        ? each.operands
        : each.kind === "function" && (isSqlCall(each) || toleratesNull(each.name))
          ? each.arguments
          : [],
    ),
  )
}

/**
 * Prints the expression as CQL that parses back to the same tree. The tree has its parentheses as one-element
 * tuples, and more are added only around SQL operators that need them.
 */
export function expressionCql(node: Selectable): string {
  return printed(node, false)
}

/** The texts of SQL operators. Each is compiled with its text as its name, which would otherwise take quadratic time. */
const sqlTexts = new WeakMap<Selectable, string>()

function printed(node: Selectable, isInSql: boolean): string {
  spendWork(WORK.print)
  const text = (part: Selectable): string => printed(part, isInSql)
  const tight = (part: Selectable): string => (bindsLoosely(part) ? `(${text(part)})` : text(part))
  const list = (nodes: readonly Selectable[]): string => nodes.map(text).join(", ")
  switch (node.kind) {
    case "constant":
    case "null":
    case "marker":
    case "reference":
      return termCql(node)
    case "column":
      return isInSql && isSqlKeyword(node.name) ? `"${node.name}"` : quoteIdentifier(node.name)
    case "sql":
      if (!sqlTexts.has(node))
        sqlTexts.set(
          node,
          sqlText(node, (operand) => printed(operand, true)),
        )
      return sqlTexts.get(node) as string
    case "subquery":
      return "(SELECT ...)"
    case "countRows":
      return `count(*)${filterText(node.filter)}${windowText(node.over)}`
    case "cellAttribute":
      return `${node.attribute}(${text(node.operand)})`
    case "field":
      return `${tight(node.operand)}.${quoteIdentifier(node.field)}`
    case "element":
      return `${tight(node.operand)}[${text(node.key)}]`
    case "slice":
      return `${tight(node.operand)}[${[node.from, node.to].map((bound) => (bound === null ? "" : text(bound))).join(" .. ")}]`
    case "list":
      return `[${list(node.elements)}]`
    case "set":
      return `{${list(node.elements)}}`
    case "tuple":
      return `(${list(node.elements)})`
    case "map":
      return `{${node.entries.map(({ key, value }) => `${text(key)}: ${text(value)}`).join(", ")}}`
    case "udt":
      return `{${node.fields.map(({ name, value }) => `${quoteIdentifier(name)}: ${text(value)}`).join(", ")}}`
    case "function":
      return `${functionNameCql(node.name)}(${node.isDistinct === true ? "DISTINCT " : ""}${list(node.arguments)}${orderText(node)})${filterText(node.filter)}${windowText(node.over)}`
    case "typeHint":
      // CQL's hints have no name for this type, and a cast of a string is parsed as a hint.
      if (typeNodeText(node.type) === "timestamptz") return `CAST(${text(node.operand)} AS timestamptz)`
      return `(${typeNodeText(node.type)}) ${tight(node.operand)}`
    case "cast":
      return `CAST(${text(node.operand)} AS ${castTypeText(node.type)})`
    case "arithmetic":
      return `${tight(node.left)} ${node.operator} ${tight(node.right)}`
    case "negation":
      return negatedCql(tight(node.operand))
  }
}

/** Continues the text of a call after its arguments, up to the last ")". */
function orderText(call: FunctionNode<Selectable>): string {
  if (call.orderBy === undefined) return ""
  const keys = call.orderBy.map(({ expression, descending, nullsFirst }) => {
    const nulls = nullsFirst === descending ? "" : ` NULLS ${nullsFirst ? "FIRST" : "LAST"}`
    return `${printed(expression, true)}${descending ? " DESC" : ""}${nulls}`
  })
  return `${isOrderedSetCall(call) ? ") WITHIN GROUP (" : " "}ORDER BY ${keys.join(", ")}`
}

function filterText(filter: Selectable | undefined): string {
  return filter === undefined ? "" : ` FILTER (WHERE ${printed(filter, true)})`
}

function windowText(window: Window | undefined): string {
  if (window === undefined) return ""
  const partition = window.partitionBy.map((node) => printed(node, true))
  const order = window.orderBy.map(({ expression, descending, nullsFirst }) => {
    const nulls = nullsFirst === undefined ? "" : nullsFirst ? " NULLS FIRST" : " NULLS LAST"
    return printed(expression, true) + (descending ? " DESC" : "") + nulls
  })
  const bound = ({ side, offset }: FrameBound): string =>
    side === "current"
      ? "CURRENT ROW"
      : `${offset === undefined ? "UNBOUNDED" : printed(offset, true)} ${side.toUpperCase()}`
  const { frame } = window
  const rows =
    frame === undefined ? [] : [`${frame.unit.toUpperCase()} BETWEEN ${bound(frame.start)} AND ${bound(frame.end)}`]
  const clause = (name: string, terms: string[]): string[] =>
    terms.length === 0 ? [] : [`${name} ${terms.join(", ")}`]
  return ` OVER (${[...clause("PARTITION BY", partition), ...clause("ORDER BY", order), ...rows].join(" ")})`
}

function isSqlKeyword(name: string): boolean {
  return name === "case" || name === "key" || WORDS_AFTER_OPERANDS.has(name)
}

/**
 * Returns a selector's column name: its alias, the selected column's name, or a name derived from its text. For
 * example, count(*) becomes `count` and lower(email) becomes `lower_email`.
 */
export function selectorName({ selectable, alias, text }: Selector): string {
  if (alias !== null) return alias
  if (selectable.kind === "column") return selectable.name
  return text
    .toLowerCase()
    .replaceAll(/[^a-z0-9_]+/g, "_")
    .replaceAll(/^_+|_+$/g, "")
}
