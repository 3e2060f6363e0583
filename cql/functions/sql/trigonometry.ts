// Trigonometric functions and the cube root. Those of JavaScript differ in the last digit between versions of Node.js, so
// these are computed with integers, in fixed point, and then rounded once.
import { encodeFloating } from "../../values/numbers.ts"
import { native } from "../function.ts"
import { integerRoot } from "../variance.ts"
import { type ViewFunction, numberParameter, strict } from "../view-function-call.ts"
import { outOfRange } from "./errors.ts"
import { checkedFloating, doubleOf } from "./numeric.ts"

const BITS = 160n
const ONE = 1n << BITS
/** The bits of π that reducing the largest double needs. */
const WIDE_BITS = 1280n
/** Below this, sin, tan, asin and atan round to their argument. */
const TINY = 1e-9
const DOUBLE = native("double")
/** By Machin's formula. */
const WIDE_PI =
  16n * atanSeries((1n << WIDE_BITS) / 5n, WIDE_BITS) - 4n * atanSeries((1n << WIDE_BITS) / 239n, WIDE_BITS)
const PI = WIDE_PI >> (WIDE_BITS - BITS)

export const TRIGONOMETRIC_FUNCTIONS: ReadonlyMap<string, ViewFunction> = new Map<string, ViewFunction>([
  ["sin", ofDoubles((x) => (Math.abs(x) < TINY ? x : toDouble(sineAndCosine(x)[0])))],
  ["cos", ofDoubles((x) => toDouble(sineAndCosine(x)[1]))],
  ["tan", ofDoubles(tangent)],
  ["cot", ofDoubles((x) => 1 / tangent(x))],
  ["asin", ofDoubles((x) => (Math.abs(x) < TINY ? x : toDouble(PI / 2n - arcCosine(x))))],
  ["acos", ofDoubles((x) => toDouble(arcCosine(x)))],
  ["atan", ofDoubles((x) => arcTangent(x, 1))],
  ["atan2", ofDoubles(arcTangent)],
  ["cbrt", ofDoubles(cubeRoot)],
  ["degrees", ofDoubles((x) => scaled(x, x / (Math.PI / 180)))],
  ["radians", ofDoubles((x) => scaled(x, x * (Math.PI / 180)))],
])

function ofDoubles(compute: (first: number, second: number) => number): ViewFunction {
  return (call) => {
    const names = Array.from({ length: compute.length }, (_, at) => numberParameter(call, at))
    return strict(call, names.map(native), DOUBLE, (...values) => {
      const [first = 0, second = 0] = names.map((name, at) => doubleOf(name, values[at] as Buffer))
      return encodeFloating("double", Number.isNaN(first) || Number.isNaN(second) ? NaN : compute(first, second))
    })
  }
}

function scaled(x: number, result: number): number {
  checkedFloating("double", result, !Number.isFinite(x), x === 0)
  return result
}

function sineAndCosine(x: number): [bigint, bigint] {
  if (!Number.isFinite(x)) throw outOfRange("input")
  const angle = (toFixed(x, WIDE_BITS) % (2n * WIDE_PI)) >> (WIDE_BITS - BITS)
  let [sine, cosine] = [0n, 0n]
  for (let power = 0n, term = ONE; term !== 0n; power++) {
    const signed = power % 4n < 2n ? term : -term
    if (power % 2n === 0n) cosine += signed
    else sine += signed
    term = ((term * angle) >> BITS) / (power + 1n)
  }
  return [sine, cosine]
}

function tangent(x: number): number {
  if (Math.abs(x) < TINY) return x
  const [sine, cosine] = sineAndCosine(x)
  return toDouble((sine << BITS) / cosine)
}

function arcCosine(x: number): bigint {
  if (Math.abs(x) > 1) throw outOfRange("input")
  const cosine = toFixed(x, BITS)
  return angleOf(integerRoot(ONE * ONE - cosine * cosine), cosine)
}

function arcTangent(y: number, x: number): number {
  // For zeros and infinities the result is a multiple of π/4, on which all versions agree.
  if (y === 0 || !Number.isFinite(y) || !Number.isFinite(x)) return Math.atan2(y, x)
  if (x > 0 && Math.abs(y / x) < TINY) return y / x
  return Math.sign(y) * toDouble(angleOf(toFixed(Math.abs(y), WIDE_BITS), toFixed(x, WIDE_BITS)))
}

/** Returns the angle of a point, whose coordinates may have any scale. REQUIRES: y >= 0, and it is not the origin. */
function angleOf(y: bigint, x: bigint): bigint {
  if (x < 0n) return PI - angleOf(y, -x)
  if (y > x) return PI / 2n - angleOf(x, y)
  return 2n * y > x ? PI / 4n - angleOf(x - y, x + y) : atanSeries((y << BITS) / x, BITS)
}

function atanSeries(x: bigint, bits: bigint): bigint {
  const square = (x * x) >> bits
  let sum = 0n
  for (let power = 1n, term = x; term > 0n; power += 2n, term = (term * square) >> bits)
    sum += (power % 4n === 1n ? term : -term) / power
  return sum
}

/** Three steps of Newton's method make the result independent of the estimate's last digits. */
function cubeRoot(x: number): number {
  if (x === 0 || !Number.isFinite(x)) return x
  const bits = 512n
  const cube = toFixed(x, 3n * bits)
  let root = toFixed(Math.cbrt(x), bits)
  for (let step = 0; step < 3; step++) root = (2n * root + cube / (root * root)) / 3n
  return Number(root) / Number(1n << bits)
}

function toFixed(x: number, bits: bigint): bigint {
  const word = encodeFloating("double", Math.abs(x)).readBigUInt64BE(0)
  const [exponent, fraction] = [word >> 52n, BigInt.asUintN(52, word)]
  const size = exponent === 0n ? fraction << (bits - 1074n) : (fraction + (1n << 52n)) << (bits + exponent - 1075n)
  return x < 0 ? -size : size
}

function toDouble(fixed: bigint): number {
  return Number(fixed) / Number(ONE)
}
