// Parses the last clause of a SELECT:
//
//   WITH included_indexes = {a, b} AND excluded_indexes = {c} AND CHECK
//
// In a dialect without index hints, the only form is WITH CHECK.
import { SyntaxError } from "../errors.ts"
import type { SelectStatement, TableName } from "./ast-dml.ts"
import { parseProperty } from "./parse-properties.ts"
import { parseQualifiedName } from "./parse-types.ts"
import type { TokenStream } from "./token-stream.ts"

export function withSelectOptions(select: SelectStatement, stream: TokenStream): SelectStatement {
  if (!stream.dialect.hasIndexHints) return stream.takeWords("with", "check") ? { ...select, isChecked: true } : select
  if (!stream.takeWord("with")) return select
  const hints = new Map<string, TableName[]>()
  let isChecked = false
  do {
    if (!isChecked && stream.takeWord("check")) isChecked = true
    else parseHint(stream, hints)
  } while (stream.takeWord("and"))
  const included = hints.get("included_indexes") ?? []
  const excluded = hints.get("excluded_indexes") ?? []
  return {
    ...select,
    ...(isChecked && { isChecked }),
    ...(included.length + excluded.length > 0 && { indexHints: { included, excluded } }),
  }
}

function parseHint(stream: TokenStream, hints: Map<string, TableName[]>): void {
  if (!stream.isWord("included_indexes") && !stream.isWord("excluded_indexes"))
    throw new SyntaxError(`Unknown property '${parseProperty(stream).name}'`)
  const name = stream.identifier()
  stream.expectSymbol("=")
  stream.expectSymbol("{")
  const indexes = stream.isIdentifier() ? stream.list(() => parseQualifiedName(stream, "index")) : []
  stream.expectSymbol("}")
  if (hints.has(name)) throw new SyntaxError(`Multiple definitions for property '${name}'`)
  hints.set(name, indexes)
}
