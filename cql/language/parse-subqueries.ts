// Parses the subqueries in the expressions of a view definition. IN is `= ANY`, and ALL is the negation of ANY with the
// opposite comparison. Each function returns null, and consumes nothing, if no subquery follows.
import type { ComparisonOperator } from "./ast-relations.ts"
import type { ViewQuery } from "./ast-view-query.ts"
import type { Selectable, SubqueryNode } from "./ast-terms.ts"
import { TRUE_NODE, sqlNode } from "./conditions.ts"
import type { TokenStream } from "./token-stream.ts"
import { TOKEN } from "./tokens.ts"

const OPPOSITE = { "=": "!=", "!=": "=", "<": ">=", "<=": ">", ">": "<=", ">=": "<" } as const
const WORDS_AFTER_QUERIES = ["union", "intersect", "except", "order", "limit", "offset", "fetch"]

/** Parses `(query)`, `ARRAY (query)` or `EXISTS (query)`. */
export function takeSubquery(stream: TokenStream): Selectable | null {
  if (startsQuery(stream, 0)) return parseNode(stream)
  if (startsQuery(stream, 1) && stream.takeWord("array")) return { ...parseNode(stream), isArray: true }
  if (!startsQuery(stream, 1) || !stream.takeWord("exists")) return null
  const written = parseNode(stream).query as ViewQuery
  // The view does not depend on the columns of this star.
  const isStar =
    "from" in written && written.orderBy === undefined && written.selectors.every((each) => "starOf" in each)
  const selectors = [{ selectable: TRUE_NODE, alias: null, text: "true" }]
  return { kind: "subquery", query: isStar ? { ...written, selectors } : written, test: "exists" }
}

/** Parses `(query)` after `operand [NOT] IN`. */
export function takeInSubquery(stream: TokenStream, operand: Selectable, isNegated: boolean): Selectable | null {
  return startsQuery(stream, 0) ? parseAny(stream, operand, "=", isNegated) : null
}

/** Parses `{ANY | SOME | ALL} (query)` after a comparison operator. */
export function takeQuantified(
  stream: TokenStream,
  operand: Selectable,
  operator: ComparisonOperator,
): Selectable | null {
  if (!startsQuery(stream, 1)) return null
  if (stream.takeWord("all")) return parseAny(stream, operand, OPPOSITE[operator], true)
  return stream.takeWord("any") || stream.takeWord("some") ? parseAny(stream, operand, operator, false) : null
}

function parseAny(
  stream: TokenStream,
  operand: Selectable,
  operator: ComparisonOperator,
  isNegated: boolean,
): Selectable {
  const node = { ...parseNode(stream), test: { operand, operator } }
  return isNegated ? sqlNode("not", [node]) : node
}

function parseNode(stream: TokenStream): SubqueryNode {
  return { kind: "subquery", query: stream.parseSubquery?.(stream) }
}

/** Tells `((SELECT ...) UNION ...)` from an expression such as `((SELECT ...) + 1)`. */
export function startsQuery(stream: TokenStream, ahead: number): boolean {
  if (stream.parseSubquery === null) return false
  let at = ahead
  while (stream.isSymbol("(", at)) at++
  const isValues = stream.isWord("values", at) && stream.isSymbol("(", at + 1)
  if (at === ahead || !(isValues || stream.isWord("select", at) || stream.isWord("with", at))) return false
  // Each of the inner parentheses has to be followed by more of a query.
  for (let open = at - ahead - 1, depth = 0; open > 0 && stream.kind(at) !== TOKEN.end; at++) {
    depth += Number(stream.isSymbol("(", at)) - Number(stream.isSymbol(")", at))
    if (depth >= 0) continue
    if (!stream.isSymbol(")", at + 1) && !WORDS_AFTER_QUERIES.some((word) => stream.isWord(word, at + 1))) return false
    depth = 0
    open--
  }
  return true
}
