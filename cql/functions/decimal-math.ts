// exp, log and log10 of decimals, with the precision that Cassandra gives: 32 digits, or the argument's precision if
// that is higher. The computation uses fixed-point integers in units of 10^-digits, with guard digits so that the last
// digit of the result is correct.
//
// Drawback: precision is capped at MAX_DIGITS. Cassandra computes longer results, but takes minutes to do so.
import { InvalidRequestError } from "../errors.ts"
import { type Decimal, powerOfTen } from "../values/numbers.ts"

const MIN_DIGITS = 32
const MAX_DIGITS = 1000
/** Extra digits that are computed beyond the precision of the result. */
const GUARD_DIGITS = 12
/** The exponent of a result becomes its scale, which is a 32-bit integer. */
const MAX_EXPONENT = 2n ** 31n

export function decimalExp(value: Decimal): Decimal {
  if (value.unscaled === 0n) return { unscaled: 1n, scale: 0 }
  const precision = precisionFor(value)
  // Reduce the argument with e^x = 10^k * e^(x - k ln 10). The subtraction cancels as many digits as k has (up to 11),
  // so that many extra digits are computed.
  if (digitsOf(value.unscaled) - value.scale > 11) throw tooLarge()
  const digits = precision + GUARD_DIGITS + 11
  const fixed = toFixed(value, digits)
  const ten = naturalLogOfTen(digits)
  const k = (2n * fixed + ten) / (2n * ten) - (fixed < 0n ? 1n : 0n)
  if (k > MAX_EXPONENT || k < -MAX_EXPONENT) throw tooLarge()
  return rounded({ unscaled: fixedExp(fixed - k * ten, digits), scale: digits - Number(k) }, precision)
}

export function decimalLog(value: Decimal): Decimal {
  if (value.unscaled <= 0n) throw new InvalidRequestError("Natural log of number zero or less")
  return logTo(value, precisionFor(value))
}

/**
 * Computes log10 as a quotient of two natural logarithms, as Cassandra does. As a result, log10(1000) is 3.000...,
 * while log10(10) is 1.
 */
export function decimalLog10(value: Decimal): Decimal {
  if (value.unscaled <= 0n) throw new InvalidRequestError("Log10 of number zero or less")
  const precision = precisionFor(value)
  const log = logTo(value, precision + 2)
  const ten = logTo({ unscaled: 10n, scale: 0 }, precision + 2)
  const minScale = log.scale - ten.scale
  if (log.unscaled === 0n) return { unscaled: 0n, scale: minScale }
  const shift = precision + 2 + digitsOf(ten.unscaled)
  const shifted = log.unscaled * powerOfTen(shift)
  const quotient = { unscaled: shifted / ten.unscaled, scale: minScale + shift }
  if (shifted % ten.unscaled !== 0n) return rounded(rounded(quotient, precision + 2), precision)
  // The quotient is exact, so strip its unnecessary trailing zeros.
  while (quotient.scale > minScale && quotient.unscaled % 10n === 0n) {
    quotient.unscaled /= 10n
    quotient.scale--
  }
  return quotient
}

function tooLarge(): InvalidRequestError {
  return new InvalidRequestError("The exponential of the number is out of the range of decimals")
}

function precisionFor({ unscaled }: Decimal): number {
  return Math.min(Math.max(digitsOf(unscaled), MIN_DIGITS), MAX_DIGITS)
}

function digitsOf(value: bigint): number {
  return (value < 0n ? -value : value).toString().length
}

/** Returns the natural logarithm with `precision` significant digits. REQUIRES: `value` is positive. */
function logTo(value: Decimal, precision: number): Decimal {
  const size = digitsOf(value.unscaled)
  if (value.unscaled === powerOfTen(size - 1) && value.scale === size - 1) return { unscaled: 0n, scale: 0 }
  // Write the value as m * 10^exponent with m in [1, 10). A logarithm near zero has leading zeros, at most as many as
  // the argument has digits, and needs that many extra digits.
  const exponent = size - 1 - value.scale
  const digits = precision + GUARD_DIGITS + (exponent === 0 || exponent === -1 ? Math.min(size, MAX_DIGITS) : 0)
  const mantissa = toFixed({ unscaled: value.unscaled, scale: size - 1 }, digits)
  return rounded(
    { unscaled: fixedLog(mantissa, digits) + BigInt(exponent) * naturalLogOfTen(digits), scale: digits },
    precision,
  )
}

/** Rounds half to even to `precision` significant digits, keeping trailing zeros. */
function rounded({ unscaled, scale }: Decimal, precision: number): Decimal {
  const excess = digitsOf(unscaled) - precision
  if (excess <= 0) return { unscaled, scale }
  const unit = powerOfTen(excess)
  const [whole, rest] = [unscaled / unit, unscaled % unit]
  const twice = 2n * (rest < 0n ? -rest : rest)
  const isUp = twice > unit || (twice === unit && whole % 2n !== 0n)
  const result = { unscaled: isUp ? whole + (unscaled < 0n ? -1n : 1n) : whole, scale: scale - excess }
  // Rounding up can add a digit (9.99... becomes 10.0...), in which case round again.
  return digitsOf(result.unscaled) > precision ? rounded(result, precision) : result
}

/** Converts to a fixed-point integer in units of 10^-digits, truncating any further digits. */
function toFixed({ unscaled, scale }: Decimal, digits: number): bigint {
  const shift = digits - scale
  if (shift >= 0) return unscaled * powerOfTen(shift)
  return -shift > digitsOf(unscaled) ? 0n : unscaled / powerOfTen(-shift)
}

/**
 * Returns e^value for a fixed-point value between -4 and 4. Halves the argument until the Taylor series converges
 * quickly, then squares the sum as many times.
 */
function fixedExp(value: bigint, digits: number): bigint {
  const halvings = 8n
  // Use extra digits, because each squaring doubles the error.
  const extra = powerOfTen(6)
  const one = powerOfTen(digits) * extra
  const small = (value * extra) >> halvings
  let sum = one
  for (let term = one, count = 1n; term !== 0n; count++) {
    term = (term * small) / one / count
    sum += term
  }
  for (let count = 0n; count < halvings; count++) sum = (sum * sum) / one
  return sum / extra
}

/**
 * Returns the natural logarithm of a fixed-point value v in [1, 10], by Halley's method: y + 2 (v - e^y) / (v + e^y)
 * has three times as many correct digits as y.
 */
function fixedLog(value: bigint, digits: number): bigint {
  const one = powerOfTen(digits)
  const start = Math.log(Number((value * 10n ** 17n) / one) / 1e17)
  let y = (BigInt(Math.round(start * 1e15)) * one) / 10n ** 15n
  for (let right = 14; right < 3 * digits; right *= 3) {
    const exp = fixedExp(y, digits)
    y += (2n * (value - exp) * one) / (value + exp)
  }
  return y
}

const logsOfTen = new Map<number, bigint>()

function naturalLogOfTen(digits: number): bigint {
  let log = logsOfTen.get(digits)
  if (log === undefined) {
    log = fixedLog(10n * powerOfTen(digits), digits)
    if (logsOfTen.size > 100) logsOfTen.clear()
    logsOfTen.set(digits, log)
  }
  return log
}
