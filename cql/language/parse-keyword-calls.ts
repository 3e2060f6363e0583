// Parses the calls of standard SQL whose arguments are separated by keywords. Each becomes an ordinary call, qualified
// with `system` so that no user-defined function can take its place.
//
//   EXTRACT(field FROM t)                                   date_part('field', t)
//   MAKE_INTERVAL(days => n)                                make_interval(0, 0, 0, n)
//   OVERLAY(s PLACING part FROM start [FOR count])          overlay(s, part, start, count)
//   POSITION(part IN s)                                     strpos(s, part)
//   SUBSTRING(s [FROM start] [FOR count])                   substring(s, start, count)
//   TRIM([LEADING | TRAILING | BOTH] [characters] FROM s)   ltrim, rtrim or trim(s, characters)
import type { Selectable } from "./ast-terms.ts"
import type { TokenStream } from "./token-stream.ts"
import { TOKEN } from "./tokens.ts"

type Operand = () => Selectable

interface Form {
  /** The keywords that distinguish this form from an ordinary call of the same name. */
  readonly keywords: readonly string[]
  parse(stream: TokenStream, operand: Operand): Selectable
}

const INTERVAL_PARAMETERS = ["years", "months", "weeks", "days", "hours", "mins", "secs"]

const FORMS: ReadonlyMap<string, Form> = new Map([
  ["extract", { keywords: ["from"], parse: parseExtract }],
  ["make_interval", { keywords: ["="], parse: parseMakeInterval }],
  ["overlay", { keywords: ["placing"], parse: parseOverlay }],
  ["position", { keywords: ["in"], parse: parsePosition }],
  ["substring", { keywords: ["from", "for", "escape"], parse: parseSubstring }],
  ["trim", { keywords: ["from"], parse: parseTrim }],
])

/** Returns null, consuming nothing, at any other call. REQUIRES: the stream is at a word that is followed by "(". */
export function parseKeywordCall(stream: TokenStream, operand: Operand): Selectable | null {
  const form = FORMS.get(stream.text())
  if (form === undefined || !hasKeyword(stream, form.keywords)) return null
  stream.next()
  stream.expectSymbol("(")
  const call = form.parse(stream, operand)
  stream.expectSymbol(")")
  return call
}

function hasKeyword(stream: TokenStream, keywords: readonly string[]): boolean {
  for (let at = 2, depth = 0; depth >= 0 && stream.kind(at) !== TOKEN.end; at++) {
    if (stream.isSymbol("(", at)) depth++
    else if (stream.isSymbol(")", at)) depth--
    else if (depth === 0 && keywords.some((word) => stream.isWord(word, at) || stream.isSymbol(word, at))) return true
  }
  return false
}

function parseExtract(stream: TokenStream, operand: Operand): Selectable {
  const field: Selectable = stream.isIdentifier()
    ? { kind: "constant", type: "string", text: stream.identifier() }
    : operand()
  stream.expectWord("from")
  return systemCall("date_part", [field, operand()])
}

function parseMakeInterval(stream: TokenStream, operand: Operand): Selectable {
  const given: (Selectable | undefined)[] = []
  stream.list(() => {
    const isNamed = stream.isSymbol("=", 1) && stream.isSymbol(">", 2)
    const at = isNamed ? INTERVAL_PARAMETERS.findIndex((name) => stream.isWord(name)) : given.length
    if (at < 0 || given[at] !== undefined) throw stream.mismatch(`one each of ${INTERVAL_PARAMETERS.join(", ")}`)
    if (isNamed) stream.reset(stream.at + 3)
    given[at] = operand()
  })
  return systemCall(
    "make_interval",
    Array.from(given, (each) => each ?? { kind: "constant", type: "integer", text: "0" }),
  )
}

/** Parses `pattern [ESCAPE character]`, and returns the equivalent regular expression. */
export function parseSimilarPattern(stream: TokenStream, operand: Operand): Selectable {
  return systemCall("similar_to_escape", [operand(), ...(stream.takeWord("escape") ? [operand()] : [])])
}

function parseOverlay(stream: TokenStream, operand: Operand): Selectable {
  const args = [operand()]
  for (const word of ["placing", "from"]) {
    stream.expectWord(word)
    args.push(operand())
  }
  return systemCall("overlay", stream.takeWord("for") ? [...args, operand()] : args)
}

function parsePosition(stream: TokenStream, operand: Operand): Selectable {
  const part = operand()
  stream.expectWord("in")
  return systemCall("strpos", [operand(), part])
}

function parseSubstring(stream: TokenStream, operand: Operand): Selectable {
  const text = operand()
  if (stream.takeWord("similar")) return systemCall("substring", [text, parseSimilarPattern(stream, operand)])
  const start: Selectable = stream.takeWord("from") ? operand() : { kind: "constant", type: "integer", text: "1" }
  return systemCall("substring", stream.takeWord("for") ? [text, start, operand()] : [text, start])
}

function parseTrim(stream: TokenStream, operand: Operand): Selectable {
  const name = stream.takeWord("leading") ? "ltrim" : stream.takeWord("trailing") ? "rtrim" : "trim"
  if (name === "trim") stream.takeWord("both")
  const characters = stream.isWord("from") ? [] : [operand()]
  stream.expectWord("from")
  return systemCall(name, [operand(), ...characters])
}

export function systemCall(name: string, args: readonly Selectable[]): Selectable {
  return { kind: "function", name: { keyspace: "system", name }, arguments: args }
}
