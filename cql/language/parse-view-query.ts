// Parses the query of a view definition.
import { SyntaxError } from "../errors.ts"
import type { Selector } from "./ast-dml.ts"
import type { ViewQuery } from "./ast-schema.ts"
import { type From, parseFrom } from "./parse-from.ts"
import { parseQualifiedColumn } from "./parse-joins.ts"
import { parseWhere } from "./parse-relations.ts"
import type { Selectable } from "./ast-terms.ts"
import { parseHaving, takeClause } from "./parse-select.ts"
import { parseSelectable, parseSelector, parseSelectors, parseSum, takeDistinct } from "./parse-selectables.ts"
import { parseColumn } from "./parse-tables.ts"
import {
  allowingWindows,
  isWindowCall,
  parseRankingClauses,
  takeNamedWindows,
  withNamedWindows,
} from "./parse-windows.ts"
import type { TokenStream } from "./token-stream.ts"
import { parseSetOperators } from "./parse-set-operators.ts"
import { TOKEN } from "./tokens.ts"
import { checkTreeDepth } from "./tree-depth.ts"
import { parseWith } from "./parse-with.ts"

export { queriesIn, tablesIn } from "./query-tree.ts"

const WORDS_AFTER_FROM = ["where", "union", "intersect", "except", "order", "with"]

interface SelectList extends Pick<ViewQuery, "selectors" | "hasStar" | "starIndex" | "starAt"> {
  /** The `t` of `t.*`. */
  readonly starred: string | null
}

export function parseViewQuery(stream: TokenStream): ViewQuery {
  if (!stream.isSql) return parseOneSelect(stream)
  const parseBody = (): ViewQuery => parseSetOperators(stream, parseOneSelect, parseSubquery)
  const { parseSubquery: outer, allowsWindows } = stream
  Object.assign(stream, { parseSubquery, allowsWindows: false })
  const query = stream.takeWord("with") ? parseWith(stream, parseSubquery, parseBody) : parseBody()
  Object.assign(stream, { parseSubquery: outer, allowsWindows })
  return query
}

function parseOneSelect(stream: TokenStream): ViewQuery {
  stream.expectWord("select")
  const distinct = parseDistinct(stream)
  const { starred, ...selection } = parseSelectList(stream)
  const from = parseFromClause(stream)
  if (starred !== null && from.join === undefined && starred !== (from.alias ?? from.baseTable.name))
    throw new SyntaxError(`${starred}.* must name the only table in FROM: select *, or list the columns`)
  const parseName = from.join === undefined ? parseColumn : parseQualifiedColumn
  const where = stream.takeWord("where") ? parseWhere(stream, parseName) : []
  const groupBy = parseGroupBy(stream)
  const having = parseHaving(stream)
  const windows = takeNamedWindows(stream, parseSelectable, parseSum)
  const ranking = stream.isSql ? parseRankingClauses(stream, parseSelectable) : {}
  const join = starred === null || from.join === undefined ? {} : { join: { ...from.join, starred } }
  const unnest =
    starred === null || from.unnest?.alias === undefined
      ? {}
      : { unnest: { ...from.unnest, isOutsideStar: true as const } }
  const query = { ...distinct, ...selection, ...from, ...join, ...unnest, where, groupBy, ...having, ...ranking }
  if (!stream.isSql) return query
  // The rest of the parser walks the query recursively.
  if (stream.hasManyLinks) checkTreeDepth(query)
  return { ...query, ...withNamedWindows({ ...selection, ...ranking }, windows) }
}

function parseFromClause(stream: TokenStream): From {
  const isEnd = stream.kind() === TOKEN.end || stream.isSymbol(")") || stream.isSymbol(";")
  if (stream.isSql && (isEnd || WORDS_AFTER_FROM.some((word) => stream.isWord(word))))
    return { baseTable: { keyspace: null, name: "" }, hasNoFrom: true }
  stream.expectWord("from")
  return parseFrom(stream, parseSubquery)
}

function parseGroupBy(stream: TokenStream): Selectable[] {
  return takeClause(stream, "group") ? stream.list(parseSelectable) : []
}

export function parseDistinct(stream: TokenStream): Pick<ViewQuery, "distinctOn" | "isDistinct"> {
  const isStar = stream.isSymbol("*", 1) && (stream.isWord("from", 2) || stream.isSymbol(",", 2))
  if (stream.isSql && isStar && stream.takeWord("distinct")) return { isDistinct: true }
  if (!takeDistinct(stream)) return {}
  if (!stream.takeWord("on")) return { isDistinct: true }
  stream.expectSymbol("(")
  const distinctOn = stream.list(parseSelectable)
  stream.expectSymbol(")")
  return { distinctOn }
}

export function parseSelectList(stream: TokenStream): SelectList {
  const markOfStar = (): Pick<ViewQuery, "starAt"> =>
    stream.marksStars && stream.isSymbol("*") ? { starAt: stream.at } : {}
  if (!stream.isSql) return { ...markOfStar(), selectors: parseSelectors(stream), starred: null }
  const selectors: Selector[] = []
  let starred: string | null = null
  let hasStar = false
  let starIndex = 0
  let mark = {}
  do {
    if (!hasStar && stream.isSymbol(".", 1) && stream.isSymbol("*", 2)) {
      starred = stream.identifier()
      stream.next()
    }
    if (!hasStar) mark = markOfStar()
    if (!hasStar) starIndex = selectors.length
    if (!hasStar && stream.takeSymbol("*")) hasStar = true
    else selectors.push(parseSqlSelector(stream))
  } while (stream.takeSymbol(","))
  if (selectors.length === 0) return { selectors: null, starred, ...mark }
  return hasStar ? { selectors, hasStar, starIndex, starred, ...mark } : { selectors, starred }
}

/** A window function needs no AS before its alias. Without an alias, its column is named after the function. */
function parseSqlSelector(stream: TokenStream): Selector {
  const selector = allowingWindows(stream, parseSelector)
  const { selectable, alias } = selector
  if (alias !== null || !isWindowCall(selectable)) return selector
  const name = selectable.kind === "countRows" ? "count" : selectable.name.name
  return { ...selector, alias: stream.isIdentifier() ? stream.identifier() : name }
}

export function parseSubquery(stream: TokenStream): ViewQuery {
  stream.expectSymbol("(")
  stream.enter()
  const subquery = parseViewQuery(stream)
  stream.leave()
  stream.expectSymbol(")")
  return subquery
}
