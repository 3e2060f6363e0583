// A memtable's index from token to partition address. It consists of open-addressing hash tables of (tokenHigh,
// tokenLow, address), each in a shared Int32Array.
//
// Each hash table, or shard, covers a range of tokens selected by their upper bits. Visiting the shards in order and
// sorting each one (a few thousand entries, under a millisecond) therefore gives token order. The index starts with one
// shard of 16 slots. A full shard doubles until it has SPLIT_SLOTS, and then splits in two, up to 256 shards. Until
// then, no insert rehashes more than a few thousand entries; after that, shards double again.
//
// INVARIANT: the address in an occupied slot is not 0. Partitions with the same token share one slot (memtable.ts links
// them).
//
// Only scans and flushes need the partitions in order. A B+tree would make inserts a third slower, and a skip list four
// times as slow, because every step misses the CPU cache. A JavaScript Map is half as fast, and gives the garbage
// collector an object per partition.
import { assert } from "../../runtime/pure.ts"
import type { MemorySpace } from "./memory-space.ts"

const DIRECTORY_BITS = 8
const DIRECTORY_SIZE = 1 << DIRECTORY_BITS
const SLOT_INTS = 3
const FIRST_SLOTS = 16
const SPLIT_SLOTS = 8192
/** After more inserts than this, a shard is sorted again. Fewer are merged into its cached order. */
const MAX_MERGED = 128

class Shard {
  /** The number of leading token bits that all entries have in common. */
  readonly bits: number
  slots: Int32Array
  mask: number
  count = 0
  /** The cached sorted tokens as (low, high) pairs. They lack those in `added`, which has the layout of `slots`. */
  sorted: Int32Array | null = null
  added: number[] = []

  constructor(bits: number, slots: Int32Array) {
    this.bits = bits
    this.slots = slots
    this.mask = slots.length / SLOT_INTS - 1
  }

  /** A scan calls this after each pause, so a few inserts in between must not cost a whole sort. */
  inOrder(): Int32Array {
    const { sorted, added } = this
    if (sorted !== null && added.length === 0) return sorted
    this.added = []
    this.sorted =
      sorted === null
        ? sortedTokens(this.slots, this.count)
        : merged(sorted, sortedTokens(new Int32Array(added), added.length / SLOT_INTS))
    return this.sorted
  }
}

/** Maps a token to 0..255 in token order. The sign bit is flipped because tokens are signed. */
function directoryIndex(tokenHigh: number): number {
  return (tokenHigh >>> (32 - DIRECTORY_BITS)) ^ (DIRECTORY_SIZE >>> 1)
}

/** The slot arrays in token order, with which a worker thread can iterate over the index. */
export type PartitionIndexShards = readonly SharedArrayBuffer[]

export class PartitionIndex {
  readonly #directory: Shard[]
  /** The number of distinct tokens. */
  count = 0
  totalBytes = 0
  readonly #space: MemorySpace | null

  /**
   * `space` supplies the memory and accounts for it. If it is null, memory is allocated directly and is not counted.
   */
  constructor(space: MemorySpace | null) {
    this.#space = space
    this.#directory = new Array<Shard>(DIRECTORY_SIZE).fill(new Shard(0, this.#newSlots(FIRST_SLOTS)))
  }

  /** Returns the address stored for the token, or 0 if there is none. */
  find(tokenHigh: number, tokenLow: number): number {
    const shard = this.#directory[directoryIndex(tokenHigh)] as Shard
    return shard.slots[slotOf(shard, tokenHigh, tokenLow) + 2] as number
  }

  /** Stores the address for the token, replacing any previous one. */
  set(tokenHigh: number, tokenLow: number, address: number): void {
    assert(address > 0, "an address")
    const shard = this.#directory[directoryIndex(tokenHigh)] as Shard
    const at = slotOf(shard, tokenHigh, tokenLow)
    const slots = shard.slots
    if (slots[at + 2] !== 0) {
      slots[at + 2] = address
      return
    }
    slots[at] = tokenHigh
    slots[at + 1] = tokenLow
    slots[at + 2] = address
    shard.count++
    if (shard.sorted !== null && shard.added.push(tokenHigh, tokenLow, address) > MAX_MERGED * SLOT_INTS)
      shard.sorted = null
    this.count++
    if (shard.count * 10 > (shard.mask + 1) * 7) this.#makeRoom(shard, directoryIndex(tokenHigh))
  }

