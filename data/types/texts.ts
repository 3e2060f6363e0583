// The ascii, text, blob and boolean types.
import { Buffer, assert, isUtf8 } from "../../runtime/pure.ts"
import { type TypeOperations, compareBytes, compareEmpty } from "./operations.ts"

/** Texts of at least this size are checked one 32-bit word at a time. */
const LONG_BYTES = 16
const HIGH_BITS = 0x80808080

/**
 * The buffer that was checked last, and an Int32Array over its memory. It is cached because consecutive texts usually
 * come from the same buffer of client frames.
 */
let lastBytes: Uint8Array | null = null
let lastWords: Int32Array = new Int32Array(0)

/** Returns true if no byte is above 0x7f. Checking four bytes at a time takes 36 ns instead of 180 ns for 190 bytes. */
function isAscii(bytes: Uint8Array, from: number, to: number): boolean {
  if (to - from < LONG_BYTES) return asciiEnd(bytes, from, to) === to
  if (bytes !== lastBytes) {
    lastBytes = bytes
    lastWords = new Int32Array(bytes.buffer, 0, bytes.buffer.byteLength >>> 2)
  }
  const words = lastWords
  const offset = bytes.byteOffset
  const firstWord = (from + offset + 3) >>> 2
  const endWord = (to + offset) >>> 2
  let bits = 0
  for (let at = from, end = (firstWord << 2) - offset; at < end; at++) bits |= bytes[at] as number
  for (let at = (endWord << 2) - offset; at < to; at++) bits |= bytes[at] as number
  for (let word = firstWord; word < endWord; word++) bits |= words[word] as number
  return (bits & HIGH_BITS) === 0
}

/** Returns the offset of the first byte above 0x7f, or `to` if there is none. */
function asciiEnd(bytes: Uint8Array, from: number, to: number): number {
  let at = from
  while (at < to && (bytes[at] as number) < 0x80) at++
  return at
}

export const ASCII: TypeOperations = {
  encode(value) {
    assert(typeof value === "string", "a string for an ascii")
    return Buffer.from(value, "latin1")
  },
  decode: (bytes) => bytes.toString("latin1"),
  validate(bytes, from, to) {
    const end = asciiEnd(bytes, from, to)
    // Cassandra prints the byte as a signed Java byte.
    return end === to ? null : `Invalid byte for ascii: ${(bytes[end] as number) - 256}`
  },
  compare: compareBytes,
  vectorElementSize: null,
}

export const TEXT: TypeOperations = {
  encode(value) {
    assert(typeof value === "string", "a string for a text")
    return Buffer.from(value, "utf8")
  },
  decode: (bytes) => bytes.toString("utf8"),
  validate(bytes, from, to) {
    return isAscii(bytes, from, to) || isUtf8(bytes.subarray(from, to)) ? null : "String didn't validate."
  },
  compare: compareBytes,
  vectorElementSize: null,
}

export const BLOB: TypeOperations = {
  encode(value) {
    assert(value instanceof Uint8Array, "bytes for a blob")
    return Buffer.from(value)
  },
  decode: (bytes) => bytes,
  validate: () => null,
  compare: compareBytes,
  vectorElementSize: null,
}

export const BOOLEAN: TypeOperations = {
  encode(value) {
    assert(typeof value === "boolean", "true or false for a boolean")
    return Buffer.from([value ? 1 : 0])
  },
  decode: (bytes) => (bytes.length === 0 ? null : bytes[0] !== 0),
  validate: (_bytes, from, to) => (to - from <= 1 ? null : `Expected 1 or 0 byte value (${to - from})`),
  // Anything but 0 is true.
  compare: (a, aFrom, aTo, b, bFrom, bTo) =>
    compareEmpty(aFrom, aTo, bFrom, bTo) ?? Number(a[aFrom] !== 0) - Number(b[bFrom] !== 0),
  vectorElementSize: 1,
}
