// JOIN in the definition of a view, and what to write in the place of the SQL that views do not have.
import { SyntaxError } from "../errors.ts"
import { type CreateViewStatement, QUALIFIER_MARK } from "./ast-schema.ts"
import { parseQualifiedName, parseTableName } from "./parse-types.ts"
import type { TokenStream } from "./token-stream.ts"
import { TOKEN } from "./tokens.ts"

/** They may follow the name of a table, and are no aliases unless they stand behind AS. */
const JOIN_WORDS = ["join", "inner", "left", "right", "cross", "natural", "outer"]

/** Behind FROM: `s` alone, or `s [[AS] a] [INNER | LEFT [OUTER]] JOIN t [[AS] b] ON a.x = b.y [AND ...]`. */
export function parseFrom(stream: TokenStream): Pick<CreateViewStatement, "baseTable" | "join"> {
  const start = stream.at
  const baseTable = parseQualifiedName(stream, "table")
  const leftAlias = takeAlias(stream)
  const isOuter = stream.takeWord("left")
  stream.takeWord(isOuter ? "outer" : "inner")
  if (!stream.takeWord("join")) {
    stream.reset(start)
    return { baseTable: parseTableName(stream) }
  }
  const table = parseQualifiedName(stream, "table")
  const rightAlias = takeAlias(stream)
  stream.expectWord("on")
  const on: [string, string][] = []
  do {
    const first = parseQualifiedColumn(stream)
    stream.expectSymbol("=")
    on.push([first, parseQualifiedColumn(stream)])
  } while (stream.takeWord("and"))
  return { baseTable, join: { isOuter, leftAlias, table, rightAlias, on } }
}

function takeAlias(stream: TokenStream): string | null {
  const hasAlias = stream.takeWord("as") || (stream.isIdentifier() && !JOIN_WORDS.some((word) => stream.isWord(word)))
  return hasAlias ? stream.identifier() : null
}

/** `column` or `table.column`. */
export function parseQualifiedColumn(stream: TokenStream): string {
  const name = stream.identifier()
  return stream.takeSymbol(".") ? name + QUALIFIER_MARK + stream.identifier() : name
}

/** The first that fits a statement's words and symbols, which are separated by blanks. */
const ADVICE: readonly (readonly [RegExp, string])[] = [
  [
    /\( select /,
    "Materialized views cannot have subqueries: make the subquery a view of its own and select from that, or use JOIN",
  ],
  [
    /\) over /,
    "Materialized views cannot have window functions: use GROUP BY, or a clustering order and PER PARTITION LIMIT when reading",
  ],
  [/ (union|intersect|except)( all)? select /, "Materialized views cannot combine queries: make a view of each"],
  [/ right( outer)? join /, "Materialized views cannot have RIGHT JOIN: swap the tables and use LEFT JOIN"],
  [/ full( outer)? join /, "Materialized views cannot have FULL JOIN: make two views with LEFT JOIN"],
  [/ join .* join /, "A materialized view joins two tables: make a view for each pair"],
  [
    / join | from \w+( \. \w+)?( as)?( \w+)? , /,
    "A join is written FROM a [LEFT] JOIN b ON a.x = b.y [AND ...] [WHERE ...] PRIMARY KEY (a.x, ...), with nothing but equal columns in ON",
  ],
]

/** The error of a view definition that begins at token `start`, with advice if it has SQL that views lack. Moves the stream. */
export function withAdvice(error: SyntaxError, stream: TokenStream, start: number): SyntaxError {
  let words = " "
  for (stream.reset(start); stream.kind() !== TOKEN.end; stream.next()) {
    words += stream.kind() === TOKEN.word || stream.kind() === TOKEN.symbol ? `${stream.text()} ` : "_ "
  }
  const advice = ADVICE.find(([pattern]) => pattern.test(words))
  return advice === undefined ? error : new SyntaxError(`${error.message}. ${advice[1]}`)
}
