// Parses JOIN in a view definition.
import { SyntaxError } from "../errors.ts"
import { QUALIFIER_MARK, type JoinStep, type ViewQuery } from "./ast-schema.ts"
import { parseQualifiedName, parseTableName } from "./parse-types.ts"
import { isWindowClause } from "./parse-windows.ts"
import type { TokenStream } from "./token-stream.ts"
import type { Selectable } from "./ast-terms.ts"
import { allOf, sqlNode } from "./conditions.ts"
import { parseSelectable } from "./parse-selectables.ts"

/** Keywords that may follow a table name. They are read as an alias only after AS. */
const JOIN_WORDS = ["join", "inner", "left", "right", "cross", "natural", "outer"]
const CLAUSE_WORDS = ["group", "having", "qualify", "offset", "fetch", "union", "intersect", "except"]

/** Parses a query in parentheses. */
type SubqueryParser = (stream: TokenStream) => ViewQuery

/** Parses what follows FROM: `s [[AS] a]`, and its joins. Only the SQL grammar allows more than one. */
export function parseFrom(
  stream: TokenStream,
  parseSubquery: SubqueryParser,
): Pick<ViewQuery, "baseTable" | "alias" | "join"> {
  const start = stream.at
  const baseTable = parseQualifiedName(stream, "table")
  const isFollowedBySql = stream.isSymbol(")") || isWindowClause(stream)
  const leftAlias = takeAlias(stream)
  const steps = takeJoins(stream, parseSubquery)
  if (steps.length === 0) {
    stream.reset(start)
    if (!stream.isSql || (leftAlias === null && !isFollowedBySql)) return { baseTable: parseTableName(stream) }
    return { baseTable: parseQualifiedName(stream, "table"), ...takeLastAlias(stream) }
  }
  return { baseTable, join: { leftAlias, steps } }
}

export function takeJoins(stream: TokenStream, parseSubquery: SubqueryParser): JoinStep[] {
  const steps: JoinStep[] = []
  for (let hasComma = false; stream.isSql || steps.length === 0;) {
    hasComma ||= stream.isSymbol(",")
    const step = takeJoin(stream, parseSubquery)
    if (step === null) break
    // A comma binds more loosely than JOIN, which matters only here.
    if (hasComma && step.keepsRight === true)
      throw new SyntaxError(
        "Materialized views cannot have RIGHT JOIN or FULL JOIN after a comma: move the tables before the comma to the end of FROM",
      )
    steps.push(step)
  }
  return steps
}

/**
 * Parses `[NATURAL] [INNER | {LEFT | RIGHT | FULL} [OUTER]] JOIN t [[AS] b] [ON ... | USING (...)]`, or
 * `{, | CROSS JOIN} t [[AS] b]`. A subquery may follow LATERAL.
 */
function takeJoin(stream: TokenStream, parseSubquery: SubqueryParser): JoinStep | null {
  const parseTable = (): Pick<JoinStep, "table" | "subquery" | "isLateral"> => {
    const isLateral = stream.isSql && stream.isSymbol("(", 1) && stream.takeWord("lateral")
    if (!stream.isSql || !stream.isSymbol("(")) return { table: parseQualifiedName(stream, "table") }
    const subquery = parseSubquery(stream)
    return { table: subquery.baseTable, subquery, ...(isLateral ? { isLateral } : {}) }
  }
  if (stream.isSql && (stream.takeSymbol(",") || stream.takeWords("cross", "join"))) {
    return { isOuter: false, ...parseTable(), alias: takeLastAlias(stream).alias ?? null, on: null }
  }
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
  if (isNatural) return { ...sides, isNatural, ...parseTable(), alias: takeLastAlias(stream).alias ?? null, on: null }
  const step = { ...sides, ...parseTable(), alias: takeAlias(stream) }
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

/** Parses an optional alias at the end of FROM. */
export function takeLastAlias(stream: TokenStream): Pick<ViewQuery, "alias"> {
  const alias = CLAUSE_WORDS.some((word) => stream.isWord(word)) ? null : takeAlias(stream)
  return alias === null ? {} : { alias }
}

function takeAlias(stream: TokenStream): string | null {
  if (isWindowClause(stream)) return null
  const hasAlias = stream.takeWord("as") || (stream.isIdentifier() && !JOIN_WORDS.some((word) => stream.isWord(word)))
  return hasAlias ? stream.identifier() : null
}

/** Parses `column` or `table.column`. The latter is returned with QUALIFIER_MARK in place of the dot. */
export function parseQualifiedColumn(stream: TokenStream): string {
  const name = stream.identifier()
  return stream.takeSymbol(".") ? name + QUALIFIER_MARK + stream.identifier() : name
}
