// Remembers SSTable entries by a 64-bit hash of their bytes and their partition's key, so that a row which several
// replicas stream is stored once. A full set takes no more, which only lets duplicates pass.
//
// With a million entries, one in 10^13 different ones is mistaken for a duplicate.

/** 24 MiB. */
const MAX_SLOTS = 3 << 20
const MIN_SLOTS = 1024
const SLOTS_PER_ENTRY = 1.5
const MAX_LOAD = 0.85

export class EntrySet {
  /** The two halves of each hash. A free slot has two zeros. */
  readonly #slots: Int32Array
  readonly #count: number
  #room: number
  /** The hash of the current key, and the latest hash. An array holds them because not every int32 is a small integer. */
  readonly #hashes = new Int32Array(4)

  constructor(expectedEntries: number) {
    this.#count = Math.min(MIN_SLOTS + Math.ceil(SLOTS_PER_ENTRY * expectedEntries), MAX_SLOTS)
    this.#slots = new Int32Array(2 * this.#count)
    this.#room = Math.floor(MAX_LOAD * this.#count)
  }

  /** Sets the partition key of the entries that follow. */
  enter(bytes: DataView, from: number, to: number): void {
    this.#hashes[0] = this.#hashes[1] = 0
    this.#hash(bytes, from, to, 0)
  }

  /** Returns false if the set already has the entry. */
  add(bytes: DataView, from: number, to: number): boolean {
    this.#hash(bytes, from, to, 2)
    const slots = this.#slots
    const a = this.#hashes[2] as number
    const b = this.#hashes[3] as number
    let at = 2 * ((a >>> 2) % this.#count)
    while (slots[at] !== 0 || slots[at + 1] !== 0) {
      if (slots[at] === a && slots[at + 1] === b) return false
      at = at + 2 === slots.length ? 0 : at + 2
    }
    if (this.#room === 0) return true
    this.#room--
    slots[at] = a
    slots[at + 1] = b
    return true
  }

  /** Continues the key's hash. Each step is reversible, so it loses nothing of the earlier words. */
  #hash(bytes: DataView, from: number, to: number, into: number): void {
    let a = (this.#hashes[0] as number) ^ (to - from)
    let b = this.#hashes[1] as number
    // Three further steps take the last bytes, and spread them over both halves.
    for (let at = from; at < to + 12; at += 4) {
      const word = at + 4 <= to ? bytes.getInt32(at, true) : lastWord(bytes, at, to)
      const product = Math.imul(word, 0xcc9e2d51)
      const left = Math.imul(a ^ word, 0x9e3779b1)
      const right = Math.imul((b + (product ^ (product >>> 16))) | 0, 0x85ebca6b)
      a = right ^ (right >>> 13)
      b = ((left ^ (left >>> 15)) + a) | 0
    }
    this.#hashes[into] = a
    this.#hashes[into + 1] = b
  }
}

function lastWord(bytes: DataView, from: number, to: number): number {
  let word = 1
  for (let at = from; at < to; at++) word = (word << 8) | bytes.getUint8(at)
  return word
}