  /** The slot arrays in token order, for `sortedTokens` in a worker. */
  shards(): PartitionIndexShards {
    return this.#distinct().map((shard) => shard.slots.buffer as SharedArrayBuffer)
  }

  /** Returns a cursor over the tokens, to be positioned with `seek`. No insert may happen while it is in use. */
  cursor(): TokenCursor {
    return new TokenCursor(this.#directory)
  }

  /** Returns the memory to the pool. REQUIRES: no thread, including workers, still uses the index. */
  release(): void {
    for (const { slots } of this.#distinct()) this.#give(slots)
  }

  #distinct(): Shard[] {
    return this.#directory.filter((shard, index) => index === 0 || shard !== this.#directory[index - 1])
  }

  #makeRoom(shard: Shard, directory: number): void {
    const slots = shard.mask + 1
    if (slots < SPLIT_SLOTS || shard.bits === DIRECTORY_BITS) {
      const old = shard.slots
      shard.slots = this.#newSlots(slots * 2)
      shard.mask = slots * 2 - 1
      for (let at = 0; at < old.length; at += SLOT_INTS) if (old[at + 2] !== 0) copySlot(shard, old, at)
      this.#dropSlots(old)
      return
    }
    this.#split(shard, directory)
  }

  #newSlots(count: number): Int32Array {
    const bytes = count * SLOT_INTS * 4
    this.totalBytes += bytes
    if (this.#space === null) return new Int32Array(new SharedArrayBuffer(bytes))
    this.#space.bytes += bytes
    return new Int32Array(this.#space.take(bytes)).fill(0)
  }

  #dropSlots(slots: Int32Array): void {
    this.totalBytes -= slots.byteLength
    if (this.#space !== null) this.#space.bytes -= slots.byteLength
    this.#give(slots)
  }
  #give(slots: Int32Array): void {
    this.#space?.give(slots.buffer as SharedArrayBuffer)
  }

  #split(shard: Shard, directory: number): void {
    const span = DIRECTORY_SIZE >>> shard.bits
    const from = directory - (directory % span)
    const lower = new Shard(shard.bits + 1, this.#newSlots(SPLIT_SLOTS))
    const upper = new Shard(shard.bits + 1, this.#newSlots(SPLIT_SLOTS))
    this.#directory.fill(lower, from, from + span / 2)
    this.#directory.fill(upper, from + span / 2, from + span)
    const old = shard.slots
    for (let at = 0; at < old.length; at += SLOT_INTS) {
      if (old[at + 2] === 0) continue
      const half = directoryIndex(old[at] as number) < from + span / 2 ? lower : upper
      copySlot(half, old, at)
      half.count++
    }
    this.#dropSlots(old)
  }
}

/** Iterates over a PartitionIndex in token order. `high` and `low` are the current token. */
export class TokenCursor {
  high = 0
  low = 0
  readonly #directory: readonly Shard[]
  #index = 0
  #shard: Shard
  #pairs: Int32Array = new Int32Array(0)
  #at = 0

  constructor(directory: readonly Shard[]) {
    this.#directory = directory
    this.#shard = directory[0] as Shard
  }

  /**
   * Moves to the first token at or after the given one (strictly after if `after` is set). Returns its address, or 0 if
   * there is none.
   */
  seek(tokenHigh: number, tokenLow: number, after: boolean): number {
    this.#enter(directoryIndex(tokenHigh))
    this.#at = lowerBound(this.#pairs, tokenHigh, tokenLow, after)
    return this.#current()
  }

  /** Moves to the next token and returns its address, or 0 at the end. */
  next(): number {
    this.#at += 2
    return this.#current()
  }

