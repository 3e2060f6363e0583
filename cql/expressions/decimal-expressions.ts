// Evaluates nested arithmetic on decimals, such as `price * (1 - discount)`, without serializing the inner results.
import {
  type Decimal,
  type NumericName,
  decodeAsDecimal,
  decodeDecimal,
  encodeDecimal,
  numericName,
} from "../values/numbers.ts"
import type { Expression, Scope } from "./select-expression.ts"

type Decoded = (scope: Scope) => Decimal | null

/** Keyed by the evaluating function, so that an expression that wraps it, as one that catches errors does, is not bypassed. */
const decodedForms = new WeakMap<Expression["evaluate"], Decoded>()
const LARGE = 1n << 1024n

/** REQUIRES: both operands are integers or decimals. */
export function decimalEvaluator(
  calculate: (left: Decimal, right: Decimal) => Decimal,
  left: Expression,
  right: Expression,
): Expression["evaluate"] {
  const [leftOf, rightOf] = [decoded(left), decoded(right)]
  const resultOf: Decoded = (scope) => {
    const a = leftOf(scope)
    const b = rightOf(scope)
    return a === null || b === null ? null : calculate(a, b)
  }
  const evaluate: Expression["evaluate"] = (scope) => {
    const result = resultOf(scope)
    return result && encodeDecimal(result)
  }
  decodedForms.set(evaluate, (scope) => withinLimits(resultOf(scope)))
  return evaluate
}

function decoded(operand: Expression): Decoded {
  const name = numericName(operand.type) as NumericName
  const fromBytes: Decoded = (scope) => {
    const bytes = operand.evaluate(scope)
    return bytes === null || bytes.length === 0 ? null : decodeAsDecimal(name, bytes)
  }
  return decodedForms.get(operand.evaluate) ?? fromBytes
}

/** The limits on sizes and scales are those of serialized operands. Throws InvalidRequestError. */
function withinLimits(value: Decimal | null): Decimal | null {
  if (value === null || (value.unscaled < LARGE && -value.unscaled < LARGE && value.scale === (value.scale | 0)))
    return value
  return decodeDecimal(encodeDecimal(value))
}
