// A sorted set of tokens packed into an Int32Array. Each token is a (low, high) pair, which is the layout of a
// little-endian 64-bit integer. Worker jobs receive and return tokens in this form because it is cheap to clone and can
// be searched without allocating.

export class TokenSet {
  readonly #pairs: Int32Array

  /** REQUIRES: the (low, high) pairs are in ascending token order. */
  constructor(pairs: Int32Array) {
    this.#pairs = pairs
  }

  /** Sorts the pairs in place. REQUIRES: the machine is little-endian, and `pairs` spans its whole ArrayBuffer. */
  static sort(pairs: Int32Array): Int32Array {
    new BigInt64Array(pairs.buffer).sort()
    return pairs
  }

  get size(): number {
    return this.#pairs.length >>> 1
  }

  has(tokenHigh: number, tokenLow: number): boolean {
    const pairs = this.#pairs
    let low = 0
    let high = pairs.length >>> 1
    while (low < high) {
      const middle = (low + high) >>> 1
      const order = (pairs[2 * middle + 1] as number) - tokenHigh || ((pairs[2 * middle] as number) >>> 0) - tokenLow
      if (order === 0) return true
      if (order < 0) low = middle + 1
      else high = middle
    }
    return false
  }

  high(index: number): number {
    return this.#pairs[2 * index + 1] as number
  }
  low(index: number): number {
    return (this.#pairs[2 * index] as number) >>> 0
  }
}

/** Builds the array for a TokenSet from tokens that are added in ascending order. */
export class TokenList {
  #pairs = new Int32Array(256)
  #size = 0

  get size(): number {
    return this.#size
  }

  add(tokenHigh: number, tokenLow: number): void {
    if (2 * this.#size === this.#pairs.length) {
      const larger = new Int32Array(2 * this.#pairs.length)
      larger.set(this.#pairs)
      this.#pairs = larger
    }
    this.#pairs[2 * this.#size] = tokenLow | 0
    this.#pairs[2 * this.#size + 1] = tokenHigh
    this.#size++
  }

  /** Returns a copy of the tokens, in its own ArrayBuffer. */
  pairs(): Int32Array {
    return this.#pairs.slice(0, 2 * this.#size)
  }
}
