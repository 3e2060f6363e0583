// exp, log and log10 of doubles, correct to the last digit. Math.exp, Math.log and Math.log10 can be off by one unit in
// the last place where Java's versions are not, so their results would differ from Cassandra's in the last digit.
//
// This file uses double-double arithmetic. A number is a pair of doubles, high and low, whose sum has twice the
// precision of one double; the low part holds the rounding error of the high part.
interface Pair {
  readonly high: number
  readonly low: number
}

const LN_2: Pair = { high: 0.6931471805599453, low: 2.3190468138462996e-17 }
const ONE_BY_LN_10: Pair = { high: 0.4342944819032518, low: 1.098319650216765e-17 }
const SPLITTER = 2 ** 27 + 1
/** How many times the argument is halved before the Taylor series is summed. Squaring undoes each halving. */
const HALVINGS = 9
const TERMS = 8

export function exactExp(value: number): number {
  const about = Math.exp(value)
  if (!Number.isFinite(about) || about < 2 ** -1000) return about
  const exponent = Math.round(value / LN_2.high)
  const { high, low } = expMinusOne(plus({ high: value, low: 0 }, times({ high: -exponent, low: 0 }, LN_2)))
  // Scale in two steps, because 2^1024 overflows a double even when the result does not.
  const half = exponent >> 1
  return plus({ high: 1, low: 0 }, { high, low }).high * 2 ** half * 2 ** (exponent - half)
}

export function exactLog(value: number): number {
  return value > 0 && Number.isFinite(value) ? logOf(value).high : Math.log(value)
}

export function exactLog10(value: number): number {
  return value > 0 && Number.isFinite(value) ? times(logOf(value), ONE_BY_LN_10).high : Math.log10(value)
}

/** Returns the natural logarithm. REQUIRES: `value` is positive. */
function logOf(value: number): Pair {
  const exponent = Math.round(Math.log2(value))
  const half = exponent >> 1
  const mantissa = value * 2 ** -half * 2 ** (half - exponent)
  // Refine the estimate y = Math.log(m). With m = e^y (1 + d), ln m = y + d, since the square of d is negligible.
  const about = Math.log(mantissa)
  const inverse = expMinusOne({ high: -about, low: 0 })
  const rest = plus({ high: mantissa - 1, low: 0 }, times({ high: mantissa, low: 0 }, inverse))
  return plus(times({ high: exponent, low: 0 }, LN_2), plus({ high: about, low: 0 }, rest))
}

/** Returns e^value - 1. REQUIRES: `value` is between -0.4 and 0.4. */
function expMinusOne(value: Pair): Pair {
  const small = { high: value.high / 2 ** HALVINGS, low: value.low / 2 ** HALVINGS }
  let sum: Pair = { high: 1, low: 0 }
  for (let term = TERMS; term > 1; term--) sum = plus({ high: 1, low: 0 }, over(times(small, sum), term))
  let result = times(small, sum)
  // e^2x - 1 = 2 (e^x - 1) + (e^x - 1)^2
  for (let count = 0; count < HALVINGS; count++)
    result = plus({ high: 2 * result.high, low: 2 * result.low }, times(result, result))
  return result
}

function plus(a: Pair, b: Pair): Pair {
  const sum = a.high + b.high
  const part = sum - a.high
  const lost = a.high - (sum - part) + (b.high - part)
  return normalize(sum, lost + a.low + b.low)
}

function times(a: Pair, b: Pair): Pair {
  const product = a.high * b.high
  return normalize(product, productRoundingError(a.high, b.high, product) + a.high * b.low + a.low * b.high)
}

function over(a: Pair, divisor: number): Pair {
  const quotient = a.high / divisor
  const back = quotient * divisor
  return normalize(quotient, (a.high - back - productRoundingError(quotient, divisor, back) + a.low) / divisor)
}

/**
 * Normalizes a pair, so that `high` is the rounded sum and `low` its rounding error. REQUIRES: `low` is much smaller
 * than `high`.
 */
function normalize(high: number, low: number): Pair {
  const sum = high + low
  return { high: sum, low: low - (sum - high) }
}

/**
 * Returns the rounding error of `product` = a × b. Dekker's algorithm splits each factor into two halves, whose
 * products are exact.
 */
function productRoundingError(a: number, b: number, product: number): number {
  const [aScaled, bScaled] = [a * SPLITTER, b * SPLITTER]
  const [aHigh, bHigh] = [aScaled - (aScaled - a), bScaled - (bScaled - b)]
  const [aLow, bLow] = [a - aHigh, b - bHigh]
  return aLow * bLow - (product - aHigh * bHigh - aLow * bHigh - aHigh * bLow)
}
