// Parses JOIN in a view definition.
import { QUALIFIER_MARK, type JoinStep, type ViewQuery } from "./ast-schema.ts"
import { parseQualifiedName } from "./parse-types.ts"
import { isWindowClause } from "./parse-windows.ts"
import type { TokenStream } from "./token-stream.ts"
import type { Selectable } from "./ast-terms.ts"
import { allOf, sqlNode } from "./conditions.ts"
import { parseSelectable } from "./parse-selectables.ts"

/** Keywords that may follow a table name. They are read as an alias only after AS. */
const JOIN_WORDS = ["join", "inner", "left", "right", "cross", "natural", "outer"]
const CLAUSE_WORDS = ["group", "having", "qualify", "offset", "fetch", "union", "intersect", "except"]

/** Parses a query in parentheses. */
export type SubqueryParser = (stream: TokenStream) => ViewQuery

/**
 * Parses `[NATURAL] [INNER | {LEFT | RIGHT | FULL} [OUTER]] JOIN t [[AS] b] [ON ... | USING (...)]`, or
 * `{, | CROSS JOIN} t [[AS] b]`. A subquery may follow LATERAL.
 */
export function takeJoin(stream: TokenStream, parseSubquery: SubqueryParser): JoinStep | null {
  const parseTable = (isLast: boolean): Pick<JoinStep, "table" | "subquery" | "isLateral" | "alias"> => {
    const parseAlias = (): string | null => (isLast ? (takeLastAlias(stream).alias ?? null) : takeAlias(stream))
    const isLateral = stream.isSql && stream.isSymbol("(", 1) && stream.takeWord("lateral")
    if (!stream.isSql || !stream.isSymbol("("))
      return { table: parseQualifiedName(stream, "table"), alias: parseAlias() }
    const [query, alias] = [parseSubquery(stream), parseAlias()]
    const subquery = { ...query, ...takeColumnNames(stream) }
    return { table: query.baseTable, subquery, ...(isLateral ? { isLateral } : {}), alias }
  }
  if (stream.isSql && (stream.takeSymbol(",") || stream.takeWords("cross", "join")))
    return { isOuter: false, ...parseTable(true), on: null }
  const start = stream.at
  const isNatural = stream.isSql && stream.takeWord("natural")
  const kind = (stream.isSql ? ["left", "right", "full"] : ["left"]).find((word) => stream.takeWord(word))
  stream.takeWord(kind === undefined ? "inner" : "outer")
  if (!stream.takeWord("join")) {
    stream.reset(start)
    return null
  }
  const sides = {
    isOuter: kind === "left" || kind === "full",
    ...(kind === "right" || kind === "full" ? { keepsRight: true as const } : {}),
  }
  if (isNatural) return { ...sides, isNatural, ...parseTable(true), on: null }
  const step = { ...sides, ...parseTable(false) }
  if (stream.isSql && stream.takeWord("using")) {
    stream.expectSymbol("(")
    const using = stream.list(() => stream.identifier())
    stream.expectSymbol(")")
    return { ...step, on: null, using }
  }
  stream.expectWord("on")
  return { ...step, on: stream.isSql ? parseSelectable(stream) : parseEqualities(stream) }
}

function parseEqualities(stream: TokenStream): Selectable {
  const column = (): Selectable => ({ kind: "column", name: parseQualifiedColumn(stream) })
  const equalities: Selectable[] = []
  do {
    const first = column()
    stream.expectSymbol("=")
    equalities.push(sqlNode("=", [first, column()]))
  } while (stream.takeWord("and"))
  return allOf(equalities)
}

/** Parses the optional `(a, b)` after the name of a query. */
export function takeColumnNames(stream: TokenStream): Pick<ViewQuery, "columnNames"> {
  if (!stream.takeSymbol("(")) return {}
  const columnNames = stream.list(() => stream.identifier())
  stream.expectSymbol(")")
  return { columnNames }
}

/** Parses an optional alias at the end of FROM. */
export function takeLastAlias(stream: TokenStream): Pick<ViewQuery, "alias"> {
  const alias = CLAUSE_WORDS.some((word) => stream.isWord(word)) ? null : takeAlias(stream)
  return alias === null ? {} : { alias }
}

export function takeAlias(stream: TokenStream): string | null {
  if (isWindowClause(stream)) return null
  const hasAlias = stream.takeWord("as") || (stream.isIdentifier() && !JOIN_WORDS.some((word) => stream.isWord(word)))
  return hasAlias ? stream.identifier() : null
}

/** Parses `column` or `table.column`. The latter is returned with QUALIFIER_MARK in place of the dot. */
export function parseQualifiedColumn(stream: TokenStream): string {
  const name = stream.identifier()
  return stream.takeSymbol(".") ? name + QUALIFIER_MARK + stream.identifier() : name
}
