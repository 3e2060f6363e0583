// Tuples and user-defined types. A value has [bytes] for each field in order, with size -1 for null. Trailing fields
// may be missing, so values written before a field was added stay valid.
import { Buffer, assert } from "../../runtime/pure.ts"
import {
  type CqlValue,
  type TypeOperations,
  type UdtValue,
  type ValueComparator,
  compareBytes,
  compareEmpty,
  int32At,
} from "./operations.ts"

/** Builds a tuple value from serialized fields. */
export function packTuple(fields: readonly (Uint8Array | null)[]): Buffer {
  let size = 0
  for (const field of fields) size += 4 + (field?.length ?? 0)
  const bytes = Buffer.allocUnsafe(size)
  let at = 0
  for (const field of fields) {
    at = bytes.writeInt32BE(field === null ? -1 : field.length, at)
    if (field !== null) {
      bytes.set(field, at)
      at += field.length
    }
  }
  return bytes
}

/**
 * Splits a valid tuple value into its serialized fields, without copying them. Missing trailing fields are not in the
 * array.
 */
export function unpackTuple(bytes: Buffer): (Buffer | null)[] {
  const fields: (Buffer | null)[] = []
  let at = 0
  while (at < bytes.length) {
    const size = bytes.readInt32BE(at)
    at += 4
    fields.push(size < 0 ? null : bytes.subarray(at, at + size))
    if (size > 0) at += size
  }
  return fields
}

/** Validates the fields of a tuple or UDT. `describe` returns the name of a field for the error message. */
function validateFields(
  types: readonly TypeOperations[],
  describe: (index: number) => string,
  kind: string,
  bytes: Uint8Array,
  from: number,
  to: number,
): string | null {
  let at = from
  for (const [index, type] of types.entries()) {
    if (at === to) return null
    if (to - at < 4) return `Not enough bytes to read size of ${describe(index)}`
    const size = int32At(bytes, at)
    at += 4
    if (size < 0) continue
    if (to - at < size) return `Not enough bytes to read ${describe(index)}`
    const message = type.validate(bytes, at, at + size)
    if (message !== null) return message
    at += size
  }
  return at === to ? null : `Invalid remaining data after end of ${kind} value`
}

/**
 * Returns true if any field from the one with this index, at `at`, has a value. Cassandra treats an empty trailing field as
 * null, and so do the fields for which `ignoresEmpty` holds.
 */
function hasField(bytes: Uint8Array, at: number, to: number, index: number, ignoresEmpty: readonly boolean[]): boolean {
  for (let next = at, field = index; next < to; next += 4, field++) {
    if (int32At(bytes, next) >= (ignoresEmpty[field] === true ? 1 : 0)) return true
  }
  return false
}

/**
 * Compares field by field, with null before any value. Trailing fields that only one side has count only if they have
 * a value.
 */
function tupleComparator(types: readonly ValueComparator[], ignoresEmpty: readonly boolean[]): ValueComparator {
  return (a, aFrom, aTo, b, bFrom, bTo) => {
    const empty = compareEmpty(aFrom, aTo, bFrom, bTo)
    if (empty !== null) return empty
    let aAt = aFrom
    let bAt = bFrom
    let index = 0
    for (; index < types.length && aAt < aTo && bAt < bTo; index++) {
      const compare = types[index] as ValueComparator
      const aSize = int32At(a, aAt)
      const bSize = int32At(b, bAt)
      aAt += 4
      bAt += 4
      if (aSize < 0 || bSize < 0) {
        if (aSize >= 0) return 1
        if (bSize >= 0) return -1
        continue
      }
      const order = compare(a, aAt, aAt + aSize, b, bAt, bAt + bSize)
      if (order !== 0) return order
      aAt += aSize
      bAt += bSize
    }
    const aHasMore = hasField(a, aAt, aTo, index, ignoresEmpty)
    const bHasMore = hasField(b, bAt, bTo, index, ignoresEmpty)
    // Both have more only if ALTER TYPE has added fields since a read began. A value must then still equal itself.
    return aHasMore && bHasMore ? compareBytes(a, aAt, aTo, b, bAt, bTo) : Number(aHasMore) - Number(bHasMore)
  }
}

function encodeField(type: TypeOperations, value: CqlValue | null): Buffer | null {
  return value === null ? null : type.encode(value)
}

export function tupleOperations(types: readonly TypeOperations[]): TypeOperations {
  return {
    encode(value) {
      assert(Array.isArray(value) && value.length <= types.length, `an array of at most ${types.length}`)
      return packTuple(value.map((field: CqlValue | null, index) => encodeField(types[index] as TypeOperations, field)))
    },
    decode(bytes) {
      const fields = unpackTuple(bytes)
      return types.map((type, index) => {
        const field = fields[index] ?? null
        return field === null ? null : type.decode(field)
      })
    },
    validate: (bytes, from, to) => validateFields(types, (index) => `${index}th component`, "tuple", bytes, from, to),
    compare: tupleComparator(
      types.map((type) => type.compare),
      types.map(() => true),
    ),
    vectorElementSize: null,
  }
}

export function udtOperations(
  names: readonly string[],
  types: readonly TypeOperations[],
  ignoresEmpty: readonly boolean[],
): TypeOperations {
  return {
    encode(value) {
      assert(typeof value === "object" && !Array.isArray(value), "an object by field name")
      const fields = value as UdtValue
      return packTuple(types.map((type, index) => encodeField(type, fields[names[index] as string] ?? null)))
    },
    decode(bytes) {
      const fields = unpackTuple(bytes)
      const value: Record<string, CqlValue | null> = Object.create(null) as Record<string, CqlValue | null>
      for (const [index, type] of types.entries()) {
        const field = fields[index] ?? null
        value[names[index] as string] = field === null ? null : type.decode(field)
      }
      return value
    },
    validate: (bytes, from, to) =>
      validateFields(types, (index) => `${index}th field ${names[index]}`, "UDT", bytes, from, to),
    compare: tupleComparator(
      types.map((type) => type.compare),
      ignoresEmpty,
    ),
    vectorElementSize: null,
  }
}
