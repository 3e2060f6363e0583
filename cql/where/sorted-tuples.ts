// The values that a filter looks for, sorted so that testing a row or element takes a binary search instead of a linear
// scan.
import type { ValueComparator } from "../../data/types/operations.ts"
import type { Buffer } from "../../runtime/pure.ts"

type Tuple = readonly Buffer[]

export class SortedTuples {
  /** In ascending order, without duplicates. */
  readonly #tuples: readonly Tuple[]
  readonly #comparators: readonly ValueComparator[]

  /** Keeps references to the tuples. `comparators` has one comparator for each component. */
  constructor(tuples: readonly Tuple[], comparators: readonly ValueComparator[]) {
    this.#comparators = comparators
    const sorted = tuples.toSorted((a, b) => this.#compare(a, b))
    this.#tuples = sorted.filter((tuple, at) => at === 0 || this.#compare(sorted[at - 1] as Tuple, tuple) !== 0)
  }

  /** The number of distinct tuples. */
  get size(): number {
    return this.#tuples.length
  }

  /** Returns the tuple's index among the sorted distinct tuples, or -1. */
  indexOf(wanted: Tuple): number {
    return this.search((tuple) => this.#compare(wanted, tuple))
  }

  /**
   * Like `indexOf`, with a callback that compares the wanted value with a tuple. It returns null if the value can equal
   * no tuple.
   */
  search(order: (tuple: Tuple) => number | null): number {
    for (let low = 0, high = this.#tuples.length; low < high;) {
      const middle = (low + high) >>> 1
      const sign = order(this.#tuples[middle] as Tuple)
      if (sign === null) break
      if (sign === 0) return middle
      if (sign < 0) high = middle
      else low = middle + 1
    }
    return -1
  }

  #compare(a: Tuple, b: Tuple): number {
    for (let index = 0; index < a.length; index++) {
      const left = a[index] as Buffer
      const right = b[index] as Buffer
      const order = (this.#comparators[index] as ValueComparator)(left, 0, left.length, right, 0, right.length)
      if (order !== 0) return order
    }
    return 0
  }
}
