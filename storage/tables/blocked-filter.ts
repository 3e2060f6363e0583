// A Bloom filter that keeps all bits of a hash in one block of two words. A test costs one cache miss and no division,
// which matters because an index search tests 64 filters. It has about 2% false positives when full, and 0.2% when
// half full.
const BITS_PER_HASH = 10

export class BlockedFilter {
  readonly #words: Int32Array
  readonly #blocks: number

  /** REQUIRES: `capacity` is at least 1. */
  constructor(capacity: number) {
    this.#blocks = Math.ceil((capacity * BITS_PER_HASH) / 64)
    this.#words = new Int32Array(2 * this.#blocks)
  }

  get byteLength(): number {
    return this.#words.byteLength
  }

  add(hash: number): void {
    const words = this.#words
    const at = this.#blockAt(hash)
    const bits = remix(hash)
    words[at] = (words[at] as number) | maskOf(bits)
    words[at + 1] = (words[at + 1] as number) | maskOf(bits >>> 15)
  }

  mayContain(hash: number): boolean {
    const words = this.#words
    const at = this.#blockAt(hash)
    const bits = remix(hash)
    return ((maskOf(bits) & ~(words[at] as number)) | (maskOf(bits >>> 15) & ~(words[at + 1] as number))) === 0
  }

  #blockAt(hash: number): number {
    return (((hash >>> 0) / 2 ** 32) * this.#blocks) << 1
  }
}

/** Makes the choice of bits independent of the choice of the block. */
function remix(hash: number): number {
  const product = Math.imul(hash, 0x85ebca6b)
  return product ^ (product >>> 16)
}

/** Chooses three bits of a word. A shift uses only the low five bits of its count. */
function maskOf(bits: number): number {
  return (1 << bits) | (1 << (bits >>> 5)) | (1 << (bits >>> 10))
}
