// A top-k collector for vector search. It keeps the indexes of the most similar vectors seen so far.
import { assert } from "../../runtime/pure.ts"

interface Found {
  readonly similarity: number
  readonly index: number
}

export class NearestVectors {
  /** An upper bound on the similarity of every vector that has been discarded. */
  worst = Number.NEGATIVE_INFINITY
  readonly #maxCount: number
  readonly #found: Found[] = []

  constructor(maxCount: number) {
    assert(maxCount > 0, "a search asks for at least one vector")
    this.#maxCount = maxCount
  }

  /** Considers a vector. It is ignored if its similarity is null (undefined for this vector). */
  add(similarity: number | null, index: number): void {
    if (similarity === null || !(similarity > this.worst)) return
    this.#found.push({ similarity, index })
    if (this.#found.length >= 2 * this.#maxCount) this.#prune()
  }

  finish(): readonly Found[] {
    if (this.#found.length > this.#maxCount) this.#prune()
    return this.#found
  }

  #prune(): void {
    this.#found.sort((a, b) => b.similarity - a.similarity)
    // The first element beyond the limit is the most similar of those being discarded.
    this.worst = Math.max(this.worst, this.#found[this.#maxCount]?.similarity ?? this.worst)
    this.#found.length = this.#maxCount
  }
}
