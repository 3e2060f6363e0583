// Compresses and decompresses raw LZ4 blocks (without a header) in one reusable WebAssembly memory.
//
// The memory holds, in order: the compressor's hash table, a saved copy of that table as primed with the last
// dictionary, the source, slack, the target and slack. The dictionary directly precedes the source when compressing,
// and the target when decompressing.
//
// The memory grows to fit the largest block so far and never shrinks. Blocks are therefore limited to MAX_BYTES, so
// that one frame cannot make a node hold on to hundreds of megabytes. pure.ts passes larger blocks to a native library.
//
// WebAssembly allocates nothing for a block, and decompresses a small one three times as fast as the native library.
import { SLACK, TABLE_BYTES, lz4Program } from "./lz4-program.ts"
import { instantiate } from "./wasm-assembler.ts"

/** The maximum size of a block passed to `Lz4`, compressed or uncompressed. */
export const MAX_BYTES = 1 << 20
const PAGE_BYTES = 1 << 16

const NO_BYTES = new Uint8Array(0)
const PRIMED_AT = TABLE_BYTES
const SOURCE_AT = 2 * TABLE_BYTES

interface Exports {
  readonly memory: { readonly buffer: ArrayBuffer; grow(pages: number): number }
  decompress(source: number, sourceEnd: number, dictionary: number, target: number, targetEnd: number): number
  prime(dictionary: number, end: number): number
  compress(dictionary: number, source: number, sourceEnd: number, target: number): number
}

/** The worst-case compressed size of `length` bytes. */
export function lz4Bound(length: number): number {
  return length + Math.ceil(length / 255) + 16
}

export class Lz4 {
  readonly #exports: Exports
  #bytes: Uint8Array

  constructor() {
    this.#exports = instantiate(lz4Program()) as Exports
    this.#bytes = new Uint8Array(this.#exports.memory.buffer)
  }

  /**
   * Decompresses the block at `source[from, from + length)`. Returns its uncompressed size, or -1 if it is corrupt or
   * larger than `size`. `target[at, at + size)` is written only if the result equals `size`.
   *
   * REQUIRES: `length` and `size` are at most MAX_BYTES, and `dictionary` is the one that the block was compressed
   * with.
   */
  decompress(
    source: Uint8Array,
    from: number,
    length: number,
    target: Uint8Array,
    at: number,
    size: number,
    dictionary: Uint8Array = NO_BYTES,
  ): number {
    const dictionaryAt = SOURCE_AT + length + SLACK
    const to = dictionaryAt + dictionary.length
    this.#grow(to + size)
    this.#bytes.set(source.subarray(from, from + length), SOURCE_AT)
    if (dictionary.length > 0) this.#bytes.set(dictionary, dictionaryAt)
    const count = this.#exports.decompress(SOURCE_AT, SOURCE_AT + length, dictionaryAt, to, to + size)
    if (count === size) target.set(this.#bytes.subarray(to, to + count), at)
    return count
  }

  /**
   * Compresses the source. The result is valid until the next call.
   *
   * REQUIRES: the source is at most MAX_BYTES long, and a dictionary's bytes never change, because its hash table is
   * cached.
   */
  compress(source: Uint8Array, dictionary: Uint8Array = NO_BYTES): Uint8Array {
    const from = SOURCE_AT + dictionary.length
    const end = from + source.length
    const to = end + SLACK
    this.#grow(to + lz4Bound(source.length))
    this.#bytes.set(dictionary, SOURCE_AT)
    this.#bytes.set(source, from)
    if (dictionary !== this.#primedFor) {
      this.#exports.prime(SOURCE_AT, from)
      this.#bytes.copyWithin(PRIMED_AT, 0, TABLE_BYTES)
      this.#primedFor = dictionary
    }
    // Copying the saved table is ten times as fast as hashing the dictionary again for every block.
    this.#bytes.copyWithin(0, PRIMED_AT, PRIMED_AT + TABLE_BYTES)
    return this.#bytes.subarray(to, to + this.#exports.compress(SOURCE_AT, from, end, to))
  }
  #primedFor: Uint8Array | null = null

  #grow(end: number): void {
    const missing = end + SLACK - this.#bytes.length
    if (missing <= 0) return
    this.#exports.memory.grow(Math.ceil(missing / PAGE_BYTES))
    this.#bytes = new Uint8Array(this.#exports.memory.buffer)
  }
}
