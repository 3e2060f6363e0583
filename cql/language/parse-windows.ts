// Parses the clauses with which a view definition ranks rows: OVER, ORDER BY, LIMIT, OFFSET and FETCH.
import { SyntaxError } from "../errors.ts"
import type { RowLimit, ViewQuery } from "./ast-schema.ts"
import type { FunctionNode, Selectable, SortKey } from "./ast-terms.ts"
import type { TokenStream } from "./token-stream.ts"

type Parse = (stream: TokenStream) => Selectable

const RANKING_FUNCTIONS = ["row_number", "rank", "dense_rank"] as const
export type RankingFunction = (typeof RANKING_FUNCTIONS)[number]
export type RankingCall = FunctionNode<Selectable> & { readonly name: { readonly name: RankingFunction } }

/** Whether the node calls a ranking function, with or without OVER. */
export function isRankingCall(node: Selectable): node is RankingCall {
  if (node.kind !== "function" || node.arguments.length > 0 || node.filter !== undefined) return false
  return node.name.keyspace === null && RANKING_FUNCTIONS.some((name) => name === node.name.name)
}

/** Runs `parse` with OVER allowed. */
export function allowingWindows<T>(stream: TokenStream, parse: (stream: TokenStream) => T): T {
  stream.allowsWindows = true
  const result = parse(stream)
  stream.allowsWindows = false
  return result
}

/** Parses an optional OVER (...) after a call. */
export function withWindow(stream: TokenStream, call: Selectable, parse: Parse): Selectable {
  if (!stream.allowsWindows || !isRankingCall(call) || !stream.takeWord("over")) return call
  stream.allowsWindows = false
  stream.expectSymbol("(")
  const partitionBy = stream.takeWords("partition", "by") ? stream.list(parse) : []
  const orderBy = parseOrderBy(stream, parse)
  stream.expectSymbol(")")
  stream.allowsWindows = true
  return { ...call, over: { partitionBy, orderBy } }
}

/** Parses the optional clauses that follow HAVING. */
export function parseRankingClauses(
  stream: TokenStream,
  parse: Parse,
): Pick<ViewQuery, "qualify" | "orderBy" | "limit"> {
  const qualify = stream.takeWord("qualify") ? { qualify: allowingWindows(stream, parse) } : {}
  const orderBy = parseOrderBy(stream, parse)
  const limit = parseLimit(stream)
  return { ...qualify, ...(orderBy.length === 0 ? {} : { orderBy }), ...(limit === null ? {} : { limit }) }
}

function parseOrderBy(stream: TokenStream, parse: Parse): SortKey[] {
  if (!stream.takeWords("order", "by")) return []
  return stream.list(() => {
    const expression = parse(stream)
    const descending = stream.takeWord("desc")
    if (!descending) stream.takeWord("asc")
    if (stream.isWord("nulls"))
      throw new SyntaxError(
        "Materialized views cannot have NULLS FIRST or NULLS LAST, because they leave out rows with a null in ORDER BY: remove the clause",
      )
    return { expression, descending }
  })
}

/** `LIMIT n [OFFSET m]`, or `[OFFSET m ROWS] FETCH FIRST [n] ROWS ONLY | WITH TIES`. */
function parseLimit(stream: TokenStream): RowLimit | null {
  const takeRows = (): boolean => stream.takeWord("rows") || stream.takeWord("row")
  const takeOffset = (): number => (stream.takeWord("offset") ? Number(stream.integer()) : 0)
  if (stream.takeWord("limit")) return { count: Number(stream.integer()), offset: takeOffset(), withTies: false }
  if (!stream.isWord("offset") && !stream.isWord("fetch")) return null
  const offset = takeOffset()
  takeRows()
  stream.expectWord("fetch")
  if (!stream.takeWord("next")) stream.expectWord("first")
  const count = stream.isWord("row") || stream.isWord("rows") ? 1 : Number(stream.integer())
  if (!takeRows()) throw stream.mismatch("K_ROWS")
  const withTies = stream.takeWords("with", "ties")
  if (!withTies) stream.expectWord("only")
  return { count, offset, withTies }
}