  #current(): number {
    while (this.#at >= this.#pairs.length) {
      const span = DIRECTORY_SIZE >>> this.#shard.bits
      const next = this.#index - (this.#index % span) + span
      if (next >= DIRECTORY_SIZE) return 0
      this.#enter(next)
      this.#at = 0
    }
    this.low = (this.#pairs[this.#at] as number) >>> 0
    this.high = this.#pairs[this.#at + 1] as number
    return this.#shard.slots[slotOf(this.#shard, this.high, this.low) + 2] as number
  }

  #enter(index: number): void {
    this.#index = index
    this.#shard = this.#directory[index] as Shard
    this.#pairs = this.#shard.inOrder()
  }
}

/** Returns the array offset of the token's slot, or of the free slot where it would be inserted. */
function slotOf(shard: Shard, tokenHigh: number, tokenLow: number): number {
  const slots = shard.slots
  const mask = shard.mask
  const low = tokenLow | 0
  let slot = (low ^ (low >>> 16)) & mask
  for (;;) {
    const at = slot * SLOT_INTS
    if (slots[at + 2] === 0 || (slots[at + 1] === low && slots[at] === tokenHigh)) return at
    slot = (slot + 1) & mask
  }
}

function copySlot(shard: Shard, from: Int32Array, at: number): void {
  const to = slotOf(shard, from[at] as number, from[at + 1] as number)
  shard.slots[to] = from[at] as number
  shard.slots[to + 1] = from[at + 1] as number
  shard.slots[to + 2] = from[at + 2] as number
}

/**
 * Returns the tokens of a slot array in order, as (low, high) pairs. It uses the engine's native sort of 64-bit
 * integers, which is eight times faster than a JavaScript comparator and creates no BigInt. REQUIRES: a little-endian
 * machine.
 */
export function sortedTokens(slots: Int32Array, count: number): Int32Array {
  const tokens = new BigInt64Array(count)
  const pairs = new Int32Array(tokens.buffer)
  let to = 0
  for (let at = 0; at < slots.length; at += SLOT_INTS) {
    if (slots[at + 2] === 0) continue
    pairs[to++] = slots[at + 1] as number
    pairs[to++] = slots[at] as number
  }
  tokens.sort()
  return pairs
}

/** Looks up a token in one of the slot arrays from `shards()`. Returns its address, or 0 if it is absent. */
export function findInSlots(slots: Int32Array, tokenHigh: number, tokenLow: number): number {
  const mask = slots.length / SLOT_INTS - 1
  let slot = (tokenLow ^ (tokenLow >>> 16)) & mask
  for (;;) {
    const at = slot * SLOT_INTS
    if (slots[at + 2] === 0 || (slots[at + 1] === tokenLow && slots[at] === tokenHigh)) return slots[at + 2] as number
    slot = (slot + 1) & mask
  }
}

/** Counts the occupied slots. */
export function countSlots(slots: Int32Array): number {
  let count = 0
  for (let at = 2; at < slots.length; at += SLOT_INTS) if (slots[at] !== 0) count++
  return count
}

function merged(many: Int32Array, few: Int32Array): Int32Array {
  const all = new Int32Array(many.length + few.length)
  let from = 0
  for (let at = 0; at < few.length; at += 2) {
    const to = lowerBound(many, few[at + 1] as number, few[at] as number, false)
    all.set(many.subarray(from, to), from + at)
    all.set(few.subarray(at, at + 2), to + at)
    from = to
  }
  all.set(many.subarray(from), from + few.length)
  return all
}

function lowerBound(pairs: Int32Array, tokenHigh: number, tokenLow: number, after: boolean): number {
  let low = 0
  let high = pairs.length >>> 1
  const wantedLow = tokenLow >>> 0
  while (low < high) {
    const middle = (low + high) >>> 1
    const candidateHigh = pairs[middle * 2 + 1] as number
    const candidateLow = (pairs[middle * 2] as number) >>> 0
    const before =
      candidateHigh !== tokenHigh
        ? candidateHigh < tokenHigh
        : after
          ? candidateLow <= wantedLow
          : candidateLow < wantedLow
    if (before) low = middle + 1
    else high = middle
  }
  return low * 2
}
