// Explains why a view definition was rejected, and what to write instead. It only examines definitions that have already
// failed, so it cannot reject a valid one.
import { SyntaxError } from "../errors.ts"
import type { TokenStream } from "./token-stream.ts"
import { TOKEN, type Token } from "./tokens.ts"
import { EXAMPLES_BY_MESSAGE, type Refusal, UNSUPPORTED_CLAUSES } from "./unsupported-clauses.ts"
import { UNSUPPORTED_EXPRESSIONS } from "./unsupported-expressions.ts"
import { position } from "./syntax-error.ts"

/**
 * Reminders of the grammar. Each pattern is matched against the statement's words and symbols, joined by spaces, and
 * the first match wins.
 */
type Advice = readonly (readonly [RegExp, string])[]

export type Word = Pick<Token, "text" | "start">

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
const PARSER_MESSAGE = /^line \d+:/
const OPERATOR_CHARACTER = /[-+*/<>=~!@#%^&|?]/
const PLAIN_EXAMPLE = "CREATE MATERIALIZED VIEW v AS SELECT * FROM orders WHERE paid"
/** The words that other databases allow between CREATE and VIEW. */
const VIEW_MODIFIERS = ["or", "replace", "temp", "temporary", "recursive", "force", "editionable", "materialized"]

/**
 * Explains the syntax error of a definition that begins at token `start`. In the CQL grammar, Cassandra's message comes
 * first. REQUIRES: the stream is where the error was thrown. It is moved.
 */
export function withAdvice(error: SyntaxError, stream: TokenStream, start: number): SyntaxError {
  // The expressions of a schedule are not those of a query, so no advice applies to them.
  if (error.message.startsWith("A refresh schedule")) return error
  const message = stream.isSql ? plainMessage(error.message, stream) : error.message
  stream.reset(start)
  const all = wordsOf(stream)
  const queryAt = all.findIndex(({ text }) => text === "select")
  const words = all.filter(({ text }, at) => at > queryAt || text !== "sysdate")
  const tokenText = joined(words)
  const example = stream.isSql ? exampleFor(error.message) : undefined
  const refusal = stream.isSql && example === undefined ? refusalOf(words, stream.source) : undefined
  if (refusal !== undefined)
    return new SyntaxError(PARSER_MESSAGE.test(error.message) ? refusal : `${message}. ${refusal}`)
  const reminders = !stream.isSql ? CQL_ADVICE : message.startsWith("Materialized views cannot") ? [] : SQL_ADVICE
  const advice = example ?? reminders.find(([pattern]) => pattern.test(tokenText))?.[1]
  return new SyntaxError(advice === undefined ? message : `${message}. ${advice}`)
}

/** Explains an error of the lexer. Returns null if the text defines no view. */
export function withCharacterAdvice(text: string, error: SyntaxError): SyntaxError | null {
  const [, place, character] = /^(line \S+) .* character '(.+?)'/su.exec(error.message) ?? []
  if (character === undefined || !/^\s*preview\b|^\s*(explain\s+)?create\s+materialized\s/i.test(text)) return null
  if (character === "<EOF>")
    return new SyntaxError(`The definition ends at ${place} within a string, a quoted name or a comment`)
  const refusal = UNSUPPORTED_EXPRESSIONS.find(({ pattern }) => pattern.test(` ${character} `))
  const start = `Materialized views cannot have ${refusal?.name ?? `the character ${character}`} at ${place}`
  return new SyntaxError(refusal === undefined ? start : `${start}: ${refusal.advice}. ${exampleText(refusal.example)}`)
}

/** Rewords a message in the style of Cassandra's parser, and gives any other message a position. */
function plainMessage(message: string, stream: TokenStream): string {
  const { source, offset } = stream
  const place = position(source, offset)
  if (!PARSER_MESSAGE.test(message)) return /\bline \d+:/.test(message) ? message : `${message} (near ${place})`
  const limit = /^line \S+ the statement is nested too deeply.*?: (at most [\w ]+\w)/s.exec(message)?.[1]
  if (limit !== undefined) return `The definition is nested too deeply at ${place}: ${limit}`
  const wanted = /' expecting (?:K_)?(.+?)(?: \(|$)/s.exec(message)?.[1]
  const expected = wanted === undefined || wanted === "EOF" ? "" : `: expected ${wanted}`
  if (stream.kind() === TOKEN.end) return `The definition ends too early, at ${place}${expected}`
  let [from, to] = [offset, offset]
  while (OPERATOR_CHARACTER.test(source.charAt(to))) to++
  while (to > offset && OPERATOR_CHARACTER.test(source.charAt(from - 1))) from--
  const operator = source.slice(from, to)
  if (operator.length > stream.text().length || operator.includes("@"))
    return `Materialized views cannot have the operator ${operator.slice(0, 40)} at ${position(source, from)}`
  return `The definition has an unexpected '${stream.text().slice(0, 40)}' at ${place}${expected}`
}

/** Returns the remaining tokens, in the form that `Refusal.pattern` expects. */
function wordsOf(stream: TokenStream): Word[] {
  const words: Word[] = []
  for (; stream.kind() !== TOKEN.end; stream.next()) {
    const isCollation = [-1, -3].some((back) => words.at(back)?.text === "collate")
    const isShown = stream.kind() === TOKEN.word || stream.kind() === TOKEN.symbol || isCollation
    words.push({ text: isShown ? stream.text() : "_", start: stream.offset })
  }
  return words
}

function joined(words: readonly Word[]): string {
  const text = ` ${words.map((word) => `${word.text} `).join("")}`
  return text.length > MAX_EXAMINED_LENGTH ? "" : text
}

/** Throws SyntaxError if the statement is CREATE VIEW or the like. */
export function refuseOtherViews(stream: TokenStream): void {
  if (!stream.isWord("create") || stream.isWord("materialized", 1)) return
  const words = ["create"]
  for (const word of VIEW_MODIFIERS) if (stream.isWord(word, words.length)) words.push(word)
  if (!stream.isWord("view", words.length) || words.join(" ") === "create or replace materialized") return
  const advice = `every view is materialized. For example: ${PLAIN_EXAMPLE}`
  throw new SyntaxError(`${words.join(" ").toUpperCase()} VIEW is not supported: ${advice}`)
}

/** Adds the grammar to the error of a CREATE INDEX on a view. */
export function withIndexAdvice(error: SyntaxError): SyntaxError {
  return new SyntaxError(
    `${error.message}. An index on a view is written CREATE [UNIQUE] INDEX [name] ON v (column [DESC], ...). ` +
      "For an expression or a condition, create a view on the view",
  )
}

/** Names the unsupported SQL among the words of the statement `source`. */
export function refusalOf(words: readonly Word[], source: string): string | undefined {
  const tokenText = joined(words)
  for (const { pattern, name, advice, example } of [...UNSUPPORTED_CLAUSES, ...UNSUPPORTED_EXPRESSIONS]) {
    const match = pattern.exec(tokenText)
    if (match === null) continue
    let end = 0
    const first = words.find(({ text }) => (end += text.length + 1) > match.index) as Word
    return `Materialized views cannot have ${name ?? match[1]?.toUpperCase()} at ${position(source, first.start)}: ${advice}. ${exampleText(example)}`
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
