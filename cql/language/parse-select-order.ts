// Parses the clauses that order and limit the result of a SELECT. A query on a view may use their SQL forms:
//
//   ORDER BY expression [ASC | DESC] [NULLS {FIRST | LAST}], ...
//   LIMIT {n | ALL}, or FETCH {FIRST | NEXT} [n] ROWS ONLY
//   OFFSET m [ROWS], before or after the limit
import { SyntaxError } from "../errors.ts"
import type { Ordering, ResultOrdering, SelectStatement } from "./ast-dml.ts"
import type { Term } from "./ast-terms.ts"
import { parseSelectable } from "./parse-selectables.ts"
import { parseIntegerOrMarker, parseTerm } from "./parse-terms.ts"
import { parseSortKey } from "./parse-windows.ts"
import type { TokenStream } from "./token-stream.ts"
import { TOKEN } from "./tokens.ts"

const ONE: Term = { kind: "constant", type: "integer", text: "1" }

/** Parses the terms after ORDER BY. */
export function parseOrder(stream: TokenStream): Pick<SelectStatement, "orderBy" | "sortBy"> {
  if (!stream.isSql || stream.isWord("ann", stream.isSymbol(".", 1) ? 3 : 1))
    return { orderBy: stream.list(parseOrdering) }
  const sortBy = stream.list((): ResultOrdering => {
    const isQualified = stream.isSymbol(".", 1)
    return { ...parseSortKey(stream, parseSelectable), ...(isQualified && { isQualified }) }
  })
  const orderBy = sortBy.flatMap(({ expression, nullsFirst, ...rest }) =>
    expression.kind === "column" && nullsFirst === undefined ? { column: expression.name, ...rest, ann: null } : [],
  )
  return orderBy.length === sortBy.length ? { orderBy } : { orderBy: [], sortBy }
}

export function parseLimitAndOffset(stream: TokenStream): Pick<SelectStatement, "limit" | "offset"> {
  if (!stream.isSql) return { limit: stream.takeWord("limit") ? parseIntegerOrMarker(stream) : null }
  const leading = parseOffset(stream)
  const limit = parseSqlLimit(stream)
  const offset = leading ?? parseOffset(stream)
  return offset === null ? { limit } : { limit, offset }
}

/** Whether OFFSET or FETCH begins a clause here. Both are also valid aliases. */
export function startsOffsetOrFetch(stream: TokenStream): boolean {
  if (stream.isWord("fetch")) return stream.isWord("first", 1) || stream.isWord("next", 1)
  const isCount = stream.kind(1) === TOKEN.integer || ["?", ":", "-"].some((symbol) => stream.isSymbol(symbol, 1))
  return stream.isWord("offset") && isCount
}

function parseOrdering(stream: TokenStream): Ordering {
  const column = stream.columnName()
  const ann = stream.takeWords("ann", "of") ? parseTerm(stream) : null
  const descending = stream.takeWord("desc")
  if (!descending) stream.takeWord("asc")
  return { column, descending, ann }
}

function parseOffset(stream: TokenStream): Term | null {
  if (!stream.takeWord("offset")) return null
  const offset = parseIntegerOrMarker(stream)
  takeRows(stream)
  return offset
}

function parseSqlLimit(stream: TokenStream): Term | null {
  if (stream.takeWord("limit")) return stream.takeWord("all") ? null : parseIntegerOrMarker(stream)
  if (!stream.takeWord("fetch")) return null
  if (!stream.takeWord("next")) stream.expectWord("first")
  const count = stream.isWord("row") || stream.isWord("rows") ? ONE : parseIntegerOrMarker(stream)
  if (!takeRows(stream)) throw stream.mismatch("K_ROWS")
  if (stream.takeWords("with", "ties"))
    throw new SyntaxError("WITH TIES needs a constant count, and PREVIEW or a view that Cassandra would refuse")
  stream.expectWord("only")
  return count
}

function takeRows(stream: TokenStream): boolean {
  return stream.takeWord("rows") || stream.takeWord("row")
}
