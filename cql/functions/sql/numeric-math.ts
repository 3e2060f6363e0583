// Roots, logarithms and powers of numerics, rounded to the scales that PostgreSQL 15 chooses: about 16 significant
// digits, and at least the scale of the arguments.
import { type Decimal, addDecimals, powerOfTen, precisionOf, rescale } from "../../values/numbers.ts"
import { decimalExp, decimalLog } from "../decimal-math.ts"
import { divisionByZero, outOfRange, sqlError } from "./errors.ts"
import { MAX_SCALE, MIN_DIGITS, leadingGroup, roundNumeric } from "./numeric.ts"

const GUARD_DIGITS = 20
/** Powers with more digits before the point are refused, because decimal-math.ts could not compute them all. */
const MAX_WHOLE_DIGITS = 900
const MAX_EXACT_DIGITS = 10_000n
const ONE: Decimal = { unscaled: 1n, scale: 0 }
const ZERO: Decimal = { unscaled: 0n, scale: 0 }

export function numericSqrt(value: Decimal): Decimal {
  if (value.unscaled < 0n) throw negativeRoot()
  const scale = scaleFor(2 * leadingGroup(value).weight + 1, [value])
  const square = rescale(value, 2 * (scale + 1))
  // Newton's method, from above.
  let root = powerOfTen(Math.ceil(String(square).length / 2))
  while (root * root > square) root = (root + square / root) / 2n
  return roundNumeric({ unscaled: root, scale: scale + 1 }, scale)
}

export function numericLn(value: Decimal): Decimal {
  const scale = scaleFor(lnMagnitude(value), [value])
  return roundNumeric(ln(value, scale), scale)
}

export function numericLog(base: Decimal, value: Decimal): Decimal {
  const magnitude = lnMagnitude(value) - lnMagnitude(base)
  const scale = scaleFor(magnitude, [base, value])
  const digits = scale + Math.max(magnitude, 0)
  return quotient(ln(value, digits), ln(base, digits), scale)
}

export function numericExp(value: Decimal): Decimal {
  return exp(() => value, [value])
}

export function numericPower(base: Decimal, exponent: Decimal): Decimal {
  const whole = rescale(exponent, 0)
  const isWhole = rescale({ unscaled: whole, scale: 0 }, exponent.scale) === exponent.unscaled
  checkPower(Number(base.unscaled), Number(exponent.unscaled), isWhole)
  const count = whole < 0n ? -whole : whole
  if (base.unscaled === 0n) return roundNumeric(exponent.unscaled === 0n ? ONE : ZERO, MIN_DIGITS)
  if (isWhole && count * BigInt(precisionOf(base) + base.scale) <= MAX_EXACT_DIGITS) {
    const power = { unscaled: base.unscaled ** count, scale: base.scale * Number(count) }
    return whole < 0n ? quotient(ONE, power, scaleFor(0, [base])) : roundNumeric(power, scaleFor(0, [base]))
  }
  const size = { ...base, unscaled: base.unscaled < 0n ? -base.unscaled : base.unscaled }
  const result = exp((digits) => product(ln(size, digits), exponent), isWhole ? [base] : [base, exponent], isWhole)
  return base.unscaled < 0n && count % 2n === 1n ? { ...result, unscaled: -result.unscaled } : result
}

/** Math.pow differs between versions of Node.js, so this computes with decimals. The result may overflow. */
export function doublePower(base: number, exponent: number): number {
  if (base === 1 || exponent === 0) return 1
  if (Number.isNaN(base) || Number.isNaN(exponent)) return NaN
  checkPower(base, exponent, exponent === Math.floor(exponent))
  if (exponent === 2) return base * base
  if (base === -1) return Math.abs(exponent % 2) === 1 ? -1 : 1
  const about = base ** exponent
  if (about === 0 || !Number.isFinite(about)) return about
  const { unscaled, scale } = decimalExp(product(decimalLog(exactly(Math.abs(base))), exactly(exponent)))
  return Math.sign(about) * Number(`${unscaled}e${-scale}`)
}

export function checkLogarithm(sign: number): void {
  if (sign > 0 || Number.isNaN(sign)) return
  const what = sign === 0 ? "zero" : "a negative number"
  throw sqlError("invalid_argument_for_logarithm", `cannot take logarithm of ${what}`)
}

export function negativeRoot(): Error {
  return sqlError("invalid_argument_for_power_function", "cannot take square root of a negative number")
}

function checkPower(base: number, exponent: number, isWhole: boolean): void {
  const fail = (message: string): Error => sqlError("invalid_argument_for_power_function", message)
  if (base === 0 && exponent < 0) throw fail("zero raised to a negative power is undefined")
  if (base < 0 && !isWhole) throw fail("a negative number raised to a non-integer power yields a complex result")
}

/** Returns the scale of a result whose first digit has about this exponent. */
function scaleFor(magnitude: number, operands: readonly Decimal[]): number {
  const scale = operands.reduce((most, each) => Math.max(most, each.scale), Math.max(MIN_DIGITS - magnitude, 0))
  return Math.min(scale, MAX_SCALE)
}

/** Estimates the exponent of the first digit of the natural logarithm. Throws if there is no logarithm. */
function lnMagnitude(value: Decimal): number {
  checkLogarithm(Number(value.unscaled))
  const distance = addDecimals(value, { unscaled: -1n, scale: 0 })
  if (distance.unscaled === 0n) return 0
  if (Math.abs(approximately(distance)) <= 0.1) return precisionOf(distance) - 1 - distance.scale
  const log = ln(value, 0)
  const magnitude = precisionOf(log) - 1 - log.scale
  return magnitude < 0 ? magnitude + 1 : magnitude
}

function ln(value: Decimal, digits: number): Decimal {
  return decimalLog(padded(value, digits))
}

/** `argument` returns the exponent with at least the given number of digits. */
function exp(argument: (digits: number) => Decimal, operands: readonly Decimal[], hasFixedScale = false): Decimal {
  const magnitude = Math.trunc(approximately(argument(0)) * Math.LOG10E)
  if (magnitude > MAX_WHOLE_DIGITS) throw outOfRange("decimal")
  const scale = scaleFor(hasFixedScale ? 0 : magnitude, operands)
  if (magnitude < -2 * MAX_SCALE) return { unscaled: 0n, scale }
  return roundNumeric(decimalExp(padded(argument(magnitude + scale), magnitude + scale)), scale)
}

/** The functions of decimal-math.ts return as many digits as their argument has. */
function padded(value: Decimal, digits: number): Decimal {
  const scale = value.scale + Math.max(digits + GUARD_DIGITS - precisionOf(value), 0)
  return { unscaled: rescale(value, scale), scale }
}

function product(a: Decimal, b: Decimal): Decimal {
  return { unscaled: a.unscaled * b.unscaled, scale: a.scale + b.scale }
}

function quotient(a: Decimal, b: Decimal, scale: number): Decimal {
  if (b.unscaled === 0n) throw divisionByZero()
  return roundNumeric({ unscaled: rescale(a, scale + 1 + b.scale) / b.unscaled, scale: scale + 1 }, scale)
}

function approximately({ unscaled, scale }: Decimal): number {
  return Number(`${unscaled}e${-scale}`)
}

/** Returns the first 40 digits of a double's exact value. */
function exactly(value: number): Decimal {
  const [digits, exponent] = value.toExponential(39).split("e") as [string, string]
  return { unscaled: BigInt(digits.replace(".", "")), scale: 39 - Number(exponent) }
}
