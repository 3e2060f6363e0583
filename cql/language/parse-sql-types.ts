// Parses SQL's spellings of types, casts and durations into their CQL equivalents.
import { SyntaxError } from "../errors.ts"
import type { Selectable, TypeNode } from "./ast-terms.ts"
import { isNativeTypeName, parseNativeType } from "./parse-types.ts"
import type { TokenStream } from "./token-stream.ts"
import { TOKEN } from "./tokens.ts"

const SQL_TYPES = Object.entries({
  smallint: ["int2"],
  int: ["integer", "int4"],
  bigint: ["int8"],
  float: ["real", "float4", "binary_float"],
  double: ["double precision", "float8", "binary_double"],
  decimal: ["numeric", "number"],
  boolean: ["bool"],
  text: ["character varying", "varchar2"],
  timestamp: ["timestamptz", "timestamp with time zone", "timestamp without time zone"],
}).flatMap(([name, spellings]) => spellings.map((spelling) => ({ name, words: spelling.split(" ") })))

/** The types whose CQL literals are strings, but that a text cannot be cast to. */
const QUOTED_TYPES = ["date", "time", "timestamp", "inet"]

const UNITS: ReadonlyMap<string, string> = new Map(
  Object.entries({
    year: "y",
    month: "mo",
    week: "w",
    day: "d",
    hour: "h",
    minute: "m",
    second: "s",
    millisecond: "ms",
  }),
)

/** Parses the type after AS or `::`. */
export function parseSqlCast(stream: TokenStream, operand: Selectable): Selectable {
  const spelling = SQL_TYPES.find(({ words }) => words.every((word, at) => stream.isWord(word, at)))
  if (spelling === undefined && stream.isIdentifier() && !isNativeTypeName(stream))
    throw new SyntaxError(`Cannot cast to ${stream.text()}: use a native type, such as text, bigint or decimal`)
  spelling?.words.forEach(() => stream.next())
  const name = spelling?.name ?? stream.text()
  const type: TypeNode = spelling === undefined ? parseNativeType(stream) : { kind: "native", name }
  const isLiteral = operand.kind === "constant" && operand.type === "string" && QUOTED_TYPES.includes(name)
  return { kind: isLiteral ? "typeHint" : "cast", operand, type }
}

export function takeCastOperator(stream: TokenStream): boolean {
  return stream.isDoubleColon() && stream.takeSymbol(":") && stream.takeSymbol(":")
}

/** Parses what follows INTERVAL: `'1 day 2 hours'` or `'1' DAY`. */
export function parseInterval(stream: TokenStream): Selectable {
  const parts = stream.string().trim().toLowerCase().split(/\s+/)
  if (parts.length === 1 && stream.kind() === TOKEN.word) parts.push(stream.next())
  else if (stream.kind() === TOKEN.word && UNITS.has(stream.text()))
    throw new SyntaxError("INTERVAL takes units inside the quotes or after them, not both. For an alias, write AS")
  let text = ""
  for (let at = 0; at < parts.length; at += 2) {
    const [count = "", word = ""] = parts.slice(at, at + 2)
    const unit = UNITS.get(word.replace(/s$/, ""))
    if (unit === undefined || !/^\d+$/.test(count))
      throw new SyntaxError(
        "INTERVAL takes unsigned whole numbers with units: write INTERVAL '2 hours 30 minutes', or 2h30m",
      )
    text += count + unit
  }
  return { kind: "constant", type: "duration", text }
}
