// ascii, text, blob, boolean.
import { Buffer, assert, isUtf8 } from "../../runtime/pure.ts"
import { type TypeOperations, compareBytes, compareEmpty } from "./operations.ts"

/** Texts from this size on are looked at in words. */
const LONG_BYTES = 16
const HIGH_BITS = 0x80808080

/** The bytes looked at last, and their memory as words: texts come many to a buffer, as the client's frames lie. */
let lastBytes: Uint8Array | null = null
let lastWords: Int32Array = new Int32Array(0)

/** Whether no byte is over 0x7f: four at a time, which takes 36 ns for 190 bytes instead of 180. */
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

/** Where the first byte over 0x7f is, or `to`. */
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
    // Java prints the byte as it sees it: signed.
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
