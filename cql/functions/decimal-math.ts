// exp, log and log10 of decimals to as many digits as Cassandra gives: 32, or as many as the argument has. Numbers are
// whole ones that count units of 10^-digits; some digits more than asked for are carried, so that the last is right.
//
// What is bad about it: results of more than MOST_DIGITS digits are cut, where Cassandra takes minutes for them.
import { InvalidRequestError } from "../errors.ts"
import { type Decimal, powerOfTen } from "../values/numbers.ts"

const LEAST_DIGITS = 32
const MOST_DIGITS = 1000
/** Carried beyond the result's. */
const GUARD_DIGITS = 12
/** The exponent of a result is a scale. */
const MOST_EXPONENT = 2n ** 31n

export function decimalExp(value: Decimal): Decimal {
  if (value.unscaled === 0n) return { unscaled: 1n, scale: 0 }
  const precision = precisionFor(value)
  // e^x = 10^k * e^(x - k ln 10); the digits of k are lost from those of the rest.
  if (digitsOf(value.unscaled) - value.scale > 11) throw tooLarge()
  const digits = precision + GUARD_DIGITS + 11
  const fixed = toFixed(value, digits)
  const ten = naturalLogOfTen(digits)
  const k = (2n * fixed + ten) / (2n * ten) - (fixed < 0n ? 1n : 0n)
  if (k > MOST_EXPONENT || k < -MOST_EXPONENT) throw tooLarge()
  return rounded({ unscaled: fixedExp(fixed - k * ten, digits), scale: digits - Number(k) }, precision)
}

export function decimalLog(value: Decimal): Decimal {
  if (value.unscaled <= 0n) throw new InvalidRequestError("Natural log of number zero or less")
  return logTo(value, precisionFor(value))
}

/** The quotient of two logarithms, as Cassandra has it: log10(1000) is 3.000..., and log10(10) is 1. */
export function decimalLog10(value: Decimal): Decimal {
  if (value.unscaled <= 0n) throw new InvalidRequestError("Log10 of number zero or less")
  const precision = precisionFor(value)
  const log = logTo(value, precision + 2)
  const ten = logTo({ unscaled: 10n, scale: 0 }, precision + 2)
  const least = log.scale - ten.scale
  if (log.unscaled === 0n) return { unscaled: 0n, scale: least }
  const shift = precision + 2 + digitsOf(ten.unscaled)
  const shifted = log.unscaled * powerOfTen(shift)
  const quotient = { unscaled: shifted / ten.unscaled, scale: least + shift }
  if (shifted % ten.unscaled !== 0n) return rounded(rounded(quotient, precision + 2), precision)
  // An exact one has no zeros that it does not need.
  while (quotient.scale > least && quotient.unscaled % 10n === 0n) {
    quotient.unscaled /= 10n
    quotient.scale--
  }
  return quotient
}

function tooLarge(): InvalidRequestError {
  return new InvalidRequestError("The exponential of the number is out of the range of decimals")
}

function precisionFor({ unscaled }: Decimal): number {
  return Math.min(Math.max(digitsOf(unscaled), LEAST_DIGITS), MOST_DIGITS)
}

function digitsOf(value: bigint): number {
  return (value < 0n ? -value : value).toString().length
}

/** REQUIRES: above zero. */
function logTo(value: Decimal, precision: number): Decimal {
  const size = digitsOf(value.unscaled)
  if (value.unscaled === powerOfTen(size - 1) && value.scale === size - 1) return { unscaled: 0n, scale: 0 }
  // m * 10^exponent with m in [1, 10). A logarithm near zero has leading zeros, as many as the argument has digits at most.
  const exponent = size - 1 - value.scale
  const digits = precision + GUARD_DIGITS + (exponent === 0 || exponent === -1 ? Math.min(size, MOST_DIGITS) : 0)
  const mantissa = toFixed({ unscaled: value.unscaled, scale: size - 1 }, digits)
  return rounded(
    { unscaled: fixedLog(mantissa, digits) + BigInt(exponent) * naturalLogOfTen(digits), scale: digits },
    precision,
  )
}

/** Half to even at so many digits; zeros stay. */
function rounded({ unscaled, scale }: Decimal, precision: number): Decimal {
  const excess = digitsOf(unscaled) - precision
  if (excess <= 0) return { unscaled, scale }
  const unit = powerOfTen(excess)
  const [whole, rest] = [unscaled / unit, unscaled % unit]
  const twice = 2n * (rest < 0n ? -rest : rest)
  const isUp = twice > unit || (twice === unit && whole % 2n !== 0n)
  const result = { unscaled: isUp ? whole + (unscaled < 0n ? -1n : 1n) : whole, scale: scale - excess }
  // 9.99... has become 10.0...
  return digitsOf(result.unscaled) > precision ? rounded(result, precision) : result
}

/** Units of 10^-digits; what is smaller is cut. */
function toFixed({ unscaled, scale }: Decimal, digits: number): bigint {
  const shift = digits - scale
  if (shift >= 0) return unscaled * powerOfTen(shift)
  return -shift > digitsOf(unscaled) ? 0n : unscaled / powerOfTen(-shift)
}

/** Of a number between -4 and 4: the series, after halving until it ends soon. */
function fixedExp(value: bigint, digits: number): bigint {
  const halvings = 8n
  // Each squaring doubles the error.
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

/** Of a number in [1, 10]: y + 2 (v - e^y) / (v + e^y) has three times as many right digits as y. */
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
