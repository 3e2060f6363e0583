// A Bloom filter over partition tokens: says "surely not here" or "perhaps". The token is a hash already; its halves make
// the sequence of bits (Kirsch and Mitzenmacher: two hashes are enough).
import { Buffer } from "../../runtime/pure.ts"

const HEADER_BYTES = 4
const MAX_BITS = 2 ** 31

export class BloomFilter {
  readonly bytes: Buffer
  /** Where the bits begin in `bytes`. */
  readonly bitsAt: number
  readonly hashes: number
  readonly #bitCount: number

  /** The encoded filter that lies there; it is not copied. */
  constructor(bytes: Buffer, start = 0, size = bytes.length) {
    this.bytes = bytes
    this.bitsAt = start + HEADER_BYTES
    this.#bitCount = (size - HEADER_BYTES) * 8
    this.hashes = bytes[start] as number
  }

  /** For `keys` keys; `falsePositives` is the wanted share of false answers, in (0, 1); from 1 on the filter is empty and always says "perhaps". */
  static create(keys: number, falsePositives: number): BloomFilter {
    if (falsePositives >= 1 || keys === 0) return new BloomFilter(Buffer.alloc(HEADER_BYTES))
    const bitsPerKey = -Math.log(falsePositives) / (Math.LN2 * Math.LN2)
    const bytes = Buffer.alloc(HEADER_BYTES + Math.ceil(Math.min(Math.max(keys * bitsPerKey, 64), MAX_BITS) / 8))
    bytes[0] = Math.min(Math.max(Math.round(bitsPerKey * Math.LN2), 1), 30)
    return new BloomFilter(bytes)
  }

  /** A view. */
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
    // Three bits for one branch: the processor waits for them together, and foresees the answer seven times in eight, not every other time.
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

  /** Puts the numbers of the token's first three bits, counted from `bitsAt`, at `into[at]` and behind. With fewer hashes they mean nothing. */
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

  /** Unless all three are plainly unsigned, V8 takes the remainder of doubles: `add` took 98 ns, and takes 30. */
  #bitOf(hash: number): number {
    return ((hash >>> 0) % (this.#bitCount >>> 0)) >>> 0
  }
}

/** Odd, and mixed: a node owns few ranges of tokens, so that the upper bits alone tell little apart. */
function stepOf(tokenHigh: number, tokenLow: number): number {
  return (Math.imul(tokenHigh ^ (tokenLow >>> 15), 0x9e3779b1) | 1) >>> 0
}
