// Explains why a view definition was rejected, and what to write instead. It only examines definitions that have already
// failed, so it cannot reject a valid one.
import { SyntaxError } from "../errors.ts"
import type { TokenStream } from "./token-stream.ts"
import { TOKEN } from "./tokens.ts"
import { EXAMPLES_BY_MESSAGE, type Refusal, UNSUPPORTED_CLAUSES } from "./unsupported-clauses.ts"
import { UNSUPPORTED_EXPRESSIONS } from "./unsupported-expressions.ts"

/**
 * Reminders of the grammar. Each pattern is matched against the statement's words and symbols, joined by spaces, and
 * the first match wins.
 */
type Advice = readonly (readonly [RegExp, string])[]

const SQL_ADVICE: Advice = [
  [
    / unnest \(/,
    "UNNEST follows a table, view or subquery: FROM t, UNNEST(collection) [WITH ORDINALITY] AS e(name, ...)",
  ],
  [
    / (hop|tumble) \(/,
    "Windows are written FROM hop(t, time, 2s, 10s), with the slide before the size, or FROM tumble(t, time, 10s), before any JOIN",
  ],
  [/ union all /, "A union is written SELECT ... UNION ALL SELECT ... [PRIMARY KEY (...)], with one key at its end"],
  [
    /\) over | per partition limit /,
    "A ranking is written SELECT *, row_number() OVER (PARTITION BY a ORDER BY b) AS n FROM t QUALIFY n <= 10. Window functions belong in the select list, QUALIFY or ORDER BY",
  ],
  [/ join /, "A join is written FROM a [LEFT] JOIN b ON a.x = b.y [AND ...] [[LEFT] JOIN ...] [WHERE ...]"],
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
  [
    / (union|intersect|except)( all)? select /,
    "Materialized views cannot combine queries: create a view for each query",
  ],
  [/ right( outer)? join /, "Materialized views cannot have RIGHT JOIN: swap the tables and use LEFT JOIN"],
  [/ full( outer)? join /, "Materialized views cannot have FULL JOIN: make two views with LEFT JOIN"],
  [/ join .* join /, "A materialized view joins two tables: make a view for each pair"],
  [
    / join | from \w+( \. \w+)?( as)?( \w+)? , /,
    "A join is written FROM a [LEFT] JOIN b ON a.x = b.y [AND ...] [WHERE ...] PRIMARY KEY (a.x, ...), with only column equalities in ON",
  ],
]

/** Longer definitions get no advice, because some patterns take quadratic time. */
const MAX_EXAMINED_LENGTH = 8192
const PLAIN_EXAMPLE = "CREATE MATERIALIZED VIEW v AS SELECT * FROM orders WHERE paid"
/** The words that other databases allow between CREATE and VIEW. */
const VIEW_MODIFIERS = ["or", "replace", "temp", "temporary", "recursive", "force", "editionable", "materialized"]

/** Appends advice to the syntax error of a definition that begins at token `start`. Moves the stream to its end. */
export function withAdvice(error: SyntaxError, stream: TokenStream, start: number): SyntaxError {
  // The expressions of a schedule are not those of a query, so no advice applies to them.
  if (error.message.startsWith("A refresh schedule")) return error
  let tokenText = " "
  for (stream.reset(start); stream.kind() !== TOKEN.end; stream.next()) {
    tokenText += stream.kind() === TOKEN.word || stream.kind() === TOKEN.symbol ? `${stream.text()} ` : "_ "
    if (tokenText.length > MAX_EXAMINED_LENGTH) return error
  }
  const advice =
    (stream.isSql ? (exampleFor(error.message) ?? refusalOf(tokenText)) : undefined) ??
    (stream.isSql ? SQL_ADVICE : CQL_ADVICE).find(([pattern]) => pattern.test(tokenText))?.[1]
  return advice === undefined ? error : new SyntaxError(`${error.message}. ${advice}`)
}

/** Explains a character that the lexer rejected. Returns null if there is no advice, or the text defines no view. */
export function withCharacterAdvice(text: string, error: SyntaxError): SyntaxError | null {
  const character = /at character '(.)'$/.exec(error.message)?.[1]
  if (character === undefined || !/^\s*(explain\s+)?create\s+materialized\s/i.test(text)) return null
  const advice = refusalOf(` ${character} `)
  return advice === undefined ? null : new SyntaxError(`${error.message}. ${advice}`)
}

/** Throws SyntaxError if the statement is CREATE VIEW, CREATE OR REPLACE MATERIALIZED VIEW or the like. */
export function refuseOtherViews(stream: TokenStream): void {
  if (!stream.isWord("create") || stream.isWord("materialized", 1)) return
  const words = ["create"]
  for (const word of VIEW_MODIFIERS) if (stream.isWord(word, words.length)) words.push(word)
  if (!stream.isWord("view", words.length)) return
  const advice = words.includes("replace")
    ? `drop the view, and create a materialized one. For example: DROP MATERIALIZED VIEW IF EXISTS v; ${PLAIN_EXAMPLE}`
    : `every view is materialized. For example: ${PLAIN_EXAMPLE}`
  throw new SyntaxError(`${words.join(" ").toUpperCase()} VIEW is not supported: ${advice}`)
}

/** Names the unsupported SQL in `tokenText`, which has the form that `Refusal.pattern` expects. */
export function refusalOf(tokenText: string): string | undefined {
  for (const { pattern, name, advice, example } of [...UNSUPPORTED_CLAUSES, ...UNSUPPORTED_EXPRESSIONS]) {
    const match = pattern.exec(tokenText)
    if (match !== null)
      return `Materialized views cannot have ${name ?? match[1]?.toUpperCase()}: ${advice}. ${exampleText(example)}`
  }
  return undefined
}

/** Returns an example for an error message that already names what is unsupported. */
export function exampleFor(message: string): string | undefined {
  const found = EXAMPLES_BY_MESSAGE.find(([pattern]) => pattern.test(message))
  return found === undefined ? undefined : exampleText(found[1])
}

function exampleText(example: Refusal["example"]): string {
  return `For example: CREATE MATERIALIZED VIEW v AS ${example}`
}
