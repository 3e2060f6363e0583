// Part of the runtime library for Java UDFs, as JavaScript source for the sandbox: BigInteger and BigDecimal.
// runtime.ts joins all parts into one scope, and translated code calls the helpers on `J`.
//
// A BigInteger keeps its bigint in `v`. A BigDecimal keeps its unscaled value in `u` and its scale in `s`.
export const DECIMALS_RUNTIME = String.raw`
const arithmetic = (message) => fail("java.lang.ArithmeticException", message)
const size = (value) => value < 0n ? -value : value
/** Splits the magnitude of a BigInteger into 32-bit words, most significant first. */
const words = (value) => { const all = []; for (let left = size(value); left > 0n; left >>= 32n) all.unshift(Number(left & 0xffffffffn)); return all }
const asNumber = { intValue() { return J.longToInt(this.whole()) }, longValue() { return long(this.whole()) } }

/** About 60,000 digits. Formatting a longer number takes seconds and cannot be interrupted. */
const MAX_MAGNITUDE = 1n << 200_000n
const bounded = (value) => value > -MAX_MAGNITUDE && value < MAX_MAGNITUDE ? value : arithmetic("BigInteger would overflow supported range")

class BigInteger {
  constructor(v) { this.v = bounded(v) }
  whole() { return this.v }
  add(other) { return new BigInteger(this.v + other.v) }
  subtract(other) { return new BigInteger(this.v - other.v) }
  multiply(other) { return new BigInteger(this.v * other.v) }
  divide(other) { return other.v === 0n ? arithmetic("BigInteger divide by zero") : new BigInteger(this.v / other.v) }
  remainder(other) { return other.v === 0n ? arithmetic("BigInteger divide by zero") : new BigInteger(this.v % other.v) }
  mod(other) { if (other.v <= 0n) arithmetic("BigInteger: modulus not positive"); const rest = this.v % other.v; return new BigInteger(rest < 0n ? rest + other.v : rest) }
  modPow(power, other) {
    if (other.v <= 0n) arithmetic("BigInteger: modulus not positive")
    if (power.v < 0n) arithmetic("BigInteger not invertible.")
    let result = 1n % other.v, base = this.mod(other).v
    for (let left = power.v; left > 0n; left >>= 1n) { if (left & 1n) result = result * base % other.v; base = base * base % other.v }
    return new BigInteger(result)
  }
  pow(power) { return power < 0 ? arithmetic("Negative exponent") : new BigInteger(this.v ** BigInt(power)) }
  gcd(other) { let a = size(this.v), b = size(other.v); while (b !== 0n) [a, b] = [b, a % b]; return new BigInteger(a) }
  sqrt() {
    if (this.v < 0n) arithmetic("Negative BigInteger")
    if (this.v < 2n) return this
    let root = 1n << BigInt(this.bitLength() + 1 >> 1)
    for (;;) { const next = (root + this.v / root) >> 1n; if (next >= root) return new BigInteger(root); root = next }
  }
  negate() { return new BigInteger(-this.v) }
  abs() { return this.v < 0n ? this.negate() : this }
  signum() { return this.v < 0n ? -1 : this.v > 0n ? 1 : 0 }
  and(other) { return new BigInteger(this.v & other.v) }
  or(other) { return new BigInteger(this.v | other.v) }
  xor(other) { return new BigInteger(this.v ^ other.v) }
  not() { return new BigInteger(~this.v) }
  shiftLeft(bits) { return new BigInteger(this.v << BigInt(bits)) }
  shiftRight(bits) { return new BigInteger(this.v >> BigInt(bits)) }
  testBit(bit) { return bit < 0 ? arithmetic("Negative bit address") : (this.v >> BigInt(bit) & 1n) === 1n }
  bitLength() { const value = this.v < 0n ? ~this.v : this.v; return value === 0n ? 0 : value.toString(2).length }
  min(other) { return other.v < this.v ? other : this }
  max(other) { return other.v > this.v ? other : this }
  doubleValue() { return Number(this.v) }
  floatValue() { return Math.fround(Number(this.v)) }
  compareTo(other) { return this.v < other.v ? -1 : this.v > other.v ? 1 : 0 }
  equals(other) { return other instanceof BigInteger && other.v === this.v }
  hashCode() { return Math.imul(words(this.v).reduce((hash, word) => (Math.imul(31, hash) + word) | 0, 0), this.signum()) }
  toString() { return this.v.toString() }
  exactly(type, words) { const [least, most] = RANGES[type]; return this.v < least || this.v > most ? arithmetic("BigInteger out of " + words + " range") : type === "long" ? this.v : Number(this.v) }
}
J.integerOf = (text, radix = 10) => new BigInteger(text === "" ? fail("java.lang.NumberFormatException", "Zero length BigInteger") : whole(text, radix))

const TEN = (power) => 10n ** BigInt(power)
const MODES = ["UP", "DOWN", "CEILING", "FLOOR", "HALF_UP", "HALF_DOWN", "HALF_EVEN", "UNNECESSARY"]
/** Divides and rounds. mode is a RoundingMode ordinal, which equals the matching BigDecimal.ROUND_ constant. */
const divideRounded = (value, by, mode) => {
  const quotient = value / by, rest = value % by
  if (rest === 0n) return quotient
  const isNegative = (value < 0n) !== (by < 0n)
  const half = 2n * size(rest) - size(by)
  const isAway = mode === 0 || (mode === 2 && !isNegative) || (mode === 3 && isNegative) || (mode >= 4 && mode <= 6 && half > 0n) || (half === 0n && (mode === 4 || (mode === 6 && quotient % 2n !== 0n)))
  if (mode === 7) arithmetic("Rounding necessary")
  return isAway ? quotient + (isNegative ? -1n : 1n) : quotient
}
const decimalOf = (text) => {
  const parts = /^([+-]?)(\d*)(?:\.(\d*))?(?:[eE]([+-]?\d+))?$/.exec(text)
  if (parts === null || (parts[2] === "" && (parts[3] ?? "") === "")) return fail("java.lang.NumberFormatException", text === "" ? "Index 0 out of bounds for length 0" : "Character " + (/[^\d.eE+-]/.exec(text)?.[0] ?? "array") + " is neither a decimal digit number, decimal point, nor \"e\" notation exponential mark.")
  const fraction = parts[3] ?? ""
  return [BigInt((parts[1] === "-" ? "-" : "") + parts[2] + fraction), fraction.length - Number(parts[4] ?? 0)]
}
const digitCount = (value) => size(value).toString().length

class BigDecimal {
  constructor(unscaled, scale) { this.u = bounded(unscaled); this.s = scale }
  whole() { return this.s <= 0 ? this.u * TEN(-this.s) : this.s > digitCount(this.u) ? 0n : this.u / TEN(this.s) }
  at(scale) { return scale === this.s ? this.u : this.u * TEN(scale - this.s) }
  add(other, context) { const scale = Math.max(this.s, other.s); return new BigDecimal(this.at(scale) + other.at(scale), scale).round(context) }
  subtract(other, context) { return this.add(other.negate(), context) }
  multiply(other, context) { return new BigDecimal(this.u * other.u, this.s + other.s).round(context) }
  dividedTo(other, scale, mode) {
    if (other.u === 0n) arithmetic(this.u === 0n ? "Division undefined" : "Division by zero")
    const shift = scale + other.s - this.s
    return new BigDecimal(shift >= 0 ? divideRounded(this.u * TEN(shift), other.u, mode) : divideRounded(this.u, other.u * TEN(-shift), mode), scale)
  }
  divide(other, context) {
    if (other.u === 0n) arithmetic(this.u === 0n ? "Division undefined" : "Division by zero")
    const preferred = this.s - other.s
    if (this.u === 0n) return new BigDecimal(0n, preferred)
    if (context === undefined || context.precision === 0) {
      let factor = size(other.u) / new BigInteger(this.u).gcd(new BigInteger(other.u)).v, digits = 0
      for (const prime of [2n, 5n]) { let count = 0; while (factor % prime === 0n) { factor /= prime; count++ } digits = Math.max(digits, count) }
      if (factor !== 1n) arithmetic("Non-terminating decimal expansion; no exact representable decimal result.")
      return this.dividedTo(other, preferred + digits, 7).stripped(preferred)
    }
    const scale = preferred + context.precision + 3 + digitCount(other.u) - digitCount(this.u)
    const shift = scale - preferred
    const [value, by] = shift >= 0 ? [this.u * TEN(shift), other.u] : [this.u, other.u * TEN(-shift)]
    // Append a sticky digit for a non-zero remainder, so that the rounding below does not see a false tie.
    const quotient = value / by * 10n + (value % by === 0n ? 0n : (value < 0n) !== (by < 0n) ? -1n : 1n)
    const result = new BigDecimal(quotient, scale + 1).round(context)
    return value % by === 0n ? result.stripped(preferred) : result
  }
  stripped(least) { let { u, s } = this; while (s > least && u % 10n === 0n && u !== 0n) { u /= 10n; s-- } return new BigDecimal(u, u === 0n ? Math.min(s, Math.max(least, 0)) : s) }
  divideToIntegralValue(other) { if (other.u === 0n) arithmetic(this.u === 0n ? "Division undefined" : "Division by zero"); const preferred = this.s - other.s; const quotient = this.dividedTo(other, 0, 1); return preferred >= 0 ? quotient.setScale(preferred, 7) : quotient.stripped(preferred) }
  remainder(other) { return this.subtract(this.divideToIntegralValue(other).multiply(other)) }
  pow(power) { return power < 0 || power > 999999999 ? arithmetic("Invalid operation") : new BigDecimal(this.u ** BigInt(power), this.s * power) }
  negate() { return new BigDecimal(-this.u, this.s) }
  abs() { return this.u < 0n ? this.negate() : this }
  signum() { return this.u < 0n ? -1 : this.u > 0n ? 1 : 0 }
  scale() { return this.s }
  precision() { return digitCount(this.u) }
  unscaledValue() { return new BigInteger(this.u) }
  setScale(scale, mode) { return scale >= this.s ? new BigDecimal(this.at(scale), scale) : new BigDecimal(divideRounded(this.u, TEN(this.s - scale), mode), scale) }
  round(context) {
    let result = this
    while (context !== undefined && context.precision > 0 && digitCount(result.u) > context.precision) result = result.setScale(result.s - (digitCount(result.u) - context.precision), context.mode)
    return result
  }
  movePoint(places) { const moved = new BigDecimal(this.u, this.s + places); return moved.s < 0 ? moved.setScale(0, 7) : moved }
  stripTrailingZeros() { return this.u === 0n ? new BigDecimal(0n, 0) : this.stripped(-2147483647) }
  toBigInteger() { return new BigInteger(this.whole()) }
  doubleValue() { return Number(this.u + "e" + -this.s) }
  floatValue() { return Math.fround(this.doubleValue()) }
  compareTo(other) { const scale = Math.max(this.s, other.s), a = this.at(scale), b = other.at(scale); return a < b ? -1 : a > b ? 1 : 0 }
  min(other) { return this.compareTo(other) <= 0 ? this : other }
  max(other) { return this.compareTo(other) >= 0 ? this : other }
  equals(other) { return other instanceof BigDecimal && other.s === this.s && other.u === this.u }
  hashCode() {
    if (this.u <= -(2n ** 63n) || this.u >= 2n ** 63n) return (Math.imul(31, new BigInteger(this.u).hashCode()) + this.s) | 0
    const value = size(this.u), hash = (Math.imul(Number(value >> 32n), 31) + Number(value & 0xffffffffn)) | 0
    return (Math.imul(31, this.u < 0n ? -hash : hash) + this.s) | 0
  }
  toPlainString() {
    if (this.s <= 0) return (this.u * (this.u === 0n ? 1n : TEN(-this.s))).toString()
    const digits = size(this.u).toString().padStart(this.s + 1, "0")
    return (this.u < 0n ? "-" : "") + digits.slice(0, -this.s) + "." + digits.slice(-this.s)
  }
  toString() {
    const digits = size(this.u).toString(), power = digits.length - 1 - this.s
    if (this.s >= 0 && power >= -6) return this.toPlainString()
    return (this.u < 0n ? "-" : "") + digits[0] + (digits.length > 1 ? "." + digits.slice(1) : "") + (power === 0 ? "" : "E" + (power > 0 ? "+" : "") + power)
  }
}
Object.assign(BigInteger.prototype, asNumber)
Object.assign(BigDecimal.prototype, asNumber)
named("java.math.BigInteger", BigInteger); named("java.math.BigDecimal", BigDecimal)
Object.assign(J, { BigInteger, BigDecimal })
J.decimal = (text, context) => new BigDecimal(...decimalOf(text)).round(context)
/** Converts a double to a BigDecimal exactly. Every finite double is an integer divided by a power of two. */
J.exactDecimal = (value) => {
  if (!Number.isFinite(value)) fail("java.lang.NumberFormatException", "Infinite or NaN")
  let halves = 0
  while (!Number.isInteger(value)) { value *= 2; halves++ }
  let unscaled = BigInt(value)
  while (halves > 0 && unscaled % 2n === 0n && unscaled !== 0n) { unscaled /= 2n; halves-- }
  return new BigDecimal(unscaled * 5n ** BigInt(halves), halves)
}

J.ROUNDING = MODES.map((name, ordinal) => ({ javaName: "java.math.RoundingMode", ordinal, toString: () => name, hashCode: () => 1 }))
J.context = (precision, mode = 4) => ({ javaName: "java.math.MathContext", precision, mode, hashCode: () => 1, toString: () => "precision=" + precision + " roundingMode=" + MODES[mode] })
`
