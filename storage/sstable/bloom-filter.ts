// A Bloom filter over partition tokens. A token is already a hash, so the bit positions are derived from its two halves
// by double hashing (Kirsch and Mitzenmacher).
import { Buffer } from "../../runtime/pure.ts"

const HEADER_BYTES = 4
const MAX_BITS = 2 ** 31

export class BloomFilter {
  readonly bytes: Buffer
  /** Where the bits begin in `bytes`. */
  readonly bitsAt: number
  readonly hashes: number
  readonly #bitCount: number

  /** Wraps the encoded filter in `bytes[start, start + size)` without copying it. */
  constructor(bytes: Buffer, start = 0, size = bytes.length) {
    this.bytes = bytes
    this.bitsAt = start + HEADER_BYTES
    this.#bitCount = (size - HEADER_BYTES) * 8
    this.hashes = bytes[start] as number
  }

  /**
   * Creates a filter sized for `keys` keys and a false positive rate in (0, 1). With a rate of 1 or more, the filter
   * has no bits and `mayContain` is always true.
   */
  static create(keys: number, falsePositives: number): BloomFilter {
    if (falsePositives >= 1 || keys === 0) return new BloomFilter(Buffer.alloc(HEADER_BYTES))
    const bitsPerKey = -Math.log(falsePositives) / (Math.LN2 * Math.LN2)
    const bytes = Buffer.alloc(HEADER_BYTES + Math.ceil(Math.min(Math.max(keys * bitsPerKey, 64), MAX_BITS) / 8))
    bytes[0] = Math.min(Math.max(Math.round(bitsPerKey * Math.LN2), 1), 30)
    return new BloomFilter(bytes)
  }

  /** Returns the encoded filter, as a view of its bytes. */
  encode(): Buffer {
    return this.bytes.subarray(this.bitsAt - HEADER_BYTES, this.bitsAt + this.byteLength)
  }

  get byteLength(): number {
    return this.#bitCount / 8
  }

  add(tokenHigh: number, tokenLow: number): void {
    let hash = tokenLow >>> 0
    const step = stepOf(tokenHigh, tokenLow)
    for (let left = this.hashes; left > 0; left--) {
      const bit = this.#bitOf(hash)
      const at = this.bitsAt + (bit >>> 3)
      this.bytes[at] = (this.bytes[at] as number) | (1 << (bit & 7))
      hash = (hash + step) >>> 0
    }
  }

  mayContain(tokenHigh: number, tokenLow: number): boolean {
    let hash = tokenLow >>> 0
    const step = stepOf(tokenHigh, tokenLow)
    let left = this.hashes
    // Test three bits per branch. Their cache misses overlap, and the branch is predicted correctly seven times in
    // eight instead of half the time.
    for (; left >= 3; left -= 3) {
      if ((this.#bit(hash) & this.#bit(hash + step) & this.#bit(hash + step + step)) === 0) return false
      hash = (hash + step + step + step) >>> 0
    }
    for (; left > 0; left--) {
      if (this.#bit(hash) === 0) return false
      hash = (hash + step) >>> 0
    }
    return true
  }

  /**
   * Stores the positions of the token's first three bits, relative to `bitsAt`, in `into[at, at + 3)`. They are
   * meaningless if the filter has fewer than three hashes.
   */
  locate(tokenHigh: number, tokenLow: number, into: Int32Array, at: number): void {
    const step = stepOf(tokenHigh, tokenLow)
    into[at] = this.#bitOf(tokenLow)
    into[at + 1] = this.#bitOf(tokenLow + step)
    into[at + 2] = this.#bitOf(tokenLow + step + step)
  }

  #bit(hash: number): number {
    const bit = this.#bitOf(hash)
    return ((this.bytes[this.bitsAt + (bit >>> 3)] as number) >>> (bit & 7)) & 1
  }

  /**
   * Both operands and the result are forced to uint32. Otherwise V8 uses a floating-point remainder, and `add` takes 98
   * ns instead of 30.
   */
  #bitOf(hash: number): number {
    return ((hash >>> 0) % (this.#bitCount >>> 0)) >>> 0
  }
}

/**
 * The second hash, which is always odd. It mixes in the low half, because a node owns few token ranges and so the upper
 * bits vary little.
 */
function stepOf(tokenHigh: number, tokenLow: number): number {
  return (Math.imul(tokenHigh ^ (tokenLow >>> 15), 0x9e3779b1) | 1) >>> 0
}
