// The operations that every CQL type supports: encode, decode, validate and compare. The other files in this folder
// implement them for each family of types, and `type-operations.ts` looks up the implementation for a CqlType.
import type { Buffer } from "../../runtime/pure.ts"

/**
 * A decoded value, for system tables, literals and tests. The data path passes serialized bytes instead.
 *
 *   ascii, text, inet, uuid, timeuuid          string
 *   tinyint, smallint, int, float, double      number
 *   bigint, counter, varint, time, timestamp   bigint (`encode` also accepts a number)
 *   date                                       number of days since 1970-01-01
 *   boolean                                    boolean
 *   blob                                       Uint8Array
 *   decimal, duration                          DecimalValue, DurationValue
 *   list, set, vector                          array
 *   map                                        Map
 *   tuple                                      array, which may hold nulls
 *   udt                                        object by field name
 */
export type CqlValue =
  | string
  | number
  | bigint
  | boolean
  | Uint8Array
  | DecimalValue
  | DurationValue
  | readonly (CqlValue | null)[]
  | ReadonlyMap<CqlValue, CqlValue>
  | UdtValue

export interface UdtValue {
  readonly [field: string]: CqlValue | null
}

/** unscaled × 10^-scale; 1.0 and 1.00 have different encodings, but compare equal. */
export interface DecimalValue {
  readonly unscaled: bigint
  readonly scale: number
}

/** All three parts have the same sign. */
export interface DurationValue {
  readonly months: number
  readonly days: number
  readonly nanoseconds: bigint
}

/**
 * Compares two serialized values in Cassandra's order, and returns a negative number, 0 or a positive number. REQUIRES:
 * both are valid.
 */
export type ValueComparator = (
  a: Uint8Array,
  aFrom: number,
  aTo: number,
  b: Uint8Array,
  bFrom: number,
  bTo: number,
) => number

export interface TypeOperations {
  /** Serializes a value. Asserts that it has the right shape for the type. */
  encode(value: CqlValue): Buffer
  /**
   * Decodes a value. Returns null for zero bytes if the type has no natural empty value (Cassandra allows an empty
   * int). REQUIRES: the bytes are valid.
   */
  decode(bytes: Buffer): CqlValue | null
  /** Returns null if `bytes[from, to)` is a valid value of the type, and Cassandra's error message otherwise. */
  validate(bytes: Uint8Array, from: number, to: number): string | null
  readonly compare: ValueComparator
  /**
   * The fixed size of this type as a vector element, or null if each element is prefixed with its size. This follows
   * Cassandra, which also prefixes some fixed-size types.
   */
  readonly vectorElementSize: number | null
}

/** Orders an empty value before all others. Returns null if neither value is empty. */
export function compareEmpty(aFrom: number, aTo: number, bFrom: number, bTo: number): number | null {
  if (aFrom < aTo && bFrom < bTo) return null
  return aFrom < aTo ? 1 : bFrom < bTo ? -1 : 0
}

/** Compares byte ranges lexicographically as unsigned bytes. A prefix sorts first. */
export function compareBytes(
  a: Uint8Array,
  aFrom: number,
  aTo: number,
  b: Uint8Array,
  bFrom: number,
  bTo: number,
): number {
  const sizes = aTo - aFrom - (bTo - bFrom)
  const end = sizes < 0 ? aTo : aFrom + (bTo - bFrom)
  const shift = bFrom - aFrom
  for (let at = aFrom; at < end; at++) {
    const difference = (a[at] as number) - (b[at + shift] as number)
    if (difference !== 0) return difference
  }
  return sizes
}

/** Reads a signed big-endian 32-bit integer. */
export function int32At(bytes: Uint8Array, at: number): number {
  return (
    ((bytes[at] as number) << 24) |
    ((bytes[at + 1] as number) << 16) |
    ((bytes[at + 2] as number) << 8) |
    (bytes[at + 3] as number)
  )
}
