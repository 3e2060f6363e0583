// A hash table from the numbers of blocks to the blocks, with linear probing.
//
// Not a Map: one whose entries come and go leaves a chain of outgrown tables behind, each pointing to the next. Once one of them is in
// V8's old generation all later ones follow, with every block they ever held, and a compaction collected its whole heap eight times a second.

const FREE = -1
const LEAST_SLOTS = 4

/** REQUIRES: numbers are from 0 to 2^31 - 1. */
export class BlockTable<Block> {
  size = 0
  /** A power of two of slots, from an eighth to a half of them taken. */
  #numbers: number[] = []
  #blocks: (Block | undefined)[] = []
  #shift = 0

  constructor() {
    this.#resize(LEAST_SLOTS)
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
    // A search must not end at the hole: whatever has come past it from its home moves up.
    for (let slot = (hole + 1) & mask; numbers[slot] !== FREE; slot = (slot + 1) & mask) {
      if (((slot - this.#homeOf(numbers[slot] as number)) & mask) < ((slot - hole) & mask)) continue
      numbers[hole] = numbers[slot] as number
      this.#blocks[hole] = this.#blocks[slot]
      hole = slot
    }
    numbers[hole] = FREE
    this.#blocks[hole] = undefined
    if (--this.size * 8 < numbers.length && numbers.length > LEAST_SLOTS) this.#resize(numbers.length / 2)
  }

  /** Fibonacci hashing: runs of numbers are spread evenly. */
  #homeOf(number: number): number {
    return Math.imul(number, 0x9e3779b1) >>> this.#shift
  }

  /** Where it is, or would be put. */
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
