// Parses the SQL operators that materialized views add to CQL's selectors. Precedence is PostgreSQL's.
//
//   expression = conjunct { OR conjunct }
//   conjunct   = negation { AND negation }
//   negation   = NOT negation | test [ IS [NOT] ( NULL | TRUE | FALSE | DISTINCT FROM test ) ]
//   test       = text [ comparison text | [NOT] ( BETWEEN text AND text | IN list | [I]LIKE text [ESCAPE text] |
//                CONTAINS [KEY] text ) ]
//   text       = sum { "||" sum }
//
// A chain of OR, AND or || is one node, so that its length does not add to the depth of the tree.
import type { Selectable, SqlNode, SqlOperator } from "./ast-terms.ts"
import { isComparison, isCqlTerm, sqlNode } from "./conditions.ts"
import { parseInterval } from "./parse-sql-types.ts"
import { takeInSubquery, takeQuantified } from "./parse-subqueries.ts"
import { parseLeaf, parseMarker, startsSimpleTerm } from "./parse-terms.ts"
import { parseNativeType } from "./parse-types.ts"
import type { TokenStream } from "./token-stream.ts"
import { TOKEN } from "./tokens.ts"
import { takeArrayTest, takeOtherOperator } from "./parse-sql-operators.ts"

type Parse = (stream: TokenStream) => Selectable

/** `parseSum` parses the operands, which are CQL's selectors. */
export function parseSqlExpression(stream: TokenStream, parseSum: Parse): Selectable {
  return parseChain(stream, "or", () => parseChain(stream, "and", () => parseNegation(stream, parseSum)))
}

/** Parses CASE ... END. Returns null, consuming nothing, at any other token, including a column named `case`. */
export function parseCase(stream: TokenStream, parse: Parse): SqlNode | null {
  if (!stream.isWord("case")) return null
  const hasSubject = !stream.isWord("when", 1)
  if (hasSubject && !startsOperand(stream, 1)) return null
  stream.next()
  const operands = hasSubject ? [parse(stream)] : []
  stream.expectWord("when")
  do {
    operands.push(parse(stream))
    stream.expectWord("then")
    operands.push(parse(stream))
  } while (stream.takeWord("when"))
  if (stream.takeWord("else")) operands.push(parse(stream))
  stream.expectWord("end")
  return operation(hasSubject ? "caseOf" : "case", operands)
}

/** Parses a literal such as `DATE '2024-01-01'` or `INTERVAL '1' DAY`. Otherwise returns null, consuming nothing. */
export function parseTypedLiteral(stream: TokenStream): Selectable | null {
  if (stream.kind(1) !== TOKEN.string) return null
  if (stream.takeWord("interval")) return parseInterval(stream)
  if (stream.takeWord("timestamptz"))
    return { kind: "typeHint", type: { kind: "native", name: "timestamp" }, operand: parseLeaf(stream) as Selectable }
  if (!["date", "time", "timestamp"].some((word) => stream.isWord(word))) return null
  return { kind: "typeHint", type: parseNativeType(stream), operand: parseLeaf(stream) as Selectable }
}

/** Parses an optional FILTER (WHERE ...) after a call. */
export function withFilter(stream: TokenStream, call: Selectable, parse: Parse): Selectable {
  if ((call.kind !== "function" && call.kind !== "countRows") || !stream.takeWord("filter")) return call
  stream.expectSymbol("(")
  stream.expectWord("where")
  const filter = parse(stream)
  stream.expectSymbol(")")
  return { ...call, filter }
}

/** Parses an expression without comparisons or logical operators. */
export function parseConcatenation(stream: TokenStream, parseSum: Parse): Selectable {
  return parseChain(stream, "||", parseSum)
}

function parseChain(stream: TokenStream, operator: "or" | "and" | "||", parse: Parse): Selectable {
  const first = parse(stream)
  const operands = [first]
  while (operator === "||" ? stream.takeSymbol(operator) : stream.takeWord(operator)) operands.push(parse(stream))
  return operands.length === 1 ? first : sqlNode(operator, operands)
}

