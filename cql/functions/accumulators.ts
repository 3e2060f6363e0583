// Accumulators: the running states of the aggregates COUNT, SUM, AVG, MIN and MAX. No value is rounded or wrapped until
// the result is computed. The result therefore does not depend on row order, and the states of disjoint sets of rows
// can be added and subtracted, which materialized views with aggregates rely on.
import { type ByteReader, type ByteWriter, unpooledCopy, readInt32 } from "../../data/support/bytes.ts"
import { decodeVarint, encodeVarint } from "../../data/types/integers.ts"
import type { ValueComparator } from "../../data/types/operations.ts"
import { Buffer } from "../../runtime/pure.ts"
import type { AggregateState } from "./function.ts"
import {
  type Decimal,
  type IntegerName,
  addDecimals,
  decodeDecimal,
  decodeFloating,
  decodeInteger,
  encodeDecimal,
  encodeFloating,
  encodeInteger,
} from "../values/numbers.ts"
import { sumOverflow } from "./sum-overflow.ts"

type Values = readonly (Uint8Array | null)[]
/** The direction of a merge: 1 adds rows, and -1 removes rows that were added earlier. */
export type Sign = 1 | -1

/**
 * An aggregate state that can also be merged and serialized, so that nodes can exchange partial aggregates (states that
 * cover only some of a group's rows).
 */
export interface Accumulator extends AggregateState {
  /**
   * Adds or removes the rows of another state of the same function. Returns false if the result can no longer be
   * determined (for example, the minimum was removed); the caller must then discard this state.
   */
  merge(other: this, sign: Sign): boolean
  /** The same rows give the same bytes. Stages store them, so they are a permanent format (partial-states.ts). */
  write(out: ByteWriter): void
  /** Loads a state that `write` serialized. Throws CorruptionError. REQUIRES: this state is newly created. */
  read(reader: ByteReader): void
  /** An estimate of the memory that this state holds beyond one small object. */
  readonly extraBytes?: number
}

/** Writes a count as 64 bits. REQUIRES: `count` is a non-negative safe integer. */
export function writeCount(count: number, out: ByteWriter): void {
  out.uint32(Math.floor(count / 2 ** 32))
  out.uint32(count % 2 ** 32)
}
export function readCount(reader: ByteReader): number {
  return reader.uint32("count") * 2 ** 32 + reader.uint32("count")
}

/** COUNT(*) if `ofRows` is true; otherwise COUNT(x), which skips nulls. */
export class Count implements Accumulator {
  readonly #ofRows: boolean
  #count = 0

