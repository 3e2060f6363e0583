// Parses the arithmetic of terms and selectors, which differ only in their operands.
//
//   sum     = product { ("+" | "-") product }
//   product = power { ("*" | "/" | "%") power }
//   power   = factor { "^" factor }, only in SQL
//   factor  = "-" factor | operand
//
// `stream.enter` and `stream.link` count nesting levels and chained operators, to limit the depth of the syntax tree.
import type { ArithmeticNode, Constant, ConstantType, NegationNode } from "./ast-terms.ts"
import type { TokenStream } from "./token-stream.ts"

type Parse<E> = (stream: TokenStream) => E
type Operator = ArithmeticNode<never>["operator"]

const additive: Parse<Operator | null> = (stream) => (stream.isSymbol("+") ? "+" : stream.isSymbol("-") ? "-" : null)
const multiplicative: Parse<Operator | null> = (stream) =>
  stream.isSymbol("*") ? "*" : stream.isSymbol("/") ? "/" : stream.isSymbol("%") ? "%" : null

const SIGNED: ReadonlySet<ConstantType> = new Set(["integer", "float", "duration"])

/**
 * Returns the parser of a sum. `endsSum` tells whether the current "+" or "-" belongs to what follows the sum.
 * REQUIRES: `E` includes constants, negations and arithmetic.
 */
export function arithmeticParser<E extends { readonly kind: string }>(
  parseOperand: Parse<E>,
  endsSum: Parse<boolean> = () => false,
): Parse<E> {
  const parseFactor: Parse<E> = (stream) => {
    if (!stream.takeSymbol("-")) return parseOperand(stream)
    stream.enter()
    const operand = parseFactor(stream)
    stream.leave()
    return negate(operand) as unknown as E
  }
  const parsePower: Parse<E> = (stream) => {
    let base = parseFactor(stream)
    let links = 0
    for (; stream.takeSymbol("^"); links++) {
      stream.link()
      const name = { keyspace: "system", name: "power" }
      base = { kind: "function", name, arguments: [base, parseFactor(stream)] } as unknown as E
    }
    stream.unlink(links)
    return base
  }
  const parseProduct: Parse<E> = (stream) => parseChain(stream, parsePower(stream), multiplicative, parsePower, null)
  return (stream) => {
    stream.enter()
    const sum = parseChain(stream, parseProduct(stream), additive, parseProduct, endsSum)
    stream.leave()
    return sum
  }
}

/** Negates an operand. For a numeric or duration constant, the sign becomes part of the constant. */
export function negate<E extends { readonly kind: string }>(operand: E | Constant): Constant | NegationNode<E> {
  if (operand.kind === "constant") {
    const constant = operand as Constant
    if (SIGNED.has(constant.type) && !constant.text.startsWith("-"))
      return { kind: "constant", type: constant.type, text: "-" + constant.text }
  }
  return { kind: "negation", operand: operand as E }
}

/** Parses the operators and operands that follow `first`. They associate to the left. */
function parseChain<E>(
  stream: TokenStream,
  first: E,
  operatorAt: Parse<Operator | null>,
  parseRight: Parse<E>,
  ends: Parse<boolean> | null,
): E {
  let left = first
  for (let links = 0; ; links++) {
    const operator = operatorAt(stream)
    if (operator === null || ends?.(stream) === true) {
      stream.unlink(links)
      return left
    }
    stream.next()
    stream.link()
    left = { kind: "arithmetic", operator, left, right: parseRight(stream) } as E
  }
}
