// The first part of the Java runtime (runtime.ts), as JavaScript source for the sandbox: exceptions, numbers, boxed
// primitives, and the methods of Object.
//
// Java values are represented as follows:
//   boolean, Boolean, String, null     the corresponding JavaScript value
//   byte, short, char, int             a number; a char is its character code
//   float, double                      a number; a float is rounded after each operation
//   long                               a bigint
//   Byte, Short, Character, Integer, Long, Float, Double      an object with the value in `v`, so == works as in Java
//   every other class                  an instance of a runtime class with `javaName`, equals, hashCode, toString
/** runtime.ts joins this and the other parts into one scope. Translated UDF bodies call the helpers on `J`. */
export const VALUES_RUNTIME = String.raw`
class Thrown {
  constructor(javaName, message = null, cause = null) { this.javaName = javaName; this.message = message; this.cause = cause }
  getMessage() { return this.message }
  getCause() { return this.cause }
  toString() { return this.javaName + (this.message === null ? "" : ": " + this.message) }
  equals(other) { return this === other }
  hashCode() { return 1 }
}
const fail = (name, message) => { throw new Thrown(name, message) }
const nullPointer = (message) => fail("java.lang.NullPointerException", message)
const illegal = (message) => fail("java.lang.IllegalArgumentException", message)
J.causedBy = (name, cause) => new Thrown(name, cause === null ? null : J.text(cause), cause)
J.thrown = (name, message = null, cause = null) => new Thrown(name, message, cause)
J.raise = (thrown) => { throw thrown ?? new Thrown("java.lang.NullPointerException", 'Cannot throw exception because "null" is null') }
/** Filters for a catch clause: returns a Java exception of one of the named classes, and rethrows anything else. */
J.caught = (thrown, names) => { if (thrown instanceof Thrown && names.includes(thrown.javaName)) return thrown; throw thrown }
J.isThrown = (thrown, names) => thrown instanceof Thrown && names.includes(thrown.javaName)
J.some = (value, what) => { if (value === null) nullPointer(what); return value }

const MIN_INT = -2147483648, MAX_INT = 2147483647, MIN_LONG = -(2n ** 63n), MAX_LONG = 2n ** 63n - 1n
const long = (value) => BigInt.asIntN(64, value)
/** Replaces BigInt.asUintN, which in this engine returns a negative number unchanged. */
const unsigned = (bits, value) => value & ((1n << BigInt(bits)) - 1n)
J.unsigned = unsigned
J.longToInt = (value) => Number(BigInt.asIntN(32, value))
J.toInt = (value) => Number.isNaN(value) ? 0 : value >= MAX_INT ? MAX_INT : value <= MIN_INT ? MIN_INT : Math.trunc(value) | 0
J.toLong = (value) => Number.isNaN(value) ? 0n : value >= 2 ** 63 ? MAX_LONG : value <= -(2 ** 63) ? MIN_LONG : BigInt(Math.trunc(value))
/** Avoids double rounding: the low 11 bits are folded into a sticky bit, so the conversion to double is exact. */
J.longToFloat = (value) => {
  const size = value < 0n ? -value : value
  if (size < 2n ** 53n) return Math.fround(Number(value))
  const kept = size >> 11n << 11n
  return Math.fround(Number(kept === size ? size : kept | 2048n) * (value < 0n ? -1 : 1))
}
const byZero = () => fail("java.lang.ArithmeticException", "/ by zero")
J.divideInt = (a, b) => b === 0 ? byZero() : (a / b) | 0
J.remainderInt = (a, b) => b === 0 ? byZero() : (a % b) | 0
J.divideLong = (a, b) => b === 0n ? byZero() : long(a / b)
J.remainderLong = (a, b) => b === 0n ? byZero() : a % b
J.shiftLeft = (a, b) => long(a << BigInt(b & 63))
J.shiftRight = (a, b) => a >> BigInt(b & 63)
J.shiftRightUnsigned = (a, b) => long(unsigned(64, a) >> BigInt(b & 63))
J.exact = (value, type) => {
  const fits = type === "int" ? value >= MIN_INT && value <= MAX_INT : value >= MIN_LONG && value <= MAX_LONG
  return !fits ? fail("java.lang.ArithmeticException", (type === "int" ? "integer" : type) + " overflow") : type === "int" ? Number(value) | 0 : value
}
J.floorDivide = (a, b) => { const q = J.divideInt(a, b); return (a % b !== 0 && (a < 0) !== (b < 0)) ? q - 1 : q }
J.floorRemainder = (a, b) => { const r = J.remainderInt(a, b); return r !== 0 && (r < 0) !== (b < 0) ? r + b : r }
J.floorDivideLong = (a, b) => { const q = J.divideLong(a, b); return a % b !== 0n && (a < 0n) !== (b < 0n) ? q - 1n : q }
J.floorRemainderLong = (a, b) => { const r = J.remainderLong(a, b); return r !== 0n && (r < 0n) !== (b < 0n) ? r + b : r }
J.halfEven = (value) => { const floor = Math.floor(value), rest = value - floor; return rest < 0.5 || (rest === 0.5 && floor % 2 === 0) ? (floor === 0 && value < 0 ? -0 : floor) : floor + 1 }
J.halfUp = (value) => { const floor = Math.floor(value); return value - floor >= 0.5 ? floor + 1 : floor }
J.compareNumbers = (a, b) => a < b ? -1 : a > b ? 1 : a === b ? (a !== 0 || Object.is(a, b) ? 0 : Object.is(a, -0) ? -1 : 1) : Number.isNaN(a) ? (Number.isNaN(b) ? 0 : 1) : -1

/** Formats an integer value as Java 17 and older do, dropping only digits beyond its precision: the float 1.5E10 is 1.50000005E10. */
const wholeDigits = (value, precision) => {
  const spare = BigInt(value).toString(2).length - precision - 2
  const dropped = spare > 1 ? Math.floor(spare * Math.log10(2)) : 0
  const by = 10n ** BigInt(dropped), digits = ((BigInt(value) + by / 2n) / by).toString()
  return digits[0] + "." + digits.slice(1).replace(/0+$/, "") + "e" + (digits.length - 1 + dropped)
}
/** Returns the fewest digits that round-trip, but at least two: the smallest double is 4.9E-324, although 5E-324 would do. */
const digitsOf = (value, isFloat) => {
  if (value < 2 ** 63 && Number.isInteger(value)) return wholeDigits(value, isFloat ? 24 : 53)
  const text = value.toExponential()
  if (!isFloat) return text.includes(".") ? text : value.toExponential(1).replace(".0", "")
  for (let digits = 1; ; digits++) if (digits >= 9 || Math.fround(Number(value.toExponential(digits))) === value) return value.toExponential(digits).replace(".0e", "e")
}
const floatingText = (value, isFloat) => {
  if (!Number.isFinite(value)) return String(value)
  if (value === 0) return Object.is(value, -0) ? "-0.0" : "0.0"
  const size = Math.abs(value), sign = value < 0 ? "-" : ""
  const [mantissa, exponent] = digitsOf(size, isFloat).split("e")
  const digits = mantissa.replace(".", ""), power = Number(exponent)
  if (size < 1e-3 || size >= 1e7) return sign + digits[0] + "." + (digits.slice(1) || "0") + "E" + power
  if (power < 0) return sign + "0." + "0".repeat(-power - 1) + digits
  return sign + digits.slice(0, power + 1).padEnd(power + 1, "0") + "." + (digits.slice(power + 1) || "0")
}
J.doubleText = (value) => floatingText(value, false)
J.floatText = (value) => floatingText(value, true)

const bits = new DataView(new ArrayBuffer(8))
J.doubleBits = (value) => { bits.setFloat64(0, value); return Number.isNaN(value) ? 0x7ff8000000000000n : bits.getBigInt64(0) }
J.bitsToDouble = (value) => { bits.setBigInt64(0, value); return bits.getFloat64(0) }
J.floatBits = (value) => { bits.setFloat32(0, value); return Number.isNaN(value) ? 0x7fc00000 : bits.getInt32(0) }
J.bitsToFloat = (value) => { bits.setInt32(0, value); return bits.getFloat32(0) }
J.longHash = (value) => J.longToInt(value ^ (unsigned(64, value) >> 32n))
const textHash = (text) => { let hash = 0; for (let at = 0; at < text.length; at++) hash = (Math.imul(31, hash) + text.charCodeAt(at)) | 0; return hash }

class Box {
  constructor(v) { this.v = v }
  equals(other) { return other instanceof Box && other.constructor === this.constructor && Object.is(other.v, this.v) }
  hashCode() { return this.v }
  toString() { return String(this.v) }
  compareTo(other) { return this.v < other.v ? -1 : this.v > other.v ? 1 : 0 }
  intValue() { return J.toInt(this.v) }
  longValue() { return J.toLong(this.v) }
  floatValue() { return Math.fround(this.v) }
  doubleValue() { return this.v }
}
class Int extends Box {}
class Short extends Box {}
class Byte extends Box {}
class Character extends Box { toString() { return String.fromCharCode(this.v) } compareTo(other) { return this.v - other.v } }
class Long extends Box {
  hashCode() { return J.longHash(this.v) }
  intValue() { return J.longToInt(this.v) }
  longValue() { return this.v }
  floatValue() { return J.longToFloat(this.v) }
  doubleValue() { return Number(this.v) }
}
class Double extends Box {
  hashCode() { return J.longHash(J.doubleBits(this.v)) }
  toString() { return J.doubleText(this.v) }
  compareTo(other) { return J.compareNumbers(this.v, other.v) }
}
class Float extends Double {
  hashCode() { return J.floatBits(this.v) }
  toString() { return J.floatText(this.v) }
}
const named = (name, ...classes) => { for (const one of classes) one.prototype.javaName = name }
for (const [name, one] of Object.entries({ Integer: Int, Short, Byte, Character, Long, Double, Float })) named("java.lang." + name, one)

/** Caches the boxes of small values, as Java does, so == is true for equal small values but not for larger ones. */
const boxing = (one, from, to) => {
  const small = Array.from({ length: to - from + 1 }, (_, index) => new one(one === Long ? BigInt(index + from) : index + from))
  return (value) => value >= from && value <= to ? small[Number(value) - from] : new one(value)
}
J.box = { int: boxing(Int, -128, 127), short: boxing(Short, -128, 127), byte: boxing(Byte, -128, 127), char: boxing(Character, 0, 127), long: boxing(Long, -128, 127), float: (value) => new Float(value), double: (value) => new Double(value), boolean: (value) => value }

J.fresh = Object.fromEntries(Object.entries({ int: Int, short: Short, byte: Byte, char: Character, long: Long, float: Float, double: Double }).map(([name, one]) => [name, (value) => new one(value)]))

/** max and min accept both numbers and bigints. */
J.max = (a, b) => typeof a === "bigint" ? (a > b ? a : b) : Math.max(a, b)
J.min = (a, b) => typeof a === "bigint" ? (a < b ? a : b) : Math.min(a, b)
J.sign = (value) => value < 0 ? -1 : value > 0 ? 1 : 0
J.absLong = (value) => value < 0n ? long(-value) : value
J.first = (value) => value
J.both = (a, b) => a && b
J.either = (a, b) => a || b
class Plain { equals(other) { return this === other } hashCode() { return 1 } toString() { return "java.lang.Object@1" } }
J.plain = () => new Plain()

J.text = (value) => value === null ? "null" : typeof value === "object" ? value.toString() : String(value)
J.equals = (a, b) => a === b || (typeof a === "object" && a !== null && a.equals !== undefined && a.equals(b))
J.hash = (value) => value === null ? 0 : typeof value === "string" ? textHash(value) : typeof value === "boolean" ? (value ? 1231 : 1237) : value.hashCode?.() ?? 1
named("java.lang.Object", Plain)
J.nameOf = (value) => typeof value === "string" ? "java.lang.String" : typeof value === "boolean" ? "java.lang.Boolean" : value.javaName
const compareText = (a, b) => {
  const length = Math.min(a.length, b.length)
  for (let at = 0; at < length; at++) if (a.charCodeAt(at) !== b.charCodeAt(at)) return a.charCodeAt(at) - b.charCodeAt(at)
  return a.length - b.length
}
J.compare = (a, b) => {
  if (a === null || b === null) nullPointer(a === null ? null : "Cannot read field \"value\" because \"anotherString\" is null")
  if (J.nameOf(a) !== J.nameOf(b)) notOf(b, J.nameOf(a))
  if (typeof a === "string") return compareText(a, b)
  if (typeof a === "boolean") return Number(a) - Number(b)
  return a.compareTo === undefined ? notOf(a, "java.lang.Comparable") : a.compareTo(b)
}
const where = (name) => name.startsWith("java.") ? name + " is in module java.base of loader 'bootstrap'" : name + " is in unnamed module of loader 'app'"
const notOf = (value, name) => {
  const own = J.nameOf(value)
  const both = own.startsWith("java.") && name.startsWith("java.") ? own + " and " + name + " are in module java.base of loader 'bootstrap'" : where(own) + "; " + where(name)
  return fail("java.lang.ClassCastException", "class " + own + " cannot be cast to class " + name + " (" + both + ")")
}
J.is = (value, names) => value !== null && names.includes(J.nameOf(value))
J.cast = (value, names, name) => value === null || names.includes(J.nameOf(value)) ? value : notOf(value, name)

/** Numeric arrays are typed arrays, which convert stored values as Java does. Other arrays are plain JavaScript arrays. */
const ARRAYS = { byte: Int8Array, short: Int16Array, char: Uint16Array, int: Int32Array, long: BigInt64Array, float: Float32Array, double: Float64Array }
J.newArray = (type, [length, ...more], initial = null) => {
  if (length < 0) fail("java.lang.NegativeArraySizeException", String(length))
  if (more.length === 0 && ARRAYS[type] !== undefined) return new ARRAYS[type](length)
  if (length > 1_000_000) fail("java.lang.OutOfMemoryError", "Java heap space")
  return Array.from({ length }, () => more.length === 0 ? initial : J.newArray(type, more, initial))
}
J.arrayOf = (type, values) => ARRAYS[type] === undefined ? values : ARRAYS[type].from(values)
const checked = (array, index, length = array.length) => index >= 0 && index < length ? index : fail("java.lang.ArrayIndexOutOfBoundsException", "Index " + index + " out of bounds for length " + length)
J.load = (array, index) => array[checked(array, index)]
J.store = (array, index, value) => { array[checked(array, index)] = value; return value }
`