  constructor(ofRows: boolean) {
    this.#ofRows = ofRows
  }
  add(args: Values): void {
    if (this.#ofRows || args[0] !== null) this.#count++
  }
  merge(other: this, sign: Sign): boolean {
    this.#count += sign * other.#count
    return true
  }
  compute(): Uint8Array {
    const out = Buffer.allocUnsafe(8)
    out.writeBigInt64BE(BigInt(this.#count))
    return out
  }
  reset(): void {
    this.#count = 0
  }
  write(out: ByteWriter): void {
    writeCount(this.#count, out)
  }
  read(reader: ByteReader): void {
    this.#count = readCount(reader)
  }
}

/**
 * MIN or MAX. If two values compare equal but are serialized differently (1.5 and 1.50), the one whose bytes sort first
 * wins, so that the result does not depend on row order.
 */
export class Extreme implements Accumulator {
  readonly #compare: ValueComparator
  readonly #direction: number
  #best: Uint8Array | null = null
  /** The number of rows that have the best value. Once the last of them is removed, the next best value is unknown. */
  #holders = 0

  constructor(name: "min" | "max", compare: ValueComparator) {
    this.#compare = compare
    this.#direction = name === "min" ? -1 : 1
  }
  get extraBytes(): number {
    return this.#best === null ? 0 : 200 + this.#best.length
  }
  add(args: Values): void {
    const value = args[0]
    if (value !== null && value !== undefined && this.#isNewBest(value, 1)) this.#best = unpooledCopy(value)
  }
  merge(other: this, sign: Sign): boolean {
    if (other.#best === null) return true
    if (this.#isNewBest(other.#best, sign * other.#holders)) this.#best = other.#best
    return this.#holders > 0
  }
  /**
   * Returns whether `value` beats the current best value. Also updates the holder count: `holders` replaces it if
   * `value` is better, and is added to it on a tie.
   */
  #isNewBest(value: Uint8Array, holders: number): boolean {
    const best = this.#best
    const order =
      best === null
        ? 1
        : this.#direction * this.#compare(value, 0, value.length, best, 0, best.length) || Buffer.compare(best, value)
    if (order >= 0) this.#holders = order > 0 ? holders : this.#holders + holders
    return order > 0
  }
  compute(): Uint8Array | null {
    return this.#best === null ? null : Buffer.from(this.#best)
  }
  reset(): void {
    this.#best = null
    this.#holders = 0
  }
  write(out: ByteWriter): void {
    writeCount(this.#holders, out)
    if (this.#best !== null) writeSized(this.#best, out)
  }
  read(reader: ByteReader): void {
    this.#holders = readCount(reader)
    if (this.#holders > 0) this.#best = unpooledCopy(readSized(reader))
  }
}

/** The base class of SUM and AVG for all numeric types. Null and empty values are skipped. */
abstract class Sum implements Accumulator {
  readonly #isAverage: boolean
  #count = 0

  constructor(isAverage: boolean) {
    this.#isAverage = isAverage
  }
  get count(): number {
    return this.#count
  }
  /** The divisor of the final sum: the number of values for AVG, and 1 for SUM. */
  protected get divisor(): number {
    return this.#isAverage ? Math.max(this.#count, 1) : 1
  }
  protected abstract addValue(value: Uint8Array): void
  abstract compute(): Uint8Array

  add(args: Values): void {
    const value = args[0]
    if (value === null || value === undefined || value.length === 0) return
    this.addValue(value)
    this.#count++
  }
  merge(other: this, sign: Sign): boolean {
    this.#count += sign * other.#count
    return true
  }
  reset(): void {
    this.#count = 0
  }
  write(out: ByteWriter): void {
    writeCount(this.#count, out)
  }
  read(reader: ByteReader): void {
    this.#count = readCount(reader)
  }
}

/** The sum of two numbers below this is still exact. */
const SMALL_LIMIT = 2 ** 52
/** The most bytes that `Buffer.readIntBE` and `writeIntBE` take. */
const SMALL_BYTES = 6

/**
 * SUM or AVG of an integer type. The state is exact, so only the final sum must fit the type, and an average always does.
 * With `wraps`, a sum that does not fit wraps around instead of failing.
 */
export class IntegerSum extends Sum {
  readonly #name: IntegerName
  readonly #wraps: boolean
  /** The sum is that of these two. Most sums need only the number, whose arithmetic allocates nothing. */
  #small = 0
  #large = 0n

  constructor(name: IntegerName, isAverage: boolean, wraps: boolean = false) {
    super(isAverage)
    this.#wraps = wraps
    this.#name = name
  }
  get #sum(): bigint {
    return this.#large + BigInt(this.#small)
  }
  protected addValue(value: Uint8Array): void {
    if (value.length === 4) return this.#addSmall(readInt32(value, 0))
    if (value.length !== 8) return void (this.#large += decodeInteger(value))
    const high = readInt32(value, 0)
    const low = readInt32(value, 4) >>> 0
    const rounded = high * 2 ** 32 + low
    if (Math.abs(rounded) < SMALL_LIMIT) this.#addSmall(rounded)
    else this.#large += (BigInt(high) << 32n) + BigInt(low)
  }
  /** REQUIRES: the magnitude is below SMALL_LIMIT. */
  #addSmall(value: number): void {
    this.#small += value
    if (Math.abs(this.#small) < SMALL_LIMIT) return
    this.#large = this.#sum
    this.#small = 0
  }
  override merge(other: this, sign: Sign): boolean {
    if (other.#large !== 0n) this.#large += signed(other.#large, sign)
    this.#addSmall(sign > 0 ? other.#small : 0 - other.#small)
    return super.merge(other, sign)
  }
  compute(): Uint8Array {
    const exact = this.#sum / BigInt(this.divisor)
    const result = encodeInteger(this.#name, exact)
    if (this.#name !== "varint" && !this.#wraps && BigInt.asIntN(8 * result.length, exact) !== exact)
      throw sumOverflow(this.#name)
    return result
  }
  override reset(): void {
    super.reset()
    this.#small = 0
    this.#large = 0n
  }
  /** The sum is a varint after its size. */
  override write(out: ByteWriter): void {
    super.write(out)
    const small = this.#small
    let size = 1
    for (let bound = 0x80; small >= bound || small < -bound; bound *= 0x100) size++
    if (size > SMALL_BYTES || this.#large !== 0n) return writeSized(encodeVarint(this.#sum), out)
    out.uint32(size)
    const at = out.grow(size)
    out.buffer.writeIntBE(small, at, size)
  }
  override read(reader: ByteReader): void {
    super.read(reader)
    const sum = readSized(reader)
    if (sum.length > 0 && sum.length <= SMALL_BYTES) this.#small = sum.readIntBE(0, sum.length)
    else this.#large = decodeVarint(sum)
  }
}

const DOUBLE = new DataView(new ArrayBuffer(8))

/** Splits a finite number into `digits` × 2^`exponent`. */
export function binaryParts(value: number): { readonly digits: bigint; readonly exponent: number } {
  DOUBLE.setFloat64(0, Math.abs(value))
  const high = DOUBLE.getUint32(0)
  const biased = high >>> 20
  // Subnormal numbers have no hidden bit.
  const significand = ((high & 0xfffff) + (biased === 0 ? 0 : 0x100000)) * 2 ** 32 + DOUBLE.getUint32(4)
  return { digits: BigInt(Math.sign(value) * significand), exponent: Math.max(biased, 1) - 1075 }
}

/** SUM or AVG of floats or doubles. Finite values are summed exactly, as `digits` × 2^`exponent`. */
export class FloatingSum extends Sum {
  readonly #name: "float" | "double"
  #digits = 0n
  #exponent = 0
  /** The counts of positive and negative infinities. A NaN counts as one of each, since their sum is NaN. */
  #above = 0
  #below = 0

  constructor(name: "float" | "double", isAverage: boolean) {
    super(isAverage)
    this.#name = name
  }
  protected addValue(bytes: Uint8Array): void {
    const value = decodeFloating(this.#name, bytes)
    if (!Number.isFinite(value)) {
      if (value !== -Infinity) this.#above++
      if (value !== Infinity) this.#below++
    } else if (value !== 0) {
      const { digits, exponent } = binaryParts(value)
      this.#addExactly(digits, exponent)
    }
  }
  #addExactly(digits: bigint, exponent: number): void {
    if (exponent < this.#exponent) {
      this.#digits <<= BigInt(this.#exponent - exponent)
      this.#exponent = exponent
    }
    this.#digits += digits << BigInt(exponent - this.#exponent)
  }
  override merge(other: this, sign: Sign): boolean {
    this.#addExactly(signed(other.#digits, sign), other.#exponent)
    this.#above += sign * other.#above
    this.#below += sign * other.#below
    return super.merge(other, sign)
  }
  get areAllFinite(): boolean {
    return this.#above === 0 && this.#below === 0
  }
  /** The result as a double. */
  get value(): number {
    if (this.#above > 0) return this.#below > 0 ? Number.NaN : Infinity
    if (this.#below > 0) return -Infinity
    const sum = nearestDouble(this.#digits, this.#exponent)
    // The average may fit in a double even though the sum overflows. In that case, divide before rounding.
    return Number.isFinite(sum)
      ? sum / this.divisor
      : nearestDouble(this.#digits / BigInt(this.divisor), this.#exponent)
  }
  compute(): Uint8Array {
    return encodeFloating(this.#name, this.value)
  }
  override reset(): void {
    super.reset()
    this.#digits = 0n
    this.#exponent = this.#above = this.#below = 0
  }
  override write(out: ByteWriter): void {
    super.write(out)
    // Drop the zeros that removed values have left behind.
    const zeros = this.#digits === 0n ? Infinity : (this.#digits & -this.#digits).toString(2).length - 1
    const shift = Math.min(zeros, -this.#exponent)
    writeSized(encodeVarint(this.#digits >> BigInt(shift)), out)
    out.int32(this.#exponent + shift)
    writeCount(this.#above, out)
    writeCount(this.#below, out)
  }
  override read(reader: ByteReader): void {
    super.read(reader)
    this.#digits = decodeVarint(readSized(reader))
    this.#exponent = reader.int32("exponent")
    if (this.#exponent < -1074 || this.#exponent > 0) reader.fail("the exponent of a double")
    this.#above = readCount(reader)
    this.#below = readCount(reader)
  }
}

/**
 * SUM or AVG of decimals. A sum has the largest scale among its values. Values are summed separately per scale, so that
 * a scale stops affecting the result once its last value is removed.
 */
export class DecimalSum extends Sum {
  readonly #scales = new Map<number, { unscaled: bigint; count: number }>()

  get extraBytes(): number {
    return 200 + 100 * this.#scales.size
  }
  protected addValue(value: Uint8Array): void {
    const { scale, unscaled } = decodeDecimal(value)
    this.#addAt(scale, unscaled, 1)
  }
  #addAt(scale: number, unscaled: bigint, count: number): void {
    const part = this.#scales.get(scale) ?? { unscaled: 0n, count: 0 }
    part.unscaled += unscaled
    part.count += count
    if (part.count === 0) this.#scales.delete(scale)
    else this.#scales.set(scale, part)
  }
  override merge(other: this, sign: Sign): boolean {
    for (const [scale, { unscaled, count }] of other.#scales) this.#addAt(scale, signed(unscaled, sign), sign * count)
    return super.merge(other, sign)
  }
  compute(): Uint8Array {
    let sum: Decimal = { unscaled: 0n, scale: 0 }
    // Add the largest scale first, so that the error for scales that are too far apart does not depend on row order.
    for (const [scale, { unscaled }] of [...this.#scales].toSorted(([a], [b]) => b - a))
      sum = addDecimals(sum, { scale, unscaled })
    return encodeDecimal({ scale: sum.scale, unscaled: divideHalfEven(sum.unscaled, BigInt(this.divisor)) })
  }
  override reset(): void {
    super.reset()
    this.#scales.clear()
  }
  override write(out: ByteWriter): void {
    super.write(out)
    out.uint32(this.#scales.size)
    for (const [scale, { unscaled, count }] of [...this.#scales].toSorted(([a], [b]) => a - b)) {
      out.int32(scale)
      writeSized(encodeVarint(unscaled), out)
      writeCount(count, out)
    }
  }
  override read(reader: ByteReader): void {
    super.read(reader)
    for (let left = reader.uint32("scales"); left > 0; left--) {
      this.#addAt(reader.int32("scale"), decodeVarint(readSized(reader)), readCount(reader))
    }
  }
}

/**
 * Returns the double nearest to `digits` × 2^`exponent`, rounding half to even. REQUIRES: `exponent` is at least -1074,
 * so that subnormal results are exact.
 */
function nearestDouble(digits: bigint, exponent: number): number {
  if (digits < 0n) return -nearestDouble(-digits, exponent)
  // Number() rounds correctly but can overflow, so pass it only the top 64 bits or so. The lowest of them is a sticky
  // bit, which is set if any non-zero bits were dropped.
  const cut = BigInt(Math.max(0, 4 * digits.toString(16).length - 64))
  const kept = digits >> cut
  return Number(kept << cut === digits ? kept : kept | 1n) * 2 ** (exponent + Number(cut))
}

export function signed(value: bigint, sign: Sign): bigint {
  return sign > 0 ? value : -value
}

export function writeSized(bytes: Uint8Array, out: ByteWriter): void {
  out.uint32(bytes.length)
  out.bytes(bytes)
}
export function readSized(reader: ByteReader): Buffer {
  return reader.bytes(reader.uint32("size"), "value")
}

function divideHalfEven(dividend: bigint, divisor: bigint): bigint {
  const quotient = dividend / divisor
  const rest = dividend - quotient * divisor
  const twice = 2n * (rest < 0n ? -rest : rest)
  if (twice < divisor || (twice === divisor && quotient % 2n === 0n)) return quotient
  return dividend < 0n ? quotient - 1n : quotient + 1n
}
