// Parses JOIN in a view definition, and suggests alternatives for SQL features that views do not support.
import { SyntaxError } from "../errors.ts"
import { QUALIFIER_MARK, type JoinStep, type ViewQuery } from "./ast-schema.ts"
import { parseQualifiedName, parseTableName } from "./parse-types.ts"
import type { TokenStream } from "./token-stream.ts"
import { TOKEN } from "./tokens.ts"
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
  const endsSubquery = stream.isSymbol(")")
  const leftAlias = takeAlias(stream)
  const steps = takeJoins(stream, parseSubquery)
  if (steps.length === 0) {
    stream.reset(start)
    if (!stream.isSql || (leftAlias === null && !endsSubquery)) return { baseTable: parseTableName(stream) }
    return { baseTable: parseQualifiedName(stream, "table"), ...takeLastAlias(stream) }
  }
  return { baseTable, join: { leftAlias, steps } }
}

export function takeJoins(stream: TokenStream, parseSubquery: SubqueryParser): JoinStep[] {
  const steps: JoinStep[] = []
  const take = (): JoinStep | null => takeJoin(stream, parseSubquery)
  for (let step = take(); step !== null; step = stream.isSql ? take() : null) steps.push(step)
  return steps
}

/** Parses `[INNER | LEFT [OUTER]] JOIN t [[AS] b] {ON ... | USING (...)}`, or `{, | CROSS JOIN} t [[AS] b]`. */
function takeJoin(stream: TokenStream, parseSubquery: SubqueryParser): JoinStep | null {
  const parseTable = (): Pick<JoinStep, "table" | "subquery"> => {
    if (!stream.isSql || !stream.isSymbol("(")) return { table: parseQualifiedName(stream, "table") }
    const subquery = parseSubquery(stream)
    return { table: subquery.baseTable, subquery }
  }
  if (stream.isSql && (stream.takeSymbol(",") || stream.takeWords("cross", "join"))) {
    return { isOuter: false, ...parseTable(), alias: takeLastAlias(stream).alias ?? null, on: null }
  }
  const start = stream.at
  const isOuter = stream.takeWord("left")
  stream.takeWord(isOuter ? "outer" : "inner")
  if (!stream.takeWord("join")) {
    stream.reset(start)
    return null
  }
  const step = { isOuter, ...parseTable(), alias: takeAlias(stream) }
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
  const hasAlias = stream.takeWord("as") || (stream.isIdentifier() && !JOIN_WORDS.some((word) => stream.isWord(word)))
  return hasAlias ? stream.identifier() : null
}

/** Parses `column` or `table.column`. The latter is returned with QUALIFIER_MARK in place of the dot. */
export function parseQualifiedColumn(stream: TokenStream): string {
  const name = stream.identifier()
  return stream.takeSymbol(".") ? name + QUALIFIER_MARK + stream.identifier() : name
}

/**
 * Advice for unsupported SQL. Each pattern is matched against the statement's words and symbols, joined by spaces, and
 * the first match wins.
 */
type Advice = readonly (readonly [RegExp, string])[]

const SQL_ADVICE: Advice = [
  [
    / left( outer)? join( lateral)? unnest \(/,
    "Materialized views cannot have LEFT JOIN UNNEST: use CROSS JOIN UNNEST, and a second view with WHERE collection IS NULL for the rows without elements",
  ],
  [
    / (unnest|hop|tumble) \(.* unnest \(/,
    "A materialized view can have only one UNNEST, hop() or tumble(): create a view for each, or group by floor(time, 10s) for windows that do not overlap",
  ],
  [
    /^(?=.* (unnest|hop|tumble) \().* join (?!(lateral )?unnest )/,
    "A materialized view cannot combine JOIN with UNNEST, hop() or tumble(): create a view for each",
  ],
  [/ unnest \(/, "UNNEST follows a table or view: FROM t, UNNEST(collection) [WITH ORDINALITY] AS e(name, ...)"],
  [
    / (hop|tumble) \(/,
    "Windows are written FROM hop(t, time, 2s, 10s), with the slide before the size, or FROM tumble(t, time, 10s)",
  ],
  [/ with \w+ as \( select /, "Materialized views cannot name a query with WITH: write FROM (SELECT ...) AS name"],
  [/ union all /, "A union is written SELECT ... UNION ALL SELECT ... [PRIMARY KEY (...)], with one key at its end"],
  [
    /(?<! (from|join|all|as)) \( select /,
    "A subquery in a materialized view must be in FROM or JOIN: make it a view of its own and select from that, or use JOIN",
  ],
  [
    /(?<! (row_number|rank|dense_rank) \( )\) over /,
    "The only window functions in materialized views are row_number(), rank() and dense_rank(): use GROUP BY",
  ],
  [
    /\) over | per partition limit /,
    "A ranking is written SELECT *, row_number() OVER (PARTITION BY a ORDER BY b) AS n FROM t QUALIFY n <= 10, without a frame or a named window",
  ],
]

const CQL_ADVICE: Advice = [
  [
    /\( select /,
    "Materialized views cannot have subqueries: make the subquery a view of its own and select from that, or use JOIN",
  ],
  [
    /\) over /,
    "Materialized views cannot have window functions: use GROUP BY, or a clustering order and PER PARTITION LIMIT when reading",
  ],
]

const COMMON_ADVICE: Advice = [
  [
    / (union|intersect|except)( all)? select /,
    "Materialized views cannot combine queries: create a view for each query",
  ],
  [/ right( outer)? join /, "Materialized views cannot have RIGHT JOIN: swap the tables and use LEFT JOIN"],
  [/ full( outer)? join /, "Materialized views cannot have FULL JOIN: make two views with LEFT JOIN"],
]

const SQL_JOIN_ADVICE: Advice = [
  [
    / natural( \w+){0,2} join /,
    "Materialized views cannot have NATURAL JOIN: name the columns with JOIN ... USING (x)",
  ],
  [/ join /, "A join is written FROM a [LEFT] JOIN b ON a.x = b.y [AND ...] [[LEFT] JOIN ...] [WHERE ...]"],
]

const CQL_JOIN_ADVICE: Advice = [
  [/ join .* join /, "A materialized view joins two tables: make a view for each pair"],
  [
    / join | from \w+( \. \w+)?( as)?( \w+)? , /,
    "A join is written FROM a [LEFT] JOIN b ON a.x = b.y [AND ...] [WHERE ...] PRIMARY KEY (a.x, ...), with only column equalities in ON",
  ],
]

/**
 * Appends advice to the syntax error of a view definition that uses unsupported SQL. The definition begins at token
 * `start`. Moves the stream to its end.
 */
export function withAdvice(error: SyntaxError, stream: TokenStream, start: number): SyntaxError {
  let tokenText = " "
  for (stream.reset(start); stream.kind() !== TOKEN.end; stream.next()) {
    tokenText += stream.kind() === TOKEN.word || stream.kind() === TOKEN.symbol ? `${stream.text()} ` : "_ "
  }
  const ofJoins = stream.isSql ? SQL_JOIN_ADVICE : CQL_JOIN_ADVICE
  const advice = [...(stream.isSql ? SQL_ADVICE : CQL_ADVICE), ...COMMON_ADVICE, ...ofJoins].find(([pattern]) =>
    pattern.test(tokenText),
  )
  return advice === undefined ? error : new SyntaxError(`${error.message}. ${advice[1]}`)
}
