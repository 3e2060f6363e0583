// Tracks where on the token ring a table was written, so that a later view refresh can skip unchanged ranges. The ring
// is divided into 4,096 buckets by the top bits of the token, and a write stores the current mark, a counter, in its
// bucket. The marks are kept in memory only.

const BUCKETS = 4096
const SHIFT = 20

export class WriteMarks {
  readonly #byBucket = new Uint32Array(BUCKETS)
  #current = 1

  written(tokenHigh: number): void {
    this.#byBucket[(tokenHigh >> SHIFT) + BUCKETS / 2] = this.#current
  }

  allWritten(): void {
    this.#byBucket.fill(this.#current)
  }

  /** Returns the buckets that were written since the call that returned `mark`, and a new mark. */
  since(mark: number): { readonly buckets: number[]; readonly mark: number } {
    const buckets = [...this.#byBucket.keys()].filter((bucket) => (this.#byBucket[bucket] as number) > mark)
    return { buckets, mark: this.#current++ }
  }
}
