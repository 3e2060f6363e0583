// The parts of Node.js and of libraries that every folder may use: synchronous pure functions for hashing, encryption,
// compression and text analysis. Nothing here reads a clock, a disk, a network or a random source.
import { Buffer, isUtf8 } from "node:buffer"
import { createCipheriv, createDecipheriv, createHash, createHmac, hash as hashOnce } from "node:crypto"
import { createRequire } from "node:module"
import {
  constants,
  crc32 as zlibCrc32,
  deflateSync,
  inflateSync,
  zstdCompressSync,
  zstdDecompressSync,
} from "node:zlib"
import { Lz4, MAX_BYTES as LZ4_MAX_BYTES } from "./lz4.ts"
import { isSnappyBlock } from "./snappy-block.ts"

export { LZ4_MAX_BYTES }
export { Murmur3 } from "./murmur3.ts"

export { Buffer, isUtf8 }

/** A value that is usually available synchronously. It is a promise only if it needs the disk or another node. */
export type MaybePromise<T> = T | Promise<T>

export function isPromise<T>(value: MaybePromise<T>): value is Promise<T> {
  return value instanceof Promise
}

export function andThen<T, U>(value: MaybePromise<T>, continuation: (value: T) => MaybePromise<U>): MaybePromise<U> {
  return isPromise(value) ? value.then(continuation) : continuation(value)
}

/**
 * A failed assertion. It always indicates a bug in the database, never bad input. bugs.ts describes how it is handled.
 */
export class AssertionError extends Error {
  override readonly name = "AssertionError"
}

export function assert(condition: unknown, message: string): asserts condition {
  if (!condition) throw new AssertionError(message)
}

/** CRC-32 (IEEE 802.3, as zlib) of the bytes, continuing from `seed`. An unsigned 32-bit number. */
export function crc32(bytes: Uint8Array, seed = 0): number {
  return zlibCrc32(bytes, seed)
}

/** The 16-byte MD5 of the concatenated parts. Use it only for identifiers and digests, never for security. */
export function md5(...parts: (Uint8Array | string)[]): Buffer {
  const [first] = parts
  // Going through a string is the fastest way in Node.js: 1.0 us, against 2.5 us with a Hash object.
  if (parts.length === 1 && first !== undefined) return Buffer.from(md5Text(first), "latin1")
  const hash = beginMd5()
  for (const part of parts) hash.update(part)
  return hash.digest()
}

export function beginMd5(): { update(part: Uint8Array | string): unknown; digest(): Buffer } {
  return createHash("md5")
}

/** MD5 as 16 characters, one for each byte. */
export function md5Text(bytes: Uint8Array | string): string {
  return hashOnce("md5", bytes, "binary")
}

/** Hashes the bytes with the named algorithm, such as "SHA-256". Returns null if the algorithm is unknown. */
export function digest(algorithm: string, bytes: Uint8Array): Buffer | null {
  try {
    return createHash(algorithm).update(bytes).digest()
  } catch {
    return null
  }
}

const TAG_BYTES = 16
/** Each salt gives another key, so the nonce can be constant. */
const NONCE = Buffer.alloc(12)

function keyOf(secret: string, salt: Uint8Array): Buffer {
  return createHmac("sha256", secret).update(salt).digest()
}

/** Encrypts with AES-256-GCM and returns the ciphertext followed by the tag. REQUIRES: the salt is never reused. */
export function encrypt(secret: string, salt: Uint8Array, plain: Uint8Array): Buffer {
  const cipher = createCipheriv("aes-256-gcm", keyOf(secret, salt), NONCE)
  return Buffer.concat([cipher.update(plain), cipher.final(), cipher.getAuthTag()])
}

/** Reverses `encrypt`. Returns null if the bytes were not produced with this secret and salt. */
export function decrypt(secret: string, salt: Uint8Array, sealed: Uint8Array): Buffer | null {
  try {
    const decipher = createDecipheriv("aes-256-gcm", keyOf(secret, salt), NONCE, { authTagLength: TAG_BYTES })
    decipher.setAuthTag(sealed.subarray(-TAG_BYTES))
    return Buffer.concat([decipher.update(sealed.subarray(0, -TAG_BYTES)), decipher.final()])
  } catch {
    return null
  }
}

interface NativeLz4 {
  compressSync(data: Buffer): Buffer
  uncompressSync(data: Buffer): Buffer
}
let nativeLz4Module: NativeLz4 | null = null
/** Loads the native LZ4 library, which handles internode frames, and blocks larger than LZ4_MAX_BYTES. */
export function nativeLz4(): NativeLz4 {
  nativeLz4Module ??= createRequire(import.meta.url)("lz4-napi") as NativeLz4
  return nativeLz4Module
}
let lz4Instance: Lz4 | null = null
// Created on first use, because most nodes serve their first request long before they compress anything.
function lz4(): Lz4 {
  lz4Instance ??= new Lz4()
  return lz4Instance
}

interface Snappy {
  compress(data: Buffer): Buffer
  uncompress(data: Buffer, maxLength?: number): Buffer
}
let snappyModule: Snappy | null = null
function snappy(): Snappy {
  snappyModule ??= createRequire(import.meta.url)("snappyjs") as Snappy
  return snappyModule
}

/** Compresses the bytes into one Snappy block, which begins with the uncompressed length. */
export function snappyCompress(bytes: Uint8Array): Buffer {
  return snappy().compress(Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength))
}

