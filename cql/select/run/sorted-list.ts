// A list that stays sorted while items are added, so that sorting never holds the thread for longer than one insertion.
// The items are stored in blocks, which keeps an insertion from moving all later ones.

const MAX_BLOCK_ITEMS = 256

export class SortedList<T> {
  readonly #compare: (a: T, b: T) => number
  /** No block is empty. */
  readonly #blocks: T[][] = []
  #length = 0

  constructor(compare: (a: T, b: T) => number) {
    this.#compare = compare
  }

  get length(): number {
    return this.#length
  }

  get last(): T | undefined {
    return this.#blocks.at(-1)?.at(-1)
  }

  /** Adds the item after all equal ones. With `isUnique`, returns false instead if there is one. */
  add(item: T, isUnique: boolean): boolean {
    const blocks = this.#blocks
    const index = Math.max(0, countLeading(blocks, (each) => this.#compare(each[0] as T, item) <= 0) - 1)
    const block = (blocks[index] ??= [])
    const at = countLeading(block, (each) => this.#compare(each, item) <= 0)
    if (isUnique && at > 0 && this.#compare(block[at - 1] as T, item) === 0) return false
    block.splice(at, 0, item)
    if (block.length > MAX_BLOCK_ITEMS) blocks.splice(index + 1, 0, block.splice(MAX_BLOCK_ITEMS / 2))
    this.#length++
    return true
  }

  /** Removes the greatest item. REQUIRES: the list is not empty. */
  pop(): T {
    const block = this.#blocks.at(-1) as T[]
    if (block.length === 1) this.#blocks.pop()
    this.#length--
    return block.pop() as T
  }

  toArray(): T[] {
    return this.#blocks.flat()
  }
}

/** Counts the items that satisfy the test, which must all come first. It tries the last item first, for sorted input. */
function countLeading<T>(items: readonly T[], test: (item: T) => boolean): number {
  let low = 0
  for (let high = items.length, middle = high - 1; low < high; middle = (low + high) >>> 1) {
    if (test(items[middle] as T)) low = middle + 1
    else high = middle
  }
  return low
}
