// Tells the selectors whose value does not depend on a row from those whose value does.
import type { Selectable, Term } from "./ast-terms.ts"

/** Whether the node consists only of literals and bind markers. */
export function isTerm(node: Selectable): node is Term {
  return isLiteralOf(node, isTerm)
}

/** Whether the node is valid where CQL expects a value. Unlike `isTerm`, this allows calls, casts and arithmetic. */
export function isCqlTerm(node: Selectable): node is Term {
  switch (node.kind) {
    case "function":
      return node.filter === undefined && node.arguments.every(isCqlTerm)
    case "typeHint":
    case "cast":
    case "negation":
      return isCqlTerm(node.operand)
    case "arithmetic":
      return isCqlTerm(node.left) && isCqlTerm(node.right)
    default:
      return isLiteralOf(node, isCqlTerm)
  }
}

/** Whether the node is a string or NULL, which in SQL can have any type. */
export function isUnknownLiteral(node: Selectable): boolean {
  return node.kind === "null" || (node.kind === "constant" && node.type === "string")
}

function isLiteralOf(node: Selectable, isPart: (part: Selectable) => boolean): boolean {
  switch (node.kind) {
    case "constant":
    case "null":
    case "marker":
      return true
    case "list":
    case "set":
    case "tuple":
      return node.elements.every(isPart)
    case "map":
      return node.entries.every(({ key, value }) => isPart(key) && isPart(value))
    case "udt":
      return node.fields.every(({ value }) => isPart(value))
    default:
      return false
  }
}
