// A hash table from block numbers to blocks, with linear probing.
//
// A Map is unsuitable here. Under constant insertion and deletion it leaves a chain of obsolete backing tables, each
// pointing to the next. Once one of them reaches V8's old generation, all later ones follow, along with every block
// that they ever held. A compaction then triggers a full garbage collection eight times a second.

const FREE = -1
const MIN_SLOTS = 4

/** A map from block number to block. REQUIRES: numbers are between 0 and 2^31 - 1. */
export class BlockTable<Block> {
  size = 0
  /** The keys. The number of slots is a power of two, and the load factor stays between 1/8 and 1/2. */
  #numbers: number[] = []
  #blocks: (Block | undefined)[] = []
  #shift = 0

  constructor() {
    this.#resize(MIN_SLOTS)
  }

  get(number: number): Block | undefined {
    return this.#blocks[this.#slotOf(number)]
  }

  set(number: number, block: Block): void {
    const slot = this.#slotOf(number)
    this.#blocks[slot] = block
    if (this.#numbers[slot] === number) return
    this.#numbers[slot] = number
    if (++this.size * 2 > this.#numbers.length) this.#resize(this.#numbers.length * 2)
  }

  delete(number: number): void {
    const numbers = this.#numbers
    const mask = numbers.length - 1
    let hole = this.#slotOf(number)
    if (numbers[hole] === FREE) return
    // Backward-shift deletion: entries that probed past the hole move into it, so that lookups do not stop there too
    // early.
    for (let slot = (hole + 1) & mask; numbers[slot] !== FREE; slot = (slot + 1) & mask) {
      if (((slot - this.#homeOf(numbers[slot] as number)) & mask) < ((slot - hole) & mask)) continue
      numbers[hole] = numbers[slot] as number
      this.#blocks[hole] = this.#blocks[slot]
      hole = slot
    }
    numbers[hole] = FREE
    this.#blocks[hole] = undefined
    if (--this.size * 8 < numbers.length && numbers.length > MIN_SLOTS) this.#resize(numbers.length / 2)
  }

  /** Returns the number's preferred slot. Fibonacci hashing spreads consecutive numbers evenly. */
  #homeOf(number: number): number {
    return Math.imul(number, 0x9e3779b1) >>> this.#shift
  }

  /** Returns the slot that holds the number, or the free slot where it would be inserted. */
  #slotOf(number: number): number {
    const numbers = this.#numbers
    let slot = this.#homeOf(number)
    while (numbers[slot] !== number && numbers[slot] !== FREE) slot = (slot + 1) & (numbers.length - 1)
    return slot
  }

  #resize(slots: number): void {
    const numbers = this.#numbers
    const blocks = this.#blocks
    this.#numbers = new Array<number>(slots).fill(FREE)
    this.#blocks = new Array<Block | undefined>(slots).fill(undefined)
    this.#shift = Math.clz32(slots) + 1
    for (let from = 0; from < numbers.length; from++) {
      const number = numbers[from] as number
      if (number === FREE) continue
      const slot = this.#slotOf(number)
      this.#numbers[slot] = number
      this.#blocks[slot] = blocks[from]
    }
  }
}
