// Parses PostgreSQL's operators that become calls or other operators.
//
//   a ~ p, a ~* p, a !~ p, a !~* p          [NOT] regexp_like(a, p[, 'i'])
//   a = ANY (c), a <> ALL (c)               c [NOT] CONTAINS a
//   a < ANY (ARRAY[x, y]), or ALL           a < x OR a < y, or AND
//   c @> ARRAY[x, y], c && ARRAY[x, y]      c CONTAINS x AND c CONTAINS y, or OR
//   t AT TIME ZONE z                        timezone(z, t)
import { SyntaxError } from "../errors.ts"
import type { Selectable, SqlOperator } from "./ast-terms.ts"
import { sqlNode } from "./conditions.ts"
import { systemCall } from "./parse-keyword-calls.ts"
import type { TokenStream } from "./token-stream.ts"
import { TOKEN } from "./tokens.ts"

type Operand = () => Selectable

const MATCHES = ["~", "~*", "!~", "!~*"]
/** Each element repeats the other operand, so nested operators would multiply it. */
const MAX_REPEATED_LENGTH = 100_000

/** Parses what follows `left`. Returns null, consuming nothing, at any other token. */
export function takeOtherOperator(stream: TokenStream, left: Selectable, operand: Operand): Selectable | null {
  const symbol = [...MATCHES, "@>", "&&"].find((each) => stream.takeSymbol(each))
  if (symbol === undefined) return null
  skipArrayWord(stream, !MATCHES.includes(symbol))
  const right = operand()
  if (MATCHES.includes(symbol)) {
    const flags: Selectable[] = symbol.endsWith("*") ? [{ kind: "constant", type: "string", text: "i" }] : []
    const call = systemCall("regexp_like", [left, right, ...flags])
    return symbol.startsWith("!") ? grouped(sqlNode("not", [call])) : call
  }
  if (right.kind !== "list") throw new SyntaxError(`${symbol} needs a list of values on its right, such as ARRAY['a']`)
  return forEach(left, right.elements, symbol === "@>", (each) => sqlNode("contains", [left, each]))
}

/** Parses `ANY (array)` or `ALL (array)` after `left` and an operator. Otherwise returns null, consuming nothing. */
export function takeArrayTest(
  stream: TokenStream,
  left: Selectable,
  operator: SqlOperator,
  isNegated: boolean,
  operand: Operand,
): Selectable | null {
  if (!stream.isSymbol("(", 1)) return null
  const word = ["any", "some", "all"].find((each) => stream.takeWord(each))
  if (word === undefined) return null
  stream.expectSymbol("(")
  skipArrayWord(stream, true)
  const array = operand()
  stream.expectSymbol(")")
  const isAll = word === "all"
  const isMembership = operator === (isAll ? "!=" : "=")
  if (array.kind === "constant")
    throw new SyntaxError("ANY and ALL cannot take an array in a string: write ARRAY['a', 'b']")
  if (array.kind !== "list") {
    if (isMembership) return sqlNode("contains", [array, left], isAll)
    throw new SyntaxError("ANY and ALL test a collection only as = ANY (collection) or <> ALL (collection)")
  }
  if (isMembership && array.elements.length > 0) return sqlNode("in", [left, ...array.elements], isAll)
  return forEach(left, array.elements, isAll, (each) => sqlNode(operator, [left, each], isNegated))
}

/**
 * Consumes the word of `ARRAY[...]`, which leaves a list literal. Unless an array is expected, it cannot have one element,
 * because `array[1]` is an element of a column.
 */
export function skipArrayWord(stream: TokenStream, isExpected = false): void {
  if (!stream.isWord("array") || !stream.isSymbol("[", 1)) return
  let isList = isExpected || stream.isSymbol("]", 2)
  for (let at = 2, depth = 0; !isList && depth >= 0 && stream.kind(at) !== TOKEN.end; at++) {
    if (["(", "[", "{"].some((symbol) => stream.isSymbol(symbol, at))) depth++
    else if ([")", "]", "}"].some((symbol) => stream.isSymbol(symbol, at))) depth--
    else isList = depth === 0 && stream.isSymbol(",", at)
  }
  if (isList) stream.next()
}

export function takeTimeZone(stream: TokenStream, time: Selectable, operand: Operand): Selectable | null {
  if (stream.kind() !== TOKEN.word || !["at", "time", "zone"].every((word, at) => stream.isWord(word, at))) return null
  for (let count = 0; count < 3; count++) stream.next()
  return systemCall("timezone", [operand(), time])
}

function forEach(
  repeated: Selectable,
  elements: readonly Selectable[],
  isAll: boolean,
  test: (element: Selectable) => Selectable,
): Selectable {
  if (JSON.stringify(repeated).length * elements.length > MAX_REPEATED_LENGTH)
    throw new SyntaxError("The array after ANY, ALL, @> or && is too long for its other operand: use IN or CONTAINS")
  const [first, second] = elements.map(test)
  if (first === undefined) return { kind: "constant", type: "boolean", text: String(isAll) }
  return second === undefined ? first : grouped(sqlNode(isAll ? "and" : "or", elements.map(test)))
}

function grouped(node: Selectable): Selectable {
  return { kind: "tuple", elements: [node] }
}
