// PostgreSQL's rules for numbers: the scale of a quotient, rounding, and conversions that fail instead of wrapping.
import type { Buffer } from "../../../runtime/pure.ts"
import {
  type Decimal,
  type IntegerName,
  type NumericName,
  decodeAsDecimal,
  decodeAsNumber,
  decodeFloating,
  decodeInteger,
  encodeFloating,
  encodeInteger,
  parseDecimal,
  powerOfTen,
  precisionOf,
  rescale,
} from "../../values/numbers.ts"
import { divisionByZero, outOfRange, sqlError } from "./errors.ts"
import { arithmeticType } from "../arithmetic.ts"
import { type SemanticRules, underSql } from "../semantics.ts"

export type FloatingName = "float" | "double"

/** An inexact result has at least this many significant digits. */
export const MIN_DIGITS = 16
export const MAX_SCALE = 1000

export function isFloating(name: NumericName): name is FloatingName {
  return name === "float" || name === "double"
}

/** Returns the type of a value that is one of two numbers. In PostgreSQL a floating-point type beats any exact one. */
export function commonNumber(a: NumericName, b: NumericName, rules: SemanticRules): NumericName {
  const inCql = arithmeticType(a, b)
  const inSql = a === "double" || b === "double" ? "double" : a === "float" || b === "float" ? "float" : inCql
  return underSql(rules, `the common type of ${a} and ${b}`, () => (inSql === inCql ? null : inSql)) ?? inCql
}

/** Converts a number to a numeric, whose scale is never negative. A float keeps 6 digits, and a double 15. */
export function numericOf(name: NumericName, bytes: Uint8Array): Decimal {
  return asNumeric(isFloating(name) ? printedDecimal(name, decodeFloating(name, bytes)) : decodeAsDecimal(name, bytes))
}

export function asNumeric(value: Decimal): Decimal {
  return value.scale >= 0 ? value : { unscaled: rescale(value, 0), scale: 0 }
}

function printedDecimal(name: FloatingName, value: number): Decimal {
  if (!Number.isFinite(value)) throw sqlError("numeric_value_out_of_range", `cannot convert ${value} to decimal`)
  const text = value.toExponential(name === "float" ? 5 : 14)
  return parseDecimal(text.replace(/\.?0*e\+?/, "E"))
}

/** Converts a number to a double. */
export function doubleOf(name: NumericName, bytes: Uint8Array): number {
  const value = decodeAsNumber(name, bytes)
  if (!Number.isFinite(value) && !isFloating(name)) throw outOfRange("double")
  return value
}

/** Rounds half away from zero. A negative number of digits rounds to tens, hundreds and so on. */
export function roundNumeric(value: Decimal, digits: number): Decimal {
  const tenths = rescale(value, digits + 1)
  const unscaled = (tenths + (tenths < 0n ? -5n : 5n)) / 10n
  return digits >= 0 ? { unscaled, scale: digits } : { unscaled: unscaled * powerOfTen(-digits), scale: 0 }
}

export function roundHalfEven(value: number): number {
  const rounded = Math.round(value)
  return rounded - value === 0.5 && rounded % 2 !== 0 ? rounded - 1 : rounded
}

/** Divides to at least 16 significant digits, and to at least the scale of each operand. */
export function divideNumeric(a: Decimal, b: Decimal): Decimal {
  if (b.unscaled === 0n) throw divisionByZero()
  const [dividend, divisor] = [leadingGroup(a), leadingGroup(b)]
  const weight = dividend.weight - divisor.weight - (dividend.digits <= divisor.digits ? 1 : 0)
  const scale = Math.min(Math.max(MIN_DIGITS - 4 * weight, a.scale, b.scale, 0), MAX_SCALE)
  return roundNumeric({ unscaled: rescale(a, scale + 1 + b.scale) / b.unscaled, scale: scale + 1 }, scale)
}

/** PostgreSQL estimates magnitudes in base 10,000. Returns the first digit in that base, and its exponent. */
export function leadingGroup(value: Decimal): { readonly weight: number; readonly digits: bigint } {
  if (value.unscaled === 0n) return { weight: 0, digits: 0n }
  const weight = Math.floor((precisionOf(value) - 1 - value.scale) / 4)
  const digits = rescale(value, -4 * weight)
  return { weight, digits: digits < 0n ? -digits : digits }
}

/** Serializes an integer, and fails if the type cannot hold it. */
export function checkedInteger(name: IntegerName, value: bigint): Buffer {
  const bytes = encodeInteger(name, value)
  if (decodeInteger(bytes) !== value) throw outOfRange(name)
  return bytes
}

/** Serializes a result, and fails if it is infinite or zero only because the type cannot hold it. */
export function checkedFloating(name: FloatingName, exact: number, mayBeInfinite: boolean, mayBeZero: boolean): Buffer {
  const value = name === "float" ? Math.fround(exact) : exact
  if ((Math.abs(value) === Infinity && !mayBeInfinite) || (value === 0 && !mayBeZero)) throw outOfRange(name)
  return encodeFloating(name, value)
}