function parseNegation(stream: TokenStream, parseSum: Parse): Selectable {
  if (stream.takeWord("not")) {
    stream.enter()
    const operand = parseNegation(stream, parseSum)
    stream.leave()
    return sqlNode("not", [operand])
  }
  const test = parseTest(stream, parseSum)
  if (!stream.takeWord("is")) return test
  const isNegated = stream.takeWord("not")
  if (stream.takeWord("null")) return operation("isNull", [test], isNegated)
  if (stream.takeWords("distinct", "from"))
    return operation("isDistinct", [test, parseTest(stream, parseSum)], isNegated)
  const backtrack = stream.checkpoint()
  const truth = parseLeaf(stream)
  if (truth?.kind === "constant" && truth.type === "boolean")
    return operation(truth.text.toLowerCase() === "true" ? "isTrue" : "isFalse", [test], isNegated)
  backtrack()
  throw stream.mismatch("NULL, TRUE, FALSE or DISTINCT FROM")
}

function parseTest(stream: TokenStream, parseSum: Parse): Selectable {
  const operand = (): Selectable => parseConcatenation(stream, parseSum)
  const left = operand()
  const symbol = stream.isSymbol("<>") ? "!=" : stream.text()
  if (stream.kind() === TOKEN.symbol && isComparison(symbol)) {
    stream.next()
    return (
      takeQuantified(stream, left, symbol) ??
      takeArrayTest(stream, left, symbol, false, operand) ??
      operation(symbol, [left, operand()])
    )
  }
  const other = takeOtherOperator(stream, left, operand)
  if (other !== null) return other
  const isNegated = stream.takeWord("not")
  if (stream.takeWord("in"))
    return takeInSubquery(stream, left, isNegated) ?? parseIn(stream, left, isNegated, parseSum)
  if (stream.takeWord("between")) {
    const lower = operand()
    stream.expectWord("and")
    return operation("between", [left, lower, operand()], isNegated)
  }
  const like = (["like", "ilike"] as const).find((word) => stream.takeWord(word))
  if (like !== undefined)
    return (
      takeArrayTest(stream, left, like, isNegated, operand) ??
      operation(like, [left, operand(), ...(stream.takeWord("escape") ? [operand()] : [])], isNegated)
    )
  if (stream.takeWord("contains")) {
    const isKey = startsOperand(stream, 1) && stream.takeWord("key")
    return operation(isKey ? "containsKey" : "contains", [left, operand()], isNegated)
  }
  if (isNegated) throw stream.noAlternative()
  return left
}

function parseIn(stream: TokenStream, left: Selectable, isNegated: boolean, parseSum: Parse): SqlNode {
  const marker = parseMarker(stream)
  if (marker !== null) return operation("inList", [left, marker], isNegated)
  stream.expectSymbol("(")
  stream.enter()
  const values = stream.listUntil(")", () => parseSqlExpression(stream, parseSum))
  stream.leave()
  return operation("in", [left, ...values], isNegated)
}

function startsOperand(stream: TokenStream, ahead: number): boolean {
  return startsSimpleTerm(stream, ahead) || stream.isSymbol("-", ahead)
}

function operation(operator: SqlOperator, operands: readonly Selectable[], isNegated = false): SqlNode {
  return sqlNode(operator, operands.map(withUdtLiterals), isNegated)
}

/** In an operand, as in CQL's WHERE clause, `{a: 1}` is a UDT value rather than a map whose key is a column. */
function withUdtLiterals(node: Selectable): Selectable {
  if (node.kind === "list" || node.kind === "set" || node.kind === "tuple")
    return { kind: node.kind, elements: node.elements.map(withUdtLiterals) }
  if (node.kind !== "map") return node
  const entries = node.entries.map(({ key, value }) => ({ key: withUdtLiterals(key), value: withUdtLiterals(value) }))
  const fields = entries.flatMap(({ key, value }) =>
    key.kind === "column" && isCqlTerm(value) ? [{ name: key.name, value }] : [],
  )
  return fields.length > 0 && fields.length === entries.length ? { kind: "udt", fields } : { kind: "map", entries }
}
