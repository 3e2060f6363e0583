// The vector type. Its elements are stored back to back. Each is prefixed with its size as an unsigned vint, unless the
// element type has a fixed `vectorElementSize`.
import { Buffer, assert } from "../../runtime/pure.ts"
import { type CqlValue, type TypeOperations, compareEmpty } from "./operations.ts"
import { readUnsignedVint, unsignedVintSize, writeUnsignedVint } from "./vint.ts"

/** Builds a vector value from serialized elements. `elementSize` is the element type's `vectorElementSize`. */
export function packElements(parts: readonly Uint8Array[], elementSize: number | null): Buffer {
  return Buffer.concat(
    elementSize === null ? parts.flatMap((part) => [writeUnsignedVint(BigInt(part.length)), part]) : parts,
  )
}

/**
 * Splits a valid vector value into its serialized elements, without copying them. The empty value, which early releases
 * stored, has no elements.
 */
export function unpackElements(bytes: Buffer, elementSize: number | null): Buffer[] {
  const parts: Buffer[] = []
  for (let at = 0; at < bytes.length;) {
    const span = elementAt(bytes, at, bytes.length, elementSize)
    assert(span !== null, "a valid vector")
    parts.push(bytes.subarray(span.from, span.to))
    at = span.to
  }
  return parts
}

interface ByteRange {
  readonly from: number
  readonly to: number
}

/** Returns the byte range of the element at `at`, or null if the bytes end too early. */
function elementAt(bytes: Uint8Array, at: number, end: number, fixedSize: number | null): ByteRange | null {
  const size = fixedSize === null ? readUnsignedVint(bytes, at, end) : { value: BigInt(fixedSize), end: at }
  if (size === null || size.value > BigInt(end - size.end)) return null
  return { from: size.end, to: size.end + Number(size.value) }
}

/** Builds the operations for a vector type. `name` is the type's name, for error messages. */
export function vectorOperations(element: TypeOperations, dimension: number, name: string): TypeOperations {
  const fixedSize = element.vectorElementSize
  const spans = (bytes: Uint8Array, from: number, to: number): ByteRange[] => {
    const found: ByteRange[] = []
    for (let at = from; found.length < dimension;) {
      const span = elementAt(bytes, at, to, fixedSize)
      assert(span !== null, "a valid vector")
      found.push(span)
      at = span.to
    }
    return found
  }
  return {
    encode(value) {
      assert(Array.isArray(value) && value.length === dimension, `an array of ${dimension}`)
      return packElements(
        (value as readonly CqlValue[]).map((item) => element.encode(item)),
        fixedSize,
      )
    },
    decode: (bytes) =>
      bytes.length === 0
        ? null
        : spans(bytes, 0, bytes.length).map(({ from, to }) => element.decode(bytes.subarray(from, to))),
    validate(bytes, from, to) {
      if (from === to) return "Invalid empty vector value"
      let at = from
      for (let index = 0; index < dimension; index++) {
        const span = elementAt(bytes, at, to, fixedSize)
        // Reject a size that is encoded in more bytes than it needs. Otherwise equal vectors could have different
        // bytes.
        if (span === null || (fixedSize === null && span.from - at > unsignedVintSize(span.to - span.from)))
          return `Not enough bytes to read a ${name}`
        const message = element.validate(bytes, span.from, span.to)
        if (message !== null) return message
        at = span.to
      }
      return at === to ? null : `Unexpected ${to - at} extraneous bytes after ${name} value`
    },
    compare(a, aFrom, aTo, b, bFrom, bTo) {
      const empty = compareEmpty(aFrom, aTo, bFrom, bTo)
      if (empty !== null) return empty
      const others = spans(b, bFrom, bTo)
      for (const [index, span] of spans(a, aFrom, aTo).entries()) {
        const other = others[index] as ByteRange
        const order = element.compare(a, span.from, span.to, b, other.from, other.to)
        if (order !== 0) return order
      }
      return 0
    },
    vectorElementSize: fixedSize === null ? null : fixedSize * dimension,
  }
}
