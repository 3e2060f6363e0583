import type { GroupCondition, SelectStatement } from "./ast-dml.ts"
import { parseOperator, parseSelectWhere } from "./parse-relations.ts"
import { parseLimitAndOffset, parseOrder, startsOffsetOrFetch } from "./parse-select-order.ts"
import { parseSelectable, parseSelectors } from "./parse-selectables.ts"
import { parseIntegerOrMarker, parseTerm } from "./parse-terms.ts"
import { parseQualifiedName, parseTableName } from "./parse-types.ts"
import type { TokenStream } from "./token-stream.ts"
import { TOKEN } from "./tokens.ts"
import { TRUE_NODE, conjunctsOf } from "./conditions.ts"
import { parseCqlOrSql } from "./sql-fallback.ts"
import type { Selectable } from "./ast-terms.ts"

/** Parses the rest of a statement after SELECT. If it `isNested`, a parenthesis may follow the table. */
export function parseSelect(stream: TokenStream, isNested = false): SelectStatement {
  const json = takeModifier(stream, "json")
  const distinct = takeModifier(stream, "distinct")
  const { selectors, table } = stream.isSql ? parseAliasedSource(stream) : parseSource(stream, isNested)
  const where = stream.takeWord("where") ? parseSelectWhere(stream) : []
  const groupBy = takeClause(stream, "group") ? stream.list(parseSelectable) : []
  const having = parseHaving(stream)
  const order = takeClause(stream, "order") ? parseOrder(stream) : { orderBy: [] }
  let perPartitionLimit = null
  if (stream.takeWord("per")) {
    stream.expectWord("partition")
    stream.expectWord("limit")
    perPartitionLimit = parseIntegerOrMarker(stream)
  }
  const limits = parseLimitAndOffset(stream)
  const allowFiltering = stream.takeWord("allow")
  if (allowFiltering) stream.expectWord("filtering")
  return {
    kind: "select",
    json,
    distinct,
    selectors,
    table,
    where,
    groupBy,
    ...having,
    ...order,
    perPartitionLimit,
    ...limits,
    allowFiltering,
  }
}

type Source = Pick<SelectStatement, "selectors" | "table">

function parseSource(stream: TokenStream, isNested: boolean): Source {
  const selectors = parseSelectors(stream)
  stream.expectWord("from")
  return { selectors, table: isNested ? parseQualifiedName(stream, "table") : parseTableName(stream) }
}

/** The selectors precede the alias that qualifies their columns, so they are parsed again once it is known. */
function parseAliasedSource(stream: TokenStream): Source {
  const backtrack = stream.checkpoint()
  const isQualifiedStar = stream.isSymbol(".", 1) && stream.isSymbol("*", 2)
  const parse = (): Source => {
    if (isQualifiedStar) stream.skipTableAlias()
    const selectors = parseSelectors(stream)
    stream.expectWord("from")
    const table = parseQualifiedName(stream, "table")
    const isBypass = stream.dialect.hasBypassCache && stream.isWord("bypass") && stream.isWord("cache", 1)
    const isClause =
      isBypass || startsOffsetOrFetch(stream) || ["group", "having", "per"].some((word) => stream.isWord(word))
    const hasAlias = stream.takeWord("as") || (stream.isIdentifier() && !isClause)
    stream.tableAlias = hasAlias ? stream.identifier() : stream.tableQualifier
    return { selectors, table }
  }
  stream.tableAlias = isQualifiedStar ? stream.text() : stream.tableQualifier
  const source = parse()
  if (stream.tableAlias === null && !isQualifiedStar) return source
  backtrack()
  return parse()
}

/** Parses an optional HAVING clause. Returns an empty object if there is none. */
export function parseHaving(stream: TokenStream): Pick<SelectStatement, "having"> {
  if (!stream.takeWord("having")) return {}
  return { having: stream.isSql ? parseSqlConditions(stream) : parseGroupConditions(stream) }
}

function parseSqlConditions(stream: TokenStream): GroupCondition[] {
  const { at, markerCount } = stream
  const operand = parseSelectable(stream)
  const text = stream.sourceSince(at)
  const general: GroupCondition[] = [{ operand, operator: "=", values: [TRUE_NODE], text }]
  if (stream.markerCount > markerCount || stream.tableAlias !== null) return general
  // A view stores this text apart from the rest of its definition, and must be validated as it will be read.
  return parseCqlOrSql(text, (alone) => {
    if (alone.isSql) return general
    const conditions = parseGroupConditions(alone)
    alone.expectEnd()
    // The first parse has the positions in the statement.
    const written = conjunctsOf(operand).map((each) => (each.kind === "sql" ? each.operands[0] : undefined))
    return conditions.map((each, index) =>
      JSON.stringify(written[index]) === JSON.stringify(each.operand)
        ? { ...each, operand: written[index] as Selectable }
        : each,
    )
  })
}

function parseGroupConditions(stream: TokenStream): GroupCondition[] {
  const having: GroupCondition[] = []
  do {
    const from = stream.at
    const operand = parseSelectable(stream)
    const isIn = stream.takeWord("in")
    const operator = isIn ? "=" : parseOperator(stream)
    if (isIn) stream.expectSymbol("(")
    const values = isIn ? stream.list(parseTerm) : [parseTerm(stream)]
    if (isIn) stream.expectSymbol(")")
    having.push({ operand, operator, values, text: stream.sourceSince(from) })
  } while (stream.takeWord("and"))
  return having
}

/**
 * Consumes JSON or DISTINCT if it is used as a keyword. Both are also valid column names, so they count as keywords
 * only where selectors follow, as in `JSON -n` and `JSON [a, b]`.
 */
export function takeModifier(stream: TokenStream, word: string): boolean {
  if (!stream.isWord(word) || stream.isWord("from", 1) || stream.isWord("as", 1)) return false
  const isOperand = stream.isSymbol(",", 1) || stream.isSymbol(".", 1) || stream.isSymbol("+", 1) || isSlice(stream, 1)
  const isFactor =
    stream.isSymbol("/", 1) || stream.isSymbol("%", 1) || (stream.isSymbol("*", 1) && !stream.isWord("from", 2))
  return !isOperand && !isFactor && stream.takeWord(word)
}

/** Whether the tokens at look-ahead `start` form a slice, `[a..b]`, rather than a list literal. */
function isSlice(stream: TokenStream, start: number): boolean {
  if (!stream.isSymbol("[", start)) return false
  for (let at = start + 1, depth = 1; depth > 0 && stream.kind(at) !== TOKEN.end; at++) {
    if (depth === 1 && stream.isSymbol("..", at)) return true
    if (stream.isSymbol("[", at)) depth++
    if (stream.isSymbol("]", at)) depth--
  }
  return false
}

/** Consumes `word` followed by BY, as in GROUP BY and ORDER BY. Returns false if the clause is absent. */
export function takeClause(stream: TokenStream, word: string): boolean {
  if (!stream.takeWord(word)) return false
  stream.expectWord("by")
  return true
}
