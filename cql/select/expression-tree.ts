// Utilities for the syntax trees of expressions in view definitions: parsing, traversal, substitution and printing.
import { quoteIdentifier } from "../../data/types/type-name.ts"
import type { Selector } from "../language/ast-dml.ts"
import type { Selectable } from "../language/ast-terms.ts"
import { parseSelectable } from "../language/parse-selectables.ts"
import { TokenStream } from "../language/token-stream.ts"
import { typeNodeText } from "../values/types.ts"
import { functionNameCql, negatedCql, termCql } from "../terms/term-text.ts"

/** Throws SyntaxError. */
export function parseExpression(text: string): Selectable {
  const stream = new TokenStream(text)
  const node = parseSelectable(stream)
  stream.expectEnd()
  return node
}

export function columnNode(name: string): Selectable {
  return { kind: "column", name }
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
    const replaced = "kind" in value ? replacement(value as Selectable) : null
    // Type nodes also have a `kind` but are not expressions, so they are skipped.
    return (
      replaced ??
      Object.fromEntries(Object.entries(value).map(([key, part]) => [key, key === "type" ? part : copy(part)]))
    )
  }
  return copy(node) as Selectable
}

export function replaceColumns(node: Selectable, replacement: (name: string) => Selectable): Selectable {
  return replaceNodes(node, (each) => (each.kind === "column" ? replacement(each.name) : null))
}

/** Returns the node and all its descendants. */
export function nodesIn(node: Selectable): Selectable[] {
  const nodes: Selectable[] = []
  replaceNodes(node, (each) => {
    nodes.push(each)
    return null
  })
  return nodes
}

/** Returns the distinct column names in the expression, from left to right. */
export function columnsIn(node: Selectable): string[] {
  return [...new Set(nodesIn(node).flatMap((each) => (each.kind === "column" ? [each.name] : [])))]
}

/**
 * Prints the expression as CQL that parses back to the same tree. No parentheses are added, because the tree already
 * has them as one-element tuples.
 */
export function expressionCql(node: Selectable): string {
  const list = (nodes: readonly Selectable[]): string => nodes.map(expressionCql).join(", ")
  switch (node.kind) {
    case "constant":
    case "null":
    case "marker":
      return termCql(node)
    case "column":
      return quoteIdentifier(node.name)
    case "countRows":
      return "count(*)"
    case "cellAttribute":
      return `${node.attribute}(${expressionCql(node.operand)})`
    case "field":
      return `${expressionCql(node.operand)}.${quoteIdentifier(node.field)}`
    case "element":
      return `${expressionCql(node.operand)}[${expressionCql(node.key)}]`
    case "slice":
      return `${expressionCql(node.operand)}[${[node.from, node.to].map((bound) => (bound === null ? "" : expressionCql(bound))).join(" .. ")}]`
    case "list":
      return `[${list(node.elements)}]`
    case "set":
      return `{${list(node.elements)}}`
    case "tuple":
      return `(${list(node.elements)})`
    case "map":
      return `{${node.entries.map(({ key, value }) => `${expressionCql(key)}: ${expressionCql(value)}`).join(", ")}}`
    case "udt":
      return `{${node.fields.map(({ name, value }) => `${quoteIdentifier(name)}: ${expressionCql(value)}`).join(", ")}}`
    case "function":
      return `${functionNameCql(node.name)}(${list(node.arguments)})`
    case "typeHint":
      return `(${typeNodeText(node.type)}) ${expressionCql(node.operand)}`
    case "cast":
      return `CAST(${expressionCql(node.operand)} AS ${typeNodeText(node.type)})`
    case "arithmetic":
      return `${expressionCql(node.left)} ${node.operator} ${expressionCql(node.right)}`
    case "negation":
      return negatedCql(expressionCql(node.operand))
  }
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
