// A top-k collector for vector search. It keeps the indexes of the most similar vectors seen so far.
import { assert } from "../../runtime/pure.ts"

interface Found {
  readonly similarity: number
  readonly index: number
}

export class NearestPlaces {
  /** An upper bound on the similarity of every vector that has been discarded. */
  worst = Number.NEGATIVE_INFINITY
  readonly #most: number
  readonly #found: Found[] = []

  constructor(most: number) {
    assert(most > 0, "a search asks for at least one vector")
    this.#most = most
  }

  /** Considers a vector. It is ignored if its similarity is null (undefined for this vector). */
  add(similarity: number | null, index: number): void {
    if (similarity === null || !(similarity > this.worst)) return
    this.#found.push({ similarity, index })
    if (this.#found.length >= 2 * this.#most) this.#prune()
  }

  finish(): readonly Found[] {
    if (this.#found.length > this.#most) this.#prune()
    return this.#found
  }

  #prune(): void {
    this.#found.sort((a, b) => b.similarity - a.similarity)
    // The first element beyond the limit is the most similar of those being discarded.
    this.worst = Math.max(this.worst, this.#found[this.#most]?.similarity ?? this.worst)
    this.#found.length = this.#most
  }
}
