// The operators + - * / % on numbers. The result has the wider of the two operand types. Integer types are ordered by
// size and wrap on overflow. A floating-point type with a 64-bit type gives double, and a floating-point type with
// varint gives decimal. As in Cassandra, a fixed-size integer is converted to decimal through a double, which is
// visible in the scale: 2 becomes 2.0.
import type { Buffer } from "../../runtime/pure.ts"
import { FunctionFailureError } from "../errors.ts"
import {
  type Decimal,
  type IntegerName,
  type NumericName,
  addDecimals,
  decodeAsDecimal,
  decodeAsNumber,
  encodeDecimal,
  encodeFloating,
  decodeInteger,
  encodeInteger,
  isInteger,
  parseDecimal,
  precisionOf,
  rescale,
} from "../values/numbers.ts"
import { javaNumber } from "../values/value-text.ts"

export type ArithmeticOperator = "+" | "-" | "*" | "/" | "%"

const BY_SIZE: readonly IntegerName[] = ["tinyint", "smallint", "int", "bigint", "varint"]
/** The minimum and maximum scale of a decimal quotient, before trailing zeros are stripped. */
const MIN_QUOTIENT_SCALE = 32
const MAX_QUOTIENT_SCALE = 1000

export function arithmeticType(a: NumericName, b: NumericName): NumericName {
  const left = a === "counter" ? "bigint" : a
  const right = b === "counter" ? "bigint" : b
  if (left === "decimal" || right === "decimal") return "decimal"
  if (isInteger(left) && isInteger(right))
    return BY_SIZE[Math.max(BY_SIZE.indexOf(left), BY_SIZE.indexOf(right))] as NumericName
  if (left === "varint" || right === "varint") return "decimal"
  const both = [left, right]
  return both.includes("double") || both.includes("bigint") ? "double" : "float"
}

const FUNCTION_NAMES: Readonly<Record<ArithmeticOperator, string>> = {
  "+": "_add",
  "-": "_substract",
  "*": "_multiply",
  "/": "_divide",
  "%": "_modulo",
}

/** Builds the error for a failed operation, such as a division by zero, on operands of the given types. */
export function operationFailure(
  operator: ArithmeticOperator,
  leftType: string,
  rightType: string,
  cause: string,
): FunctionFailureError {
  return new FunctionFailureError(
    "system",
    FUNCTION_NAMES[operator],
    [leftType, rightType],
    `the operation '${leftType} ${operator} ${rightType}' failed: ${cause}`,
  )
}

/**
 * Applies an operator to two serialized numbers, neither of which may be null or empty. Throws FunctionFailureError for
 * a division by zero.
 */
export function calculate(
  operator: ArithmeticOperator,
  left: Buffer,
  leftType: NumericName,
  right: Buffer,
  rightType: NumericName,
): Buffer {
  const type = arithmeticType(leftType, rightType)
  if (type === "float")
    return encodeFloating(
      type,
      floating(operator, Math.fround(decodeAsNumber(leftType, left)), Math.fround(decodeAsNumber(rightType, right))),
    )
  if (type === "double")
    return encodeFloating(type, floating(operator, decodeAsNumber(leftType, left), decodeAsNumber(rightType, right)))
  const fail = (cause: string): never => {
    throw operationFailure(operator, leftType, rightType, cause)
  }
  if (type === "decimal")
    return encodeDecimal(
      decimal(operator, decimalOperand(leftType, left, fail), decimalOperand(rightType, right, fail), fail),
    )
  const onZero = type === "varint" ? "BigInteger divide by zero" : "/ by zero"
  return encodeInteger(
    type as IntegerName,
    integer(operator, decodeInteger(left), decodeInteger(right), () => fail(onZero)),
  )
}

function decimalOperand(type: NumericName, bytes: Buffer, fail: (cause: string) => never): Decimal {
  if (type === "decimal" || type === "varint") return decodeAsDecimal(type, bytes)
  const number = decodeAsNumber(type, bytes)
  if (!Number.isFinite(number))
    fail(`${Number.isNaN(number) ? "A NaN" : "An infinite number"} cannot be converted into a decimal`)
  return parseDecimal(javaNumber(number, false))
}

