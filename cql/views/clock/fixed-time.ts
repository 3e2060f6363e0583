// The timestamp literal 'now' in a view's filter is the time of CREATE. The definition is stored with that time in its
// place. Otherwise DESCRIBE would print another view, and query rewrite would take a later 'now' for the same time.
//
// A stored view may still have the literal. A new view keeps it if it also serves as text, or is part of a longer one.
import type { KeyspaceDescriptor } from "../../../data/schema/schema.ts"
import { nativeType } from "../../../data/types/type-name.ts"
import { encodeMs } from "../../functions/time-functions.ts"
import type { Constant } from "../../language/ast-terms.ts"
import { replaceSyntax } from "../../language/query-tree.ts"
import { spanOf, withSpanOf } from "../../language/source-spans.ts"
import { cqlLiteral } from "../../terms/cql-literal.ts"

/** Returns the syntax tree with the time in place of the literals, and the constants that have replaced them. */
export function withFixedTime<T>(
  syntax: T,
  literals: readonly Constant[],
  nowMicros: number,
): { readonly syntax: T; readonly times: readonly Constant[] } {
  const text = cqlLiteral(nativeType("timestamp"), encodeMs(BigInt(Math.floor(nowMicros / 1000)))).slice(1, -1)
  // The compiler evaluates copies, which have the span of their original.
  const times = new Map(literals.map((literal) => [spanOf(literal), withSpanOf(literal, { ...literal, text })]))
  times.delete(undefined)
  return { syntax: replaceSyntax(syntax, (part) => times.get(spanOf(part)) ?? part), times: [...times.values()] }
}

/** Whether the views of both keyspaces compute the same. Each compilation draws new UUIDs. */
export function differInTextOnly(a: KeyspaceDescriptor, b: KeyspaceDescriptor): boolean {
  const planOf = ({ tables }: KeyspaceDescriptor): string =>
    JSON.stringify(tables, (key, value: unknown) => (["whereClause", "queryText", "uuid"].includes(key) ? 0 : value))
  return planOf(a) === planOf(b)
}
