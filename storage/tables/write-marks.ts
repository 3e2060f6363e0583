// Where on the ring a table was written, for views that are refreshed later. The ring is cut into 4,096 buckets by the top bits of the
// token; a write stores the current mark in its bucket. In memory alone.

const BUCKETS = 4096
const SHIFT = 20

export class WriteMarks {
  readonly #byBucket = new Uint32Array(BUCKETS)
  #current = 1

  written(tokenHigh: number): void {
    this.#byBucket[(tokenHigh >> SHIFT) + BUCKETS / 2] = this.#current
  }

  /** See ScrubStore.writtenSince. */
  since(mark: number): { readonly buckets: number[]; readonly mark: number } {
    const buckets = [...this.#byBucket.keys()].filter((bucket) => (this.#byBucket[bucket] as number) > mark)
    return { buckets, mark: this.#current++ }
  }
}