export function floating(operator: ArithmeticOperator, a: number, b: number): number {
  switch (operator) {
    case "+":
      return a + b
    case "-":
      return a - b
    case "*":
      return a * b
    case "/":
      return a / b
    case "%":
      return a % b
  }
}

export function integer(operator: ArithmeticOperator, a: bigint, b: bigint, onZero: () => never): bigint {
  if ((operator === "/" || operator === "%") && b === 0n) onZero()
  switch (operator) {
    case "+":
      return a + b
    case "-":
      return a - b
    case "*":
      return a * b
    case "/":
      return a / b
    case "%":
      return a % b
  }
}

function decimal(operator: ArithmeticOperator, a: Decimal, b: Decimal, fail: (cause: string) => never): Decimal {
  switch (operator) {
    case "+":
      return addDecimals(a, b)
    case "-":
      return addDecimals(a, { unscaled: -b.unscaled, scale: b.scale })
    case "*":
      return { unscaled: a.unscaled * b.unscaled, scale: a.scale + b.scale }
    case "/":
      return b.unscaled === 0n ? fail("BigInteger divide by zero") : quotient(a, b)
    case "%": {
      if (b.unscaled === 0n) fail(a.unscaled === 0n ? "Division undefined" : "Division by zero")
      return remainder(a, b)
    }
  }
}

/**
 * The remainder as java.math.BigDecimal computes it: a - q × b, where q is the integer part of a / b without
 * unnecessary trailing zeros. The scale of q determines the scale of the result. REQUIRES: `b` is not zero.
 */
function remainder(a: Decimal, b: Decimal): Decimal {
  const scale = Math.max(a.scale, b.scale)
  const [left, right] = [rescale(a, scale), rescale(b, scale)]
  const minScale = a.scale - b.scale
  const whole = left / right
  const wholeScale =
    whole === 0n || minScale >= 0 ? minScale : stripZeros({ unscaled: whole, scale: 0 }, minScale).scale
  const wanted = wholeScale + b.scale
  return { unscaled: rescale({ unscaled: left % right, scale }, wanted), scale: wanted }
}

/** REQUIRES: `b` is not zero. */
function quotient(a: Decimal, b: Decimal): Decimal {
  const leadingZeros = Math.max(0, precisionOf(b) - b.scale - (precisionOf(a) - a.scale))
  const scale = Math.min(MAX_QUOTIENT_SCALE, Math.max(MIN_QUOTIENT_SCALE + leadingZeros, a.scale, b.scale))
  // Compute a / b with one digit beyond the target scale, in order to round half up.
  const digits = rescale(a, scale + 1 + b.scale) / b.unscaled
  const half = digits < 0n ? -5n : 5n
  return stripZeros({ unscaled: (digits + half) / 10n, scale })
}

/** Strips trailing zeros, without letting the scale fall below `minScale`. */
function stripZeros(value: Decimal, minScale = -Infinity): Decimal {
  let { unscaled, scale } = value
  if (unscaled === 0n) return { unscaled, scale: 0 }
  // Strip in large steps first. Otherwise a number with a million trailing zeros would take a million divisions.
  let step = 1
  while (scale - 2 * step >= minScale && unscaled % 10n ** BigInt(2 * step) === 0n) step *= 2
  for (; step >= 1; step /= 2) {
    const power = 10n ** BigInt(step)
    while (scale - step >= minScale && unscaled % power === 0n) {
      unscaled /= power
      scale -= step
    }
  }
  return { unscaled, scale }
}

export function negate(value: Buffer, type: NumericName): Buffer {
  if (type === "float" || type === "double") return encodeFloating(type, -decodeAsNumber(type, value))
  if (type === "decimal") {
    const { unscaled, scale } = decodeAsDecimal(type, value)
    return encodeDecimal({ unscaled: -unscaled, scale })
  }
  return encodeInteger(type as IntegerName, -decodeInteger(value))
}