/** Decompresses a Snappy block. Throws if it is corrupt or declares more than `maxSize` bytes. */
export function snappyDecompress(bytes: Uint8Array, maxSize: number): Buffer {
  const block = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength)
  if (!isSnappyBlock(block)) throw new Error("a damaged Snappy block")
  return snappy().uncompress(block, maxSize)
}

/** Compresses the bytes into one LZ4 block, without a length header. */
export function lz4Compress(bytes: Uint8Array): Buffer {
  if (bytes.length <= LZ4_MAX_BYTES) return Buffer.from(lz4().compress(bytes))
  // lz4-napi puts the uncompressed length (4 bytes, little-endian) in front of the block.
  return nativeLz4()
    .compressSync(Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength))
    .subarray(4)
}

/**
 * Compresses the bytes into one LZ4 block with a dictionary, which decompression needs too. The result is valid until
 * the next LZ4 call. REQUIRES: the input is at most LZ4_MAX_BYTES long.
 */
export function lz4CompressWith(bytes: Uint8Array, dictionary: Uint8Array): Uint8Array {
  return lz4().compress(bytes, dictionary)
}

/**
 * Decompresses the LZ4 block at `source[from, from + length)` into `target` at `at`. `size` must be the exact
 * uncompressed length. Throws RangeError, leaving `target` unchanged, if the block is corrupt or has a different size.
 * `dictionary` is ignored for blocks above LZ4_MAX_BYTES.
 */
export function lz4DecompressInto(
  source: Uint8Array,
  from: number,
  length: number,
  target: Uint8Array,
  at: number,
  size: number,
  dictionary?: Uint8Array,
): void {
  if (size > LZ4_MAX_BYTES || length > LZ4_MAX_BYTES)
    return largeLz4DecompressInto(source, from, length, target, at, size)
  const count = lz4().decompress(source, from, length, target, at, size, dictionary)
  if (count !== size)
    throw new RangeError(
      count < 0
        ? `the LZ4 block is damaged or holds more than ${size} bytes`
        : `LZ4 block holds ${count} bytes, expected ${size}`,
    )
}

function largeLz4DecompressInto(
  source: Uint8Array,
  from: number,
  length: number,
  target: Uint8Array,
  at: number,
  size: number,
): void {
  const framed = Buffer.allocUnsafe(4 + length)
  framed.writeUInt32LE(size, 0)
  framed.set(source.subarray(from, from + length), 4)
  let plain: Buffer
  try {
    plain = nativeLz4().uncompressSync(framed)
  } catch {
    throw new RangeError("the LZ4 block is damaged")
  }
  if (plain.length !== size) throw new RangeError(`LZ4 block holds ${plain.length} bytes, expected ${size}`)
  target.set(plain, at)
}

export interface LinearPattern {
  testExact(text: string): boolean
  programSize(): number
  matcher(text: string): LinearMatcher
}
/** Finds successive matches. The other methods describe the latest one, in which group 0 is the whole match. */
interface LinearMatcher {
  find(): boolean
  start(): number
  end(): number
  group(index: number): string | null
  groupCount(): number
}
interface Re2 {
  RE2JS: { compile(pattern: string): LinearPattern }
}
/** Compiles an RE2 pattern, which matches in linear time, or throws. The library is loaded on first use. */
export function compileLinearPattern(pattern: string): LinearPattern {
  return (createRequire(import.meta.url)("re2js") as Re2).RE2JS.compile(pattern)
}

interface Stemmers {
  newStemmer(language: string): { stem(word: string): string }
}
/**
 * Returns the Snowball stemmer for a language, given by its English name ("german"). The library is loaded on first
 * use. REQUIRES: Snowball supports the language.
 */
export function snowballStemmer(language: string): (word: string) => string {
  const stemmer = (createRequire(import.meta.url)("snowball-stemmers") as Stemmers).newStemmer(language)
  return (word) => stemmer.stem(word)
}

/**
 * Returns the stop words of a language (an ISO 639-1 code), or an empty set if there is no list. Loaded on first use.
 */
export function stopWords(language: string): ReadonlySet<string> {
  const lists = createRequire(import.meta.url)("stopwords-json/stopwords-all.json") as Readonly<
    Record<string, readonly string[]>
  >
  return new Set(Object.hasOwn(lists, language) ? lists[language] : [])
}

/** Compresses the bytes into a Zstandard frame. `level` ranges from -131072 to 22. */
export function zstdCompress(bytes: Uint8Array, level: number, dictionary?: Uint8Array): Buffer {
  return zstdCompressSync(bytes, {
    params: { [constants.ZSTD_c_compressionLevel]: level },
    ...(dictionary && { dictionary }),
  })
}
/** Decompresses a Zstandard frame. Throws if it is corrupt or holds more than `maxSize` bytes. */
export function zstdDecompress(bytes: Uint8Array, maxSize: number, dictionary?: Uint8Array): Buffer {
  return zstdDecompressSync(bytes, { maxOutputLength: maxSize, ...(dictionary && { dictionary }) })
}

/** Compresses the bytes into a zlib stream (RFC 1950). */
export function deflate(bytes: Uint8Array): Buffer {
  return deflateSync(bytes)
}
/** Decompresses a zlib stream. Throws if it is corrupt or holds more than `maxSize` bytes. */
export function inflate(bytes: Uint8Array, maxSize: number): Buffer {
  return inflateSync(bytes, { maxOutputLength: maxSize })
}
