// Keeps the numbers of the nearest vectors met.
import { assert } from "../../runtime/pure.ts"

interface Found {
  readonly similarity: number
  readonly index: number
}

export class NearestPlaces {
  /** Nothing that is left out is nearer than this. */
  worst = Number.NEGATIVE_INFINITY
  readonly #most: number
  readonly #found: Found[] = []

  constructor(most: number) {
    assert(most > 0, "something is looked for")
    this.#most = most
  }

  /** Null: the vector has no similarity. */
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
    // Of those left out the first is the nearest.
    this.worst = Math.max(this.worst, this.#found[this.#most]?.similarity ?? this.worst)
    this.#found.length = this.#most
  }
}
