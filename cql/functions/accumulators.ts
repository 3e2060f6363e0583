// The running states of COUNT, SUM, AVG, MIN and MAX. Nothing is rounded or wrapped before the result is asked for, so the result
// does not depend on the order of the rows, and the states of disjoint sets of rows can be added and subtracted.
import { type ByteReader, type ByteWriter, lastingCopy, readInt32 } from "../../data/bytes.ts"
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

type Values = readonly (Uint8Array | null)[]
/** 1: rows are added. -1: rows that were added before are taken out. */
export type Sign = 1 | -1

export interface Accumulator extends AggregateState {
  /** Adds or takes out the rows of another state of the same function. False: the result is unknown now, and the state useless. */
  merge(other: this, sign: Sign): boolean
  write(out: ByteWriter): void
  /** REQUIRES: a new state. Throws CorruptionError. */
  read(reader: ByteReader): void
  /** Memory that it holds beyond a small object. An estimate. */
  readonly extraBytes?: number
}

/** 64 bits. REQUIRES: a safe integer that is not negative. */
export function writeCount(count: number, out: ByteWriter): void {
  out.uint32(Math.floor(count / 2 ** 32))
  out.uint32(count % 2 ** 32)
}
export function readCount(reader: ByteReader): number {
  return reader.uint32("count") * 2 ** 32 + reader.uint32("count")
}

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

/** MIN or MAX. Between equal values with different bytes (1.5 and 1.50) the lesser bytes win. */
export class Extreme implements Accumulator {
  readonly #compare: ValueComparator
  readonly #direction: number
  #best: Uint8Array | null = null
  /** Rows that have the best value. When the last one is taken out, the next best is unknown. */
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
    if (value !== null && value !== undefined && this.#isNewBest(value, 1)) this.#best = lastingCopy(value)
  }
  merge(other: this, sign: Sign): boolean {
    if (other.#best === null) return true
    if (this.#isNewBest(other.#best, sign * other.#holders)) this.#best = other.#best
    return this.#holders > 0
  }
  /** Counts the holders of the value, if none is better. */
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
    if (this.#holders > 0) this.#best = lastingCopy(readSized(reader))
  }
}

/** What SUM and AVG of all types share. Null and empty values do not count. */
abstract class Sum implements Accumulator {
  readonly #isAverage: boolean
  #count = 0

  constructor(isAverage: boolean) {
    this.#isAverage = isAverage
  }
  /** What the sum is divided by at the end. */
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

/** Wraps around in its type at the end, which gives what Cassandra gets by wrapping at each step. */
export class IntegerSum extends Sum {
  readonly #name: IntegerName
  #sum = 0n

  constructor(name: IntegerName, isAverage: boolean) {
    super(isAverage)
    this.#name = name
  }
  protected addValue(value: Uint8Array): void {
    // `decodeInteger` goes by way of a hexadecimal string: int and bigint are spared that.
    if (value.length === 4) this.#sum += BigInt(readInt32(value, 0))
    else if (value.length === 8) this.#sum += (BigInt(readInt32(value, 0)) << 32n) + BigInt(readInt32(value, 4) >>> 0)
    else this.#sum += decodeInteger(value)
  }
  override merge(other: this, sign: Sign): boolean {
    this.#sum += signed(other.#sum, sign)
    return super.merge(other, sign)
  }
  compute(): Uint8Array {
    return encodeInteger(this.#name, this.#sum / BigInt(this.divisor))
  }
  override reset(): void {
    super.reset()
    this.#sum = 0n
  }
  override write(out: ByteWriter): void {
    super.write(out)
    writeSized(encodeVarint(this.#sum), out)
  }
  override read(reader: ByteReader): void {
    super.read(reader)
    this.#sum = decodeVarint(readSized(reader))
  }
}

const DOUBLE = new DataView(new ArrayBuffer(8))

/** Finite values are added exactly, as `digits` × 2^`exponent`. */
export class FloatingSum extends Sum {
  readonly #name: "float" | "double"
  #digits = 0n
  #exponent = 0
  /** Positive and negative infinities. NaN counts as one of each, which is what they add up to. */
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
      DOUBLE.setFloat64(0, Math.abs(value))
      const high = DOUBLE.getUint32(0)
      const biased = high >>> 20
      // Subnormal numbers have no hidden bit.
      const significand = ((high & 0xfffff) + (biased === 0 ? 0 : 0x100000)) * 2 ** 32 + DOUBLE.getUint32(4)
      this.#addExactly(BigInt(Math.sign(value) * significand), Math.max(biased, 1) - 1075)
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
  compute(): Uint8Array {
    if (this.#above > 0) return encodeFloating(this.#name, this.#below > 0 ? Number.NaN : Infinity)
    if (this.#below > 0) return encodeFloating(this.#name, -Infinity)
    const sum = nearestDouble(this.#digits, this.#exponent)
    // An average fits where its sum does not.
    return encodeFloating(
      this.#name,
      Number.isFinite(sum) ? sum / this.divisor : nearestDouble(this.#digits / BigInt(this.divisor), this.#exponent),
    )
  }
  override reset(): void {
    super.reset()
    this.#digits = 0n
    this.#exponent = this.#above = this.#below = 0
  }
  override write(out: ByteWriter): void {
    super.write(out)
    writeSized(encodeVarint(this.#digits), out)
    out.int32(this.#exponent)
    writeCount(this.#above, out)
    writeCount(this.#below, out)
  }
  override read(reader: ByteReader): void {
    super.read(reader)
    this.#digits = decodeVarint(readSized(reader))
    this.#exponent = reader.int32("exponent")
    this.#above = readCount(reader)
    this.#below = readCount(reader)
  }
}

/** A sum has the greatest scale of its values. Each scale is summed apart, so that a scale leaves with its last value. */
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
    // The greatest scale first: whether scales are too far apart must not depend on the order of the rows either.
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
    for (const [scale, { unscaled, count }] of this.#scales) {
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

/** `digits` × 2^`exponent`, rounded half to even. REQUIRES: an exponent of at least -1074, so that subnormal results are exact. */
function nearestDouble(digits: bigint, exponent: number): number {
  if (digits < 0n) return -nearestDouble(-digits, exponent)
  // Number() rounds well but overflows. It gets the first 64 bits or so; the last of them tells whether anything was cut off.
  const cut = BigInt(Math.max(0, 4 * digits.toString(16).length - 64))
  const kept = digits >> cut
  return Number(kept << cut === digits ? kept : kept | 1n) * 2 ** (exponent + Number(cut))
}

function signed(value: bigint, sign: Sign): bigint {
  return sign > 0 ? value : -value
}

function writeSized(bytes: Uint8Array, out: ByteWriter): void {
  out.uint32(bytes.length)
  out.bytes(bytes)
}
function readSized(reader: ByteReader): Buffer {
  return reader.bytes(reader.uint32("size"), "value")
}

function divideHalfEven(dividend: bigint, divisor: bigint): bigint {
  const quotient = dividend / divisor
  const rest = dividend - quotient * divisor
  const twice = 2n * (rest < 0n ? -rest : rest)
  if (twice < divisor || (twice === divisor && quotient % 2n === 0n)) return quotient
  return dividend < 0n ? quotient - 1n : quotient + 1n
}
