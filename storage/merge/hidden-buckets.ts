// Caches the parts of the token ring in which a scan found only hidden rows, so that later scans seek past them. It is to
// partitions what hidden-ranges.ts is to the rows of one partition.
//
// The ring is divided into equal buckets with one bit each. A write then costs one operation, and the memory is the same
// however many visible partitions lie between the hidden ones.
//
// INVARIANT: no row in a marked bucket is visible on this replica at `sinceSeconds` or later.
//
// - A scan marks only the buckets that it saw whole, within one synchronous chunk (read/hidden-scan.ts).
// - Every write unmarks its bucket.
// - Any other change of the contents or schema forgets all marks (TableStore.hiddenBuckets).
//
// Drawback: a scan still examines the hidden partitions that share a bucket with a visible one.

/** With 2^20 buckets, the marks of this many tables take 16 MiB. */
const MAX_TABLES = 128

export class HiddenBuckets {
  /** Some rows may be visible before this time, because they are hidden by expiry. */
  sinceSeconds = 0
  readonly #shift: number
  readonly #words: Int32Array

  /** There are 2^`bits` buckets. */
  constructor(bits: number) {
    this.#shift = 32 - bits
    this.#words = new Int32Array(Math.ceil(2 ** bits / 32))
  }

  /** Marks the buckets that lie strictly between those of two tokens. */
  markBetween(afterHigh: number, beforeHigh: number, sinceSeconds: number): void {
    const first = this.#bucketOf(afterHigh) + 1
    const last = this.#bucketOf(beforeHigh) - 1
    if (first > last) return
    this.sinceSeconds = Math.max(this.sinceSeconds, sinceSeconds)
    const fromFirst = -1 << (first & 31)
    const upToLast = -1 >>> (31 - (last & 31))
    if (first >>> 5 === last >>> 5) return this.#set(first >>> 5, fromFirst & upToLast)
    this.#set(first >>> 5, fromFirst)
    this.#words.fill(-1, (first >>> 5) + 1, last >>> 5)
    this.#set(last >>> 5, upToLast)
  }

  unmark(tokenHigh: number): void {
    const bucket = this.#bucketOf(tokenHigh)
    this.#words[bucket >>> 5] = (this.#words[bucket >>> 5] as number) & ~(1 << (bucket & 31))
  }

  isMarked(tokenHigh: number): boolean {
    const bucket = this.#bucketOf(tokenHigh)
    return ((this.#words[bucket >>> 5] as number) & (1 << (bucket & 31))) !== 0
  }

  /** Returns the high half of the first token of the next unmarked bucket. The last bucket is never marked. */
  nextUnmarked(tokenHigh: number): number {
    const bucket = this.#bucketOf(tokenHigh)
    let index = bucket >>> 5
    let unmarked = ~(this.#words[index] as number) & (-1 << (bucket & 31))
    while (unmarked === 0) unmarked = ~(this.#words[++index] as number)
    const found = 32 * index + 31 - Math.clz32(unmarked & -unmarked)
    return (found << this.#shift) ^ 0x80000000
  }

  #bucketOf(tokenHigh: number): number {
    return (tokenHigh ^ 0x80000000) >>> this.#shift
  }

  #set(index: number, bits: number): void {
    this.#words[index] = (this.#words[index] as number) | bits
  }
}

/** A table's reference to its marks. It is separate, so that the budget does not retain a dropped table. */
export interface HiddenBucketSlot {
  marks: HiddenBuckets | null
}

/** The memory budget of all hidden buckets of a store. It evicts the table that was scanned least recently. */
export class HiddenBucketSpace {
  readonly #bits: number
  readonly #slots = new Set<HiddenBucketSlot>()

  constructor(bits: number) {
    this.#bits = bits
  }

  /** Returns the slot's marks, which are created if it has none. */
  use(slot: HiddenBucketSlot): HiddenBuckets {
    this.#slots.delete(slot)
    for (const oldest of this.#slots) {
      if (this.#slots.size < MAX_TABLES) break
      oldest.marks = null
      this.#slots.delete(oldest)
    }
    this.#slots.add(slot)
    return (slot.marks ??= new HiddenBuckets(this.#bits))
  }
}
