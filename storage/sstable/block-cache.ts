// Blocks of SSTables in memory, up to a number of bytes. They lie one behind the other in slabs; when the slabs are full
// the oldest is emptied: of its blocks those that were used since they came (at most half a slab of them) move to the
// new slab, the others are let go. A file knows which of its blocks are here. How many bytes a cache has may change (cache-budget.ts).
//
// Reading a block into the cache allocates nothing but one small object: the reader asks `reserve` for room, writes the
// bytes there, and says `put`. With an array buffer for every block the collector had as much to do as the
// decompressor.
//
// Whose bytes: a slab that was emptied is filled again only in a later turn of the event loop. So whoever got a block
// may look at its bytes until the turn ends, whatever else is read meanwhile, and never longer. Without a
// clock (jobs, whose work goes on over many turns) slabs are never filled again, and the collector takes them.
import type { Clock } from "../../runtime/clock.ts"
import { Buffer } from "../../runtime/pure.ts"
import { pushAll } from "../../data/arrays.ts"
import { BlockTable } from "./block-table.ts"
import { CacheBudget, CacheShare, type SharingCache } from "./cache-budget.ts"

/** Bytes in a slab, and what they mean. */
export interface CachedBlock {
  readonly bytes: Buffer
  /** Where the block begins in `bytes`, and its size. */
  readonly start: number
  readonly size: number
  /** The cache's: asked for since its slab was filled. Before that it is mostly the read which brought it that asks. */
  isUsed: boolean
  /** The same block elsewhere, and not used. */
  movedTo(bytes: Buffer, start: number): CachedBlock
}

/** The cached blocks of one file, by index. */
export class CachedFile<Block extends CachedBlock = CachedBlock> {
  #sparse: BlockTable<Block> | null
  readonly #dense: (Block | undefined)[]

  /**
   * With a `count` of blocks each has a place in an array, 8 bytes, whether it is here or not: for those that every read asks for,
   * since a hash table waits for memory twice. Without, only those that are here cost memory.
   */
  constructor(count: number | null = null) {
    this.#sparse = count === null ? new BlockTable() : null
    this.#dense = new Array<Block | undefined>(count ?? 0).fill(undefined)
  }

  get(index: number): Block | undefined {
    return this.#sparse === null ? this.#dense[index] : this.#sparse.get(index)
  }
  set(index: number, block: Block): void {
    if (this.#sparse === null) this.#dense[index] = block
    else this.#sparse.set(index, block)
  }
  delete(index: number): void {
    if (this.#sparse === null) this.#dense[index] = undefined
    else this.#sparse.delete(index)
  }
  /** Returns how many it had. */
  clear(): number {
    const count = this.#sparse?.size ?? this.#dense.reduce((sum, block) => (block === undefined ? sum : sum + 1), 0)
    if (this.#sparse !== null) this.#sparse = new BlockTable()
    this.#dense.fill(undefined)
    return count
  }
}

const SMALLEST_SLAB_BYTES = 16 << 10
const LARGEST_SLAB_BYTES = 1 << 20
/** The capacity is so many slabs. */
const SLABS = 16
/** So many bytes of slabs are kept to be filled again, at least two slabs; what else is emptied in one turn is left to the collector. */
const FREE_BYTES = 8 << 20
const FREE_SLABS = 2
/** A walk through all levels of the index for every read would be wasted on a cache that holds none of it. */
const SMALLEST_INDEX_CACHE_BYTES = 1 << 20
/** Rows of 200 bytes need twice as many bytes of index as of filter, but a read looks at the filter of every SSTable and at one index. */
const INDEX_SHARE = 2
const FILTER_SHARE = 2
/** Data blocks that are seldom read twice leave their room to those two, but for this share. */
const LEAST_DATA_SHARE = 8

/** For people: blocks found among those asked for since the start. */
export interface CacheFigures {
  readonly capacityBytes: number
  readonly bytes: number
  readonly entries: number
  readonly hits: number
  readonly requests: number
}

class Slab {
  readonly bytes: Buffer
  /** By the time of the budget. */
  readonly begunAt: number
  filled = 0
  /** Of each block that was put here. */
  readonly files: CachedFile[] = []
  readonly indexes: number[] = []

  constructor(bytes: Buffer, begunAt: number) {
    this.bytes = bytes
    this.begunAt = begunAt
  }

  /** REQUIRES: the block lies at `filled`. */
  add(file: CachedFile, index: number, block: CachedBlock): void {
    this.filled += block.size
    this.files.push(file)
    this.indexes.push(index)
    file.set(index, block)
  }

  /** Null: its file is gone, or has the block elsewhere, since two reads that waited for it have both brought it. */
  block(entry: number): CachedBlock | null {
    const block = (this.files[entry] as CachedFile).get(this.indexes[entry] as number)
    return block?.bytes === this.bytes ? block : null
  }
}

export class BlockCache implements SharingCache {
  /** See ReadAhead. */
  readonly spareWindows: Buffer[] = []
  readonly #budget: CacheBudget
  readonly #share: CacheShare
  readonly #slabBytes: number
  readonly #mostFree: number
  readonly #clock: Clock | null
  /** Oldest first; the last one is being filled. */
  #slabs: Slab[] = []
  #bytes = 0
  /** Emptied in this turn. */
  #resting: Buffer[] = []
  readonly #free: Buffer[] = []
  #entries = 0
  #hits = 0
  #misses = 0
  #slab = new Slab(Buffer.alloc(0), 0)

  /** `budget`: only for the caches that one of data blocks has beside it. */
  constructor(capacityBytes: number, clock: Clock | null = null, budget: CacheBudget | null = null) {
    const leastBytes =
      budget === null ? Math.max(capacityBytes / LEAST_DATA_SHARE, SMALLEST_INDEX_CACHE_BYTES) : capacityBytes
    this.#budget = budget ?? new CacheBudget()
    this.#share = this.#budget.add(
      new CacheShare(
        { firstBytes: capacityBytes, leastBytes, mostBytes: budget === null ? capacityBytes : Infinity },
        this,
      ),
    )
    this.#slabBytes = Math.min(Math.max(Math.floor(capacityBytes / SLABS), SMALLEST_SLAB_BYTES), LARGEST_SLAB_BYTES)
    this.#mostFree = Math.max(Math.floor(FREE_BYTES / this.#slabBytes), FREE_SLABS)
    this.#clock = clock
  }

  /** Of all slabs, full or not. */
  get bytes(): number {
    return this.#bytes
  }
  get figures(): CacheFigures {
    return {
      capacityBytes: this.#share.capacityBytes,
      bytes: this.#bytes,
      entries: this.#entries,
      hits: this.#hits,
      requests: this.#hits + this.#misses,
    }
  }
  /** A cache of its own for the index blocks of the same files: many blocks that are read once must not push them out. */
  get index(): BlockCache {
    return (this.#index ??= this.#sibling(INDEX_SHARE))
  }
  #index: BlockCache | null = null
  /** And one for their filter blocks. */
  get filters(): BlockCache {
    return (this.#filters ??= this.#sibling(FILTER_SHARE))
  }
  #filters: BlockCache | null = null

  #sibling(share: number): BlockCache {
    return new BlockCache(
      Math.max(Math.floor(this.#share.limits.firstBytes / share), SMALLEST_INDEX_CACHE_BYTES),
      this.#clock,
      this.#budget,
    )
  }

  /** Room for stored bytes on their way into the cache, valid until the next call. */
  staging(size: number): Buffer {
    if (this.#staging.length < size) this.#staging = Buffer.allocUnsafeSlow(size)
    return this.#staging.subarray(0, size)
  }
  #staging = Buffer.alloc(0)

  /** Room for reads whose bytes nobody looks at, any number at once. */
  discarded(size: number): Buffer {
    if (this.#discarded.length < size) this.#discarded = Buffer.allocUnsafeSlow(size)
    return this.#discarded.subarray(0, size)
  }
  #discarded = Buffer.alloc(0)

  get<Block extends CachedBlock>(file: CachedFile<Block>, index: number): Block | null {
    const block = file.get(index)
    if (block === undefined) {
      this.#misses++
      return null
    }
    if (block.bytes !== this.#slab.bytes) block.isUsed = true
    this.#hits++
    return block
  }

  /** As `get`, but it does not wait for the block's memory: the caller sets `isUsed`. One that is not here is not counted. */
  peek<Block extends CachedBlock>(file: CachedFile<Block>, index: number): Block | null {
    const block = file.get(index)
    if (block === undefined) return null
    this.#hits++
    return block
  }

  /** Makes room for a block: `reservedBytes` at `reservedAt`. It is kept only when `put` follows before anything else is reserved. */
  reserve(size: number): void {
    if (this.#slab.filled + size > this.#slab.bytes.length) this.#nextSlab(size)
  }
  get reservedBytes(): Buffer {
    return this.#slab.bytes
  }
  get reservedAt(): number {
    return this.#slab.filled
  }

  /** Keeps a block that lies where `reserve` said. */
  put<Block extends CachedBlock>(file: CachedFile<Block>, index: number, block: Block): void {
    if (file.get(index) === undefined) this.#entries++
    this.#slab.add(file, index, block)
  }

  /** Lets go of all blocks of a file that is gone. Slabs in which nothing is left are free at once, the room in others when their turn comes. */
  forget<Block extends CachedBlock>(file: CachedFile<Block>): void {
    const count = file.clear()
    if (count === 0) return
    this.#entries -= count
    this.#slabs = this.#slabs.filter((slab) => {
      const isInUse = slab.files.some((_, entry) => slab.block(entry) !== null)
      if (!isInUse) this.#empty(slab)
      return isInUse
    })
    if (this.#slabs.at(-1) !== this.#slab) this.#slab = new Slab(Buffer.alloc(0), 0)
  }

  /** For the budget. These slabs are left to the collector: another cache has their room. */
  shrink(): void {
    while (this.#slabs.length > 1 && this.#bytes > this.#share.capacityBytes) {
      const oldest = this.#slabs.shift() as Slab
      this.#bytes -= oldest.bytes.length
      this.#moveUsed(oldest, this.#slab.bytes.length)
    }
  }

  #nextSlab(size: number): void {
    // The first slabs are small, each as large as all before: most jobs, and small nodes, need a few blocks only.
    const bytes = Math.max(size, Math.min(this.#slabBytes, Math.max(this.#bytes, SMALLEST_SLAB_BYTES)))
    if (this.#bytes + bytes > this.#share.capacityBytes) this.#budget.claim(this.#share, this.#slabBytes)
    const emptied: Slab[] = []
    while (this.#slabs.length > 0 && this.#bytes + bytes > this.#share.capacityBytes) {
      const oldest = this.#slabs.shift() as Slab
      this.#empty(oldest)
      emptied.push(oldest)
    }
    const memory = (bytes === this.#slabBytes ? this.#free.pop() : undefined) ?? Buffer.allocUnsafeSlow(bytes)
    const next = new Slab(memory, this.#budget.loadedBytes)
    this.#budget.loadedBytes += bytes
    this.#slabs.push(next)
    this.#bytes += bytes
    this.#slab = next
    const room = Math.min(this.#slabBytes >>> 1, bytes - size)
    for (const slab of emptied) this.#moveUsed(slab, room)
  }

  /** Copies blocks that were used to the slab that is being filled, until `room` of it is taken; the others are gone. */
  #moveUsed(from: Slab, room: number): void {
    const to = this.#slab
    let used = 0
    for (let entry = 0; entry < from.files.length; entry++) {
      const block = from.block(entry)
      if (block === null) continue
      const file = from.files[entry] as CachedFile
      const index = from.indexes[entry] as number
      if (block.isUsed) used++
      if (!block.isUsed || to.filled + block.size > room) {
        file.delete(index)
        this.#entries--
        continue
      }
      block.bytes.copy(to.bytes, to.filled, block.start, block.start + block.size)
      to.add(file, index, block.movedTo(to.bytes, to.filled))
    }
    this.#share.emptied(used, from.files.length, from.bytes.length, from.begunAt)
  }

  #empty(slab: Slab): void {
    this.#bytes -= slab.bytes.length
    if (
      this.#clock === null ||
      slab.bytes.length !== this.#slabBytes ||
      this.#resting.length + this.#free.length >= this.#mostFree
    )
      return
    if (this.#resting.length === 0) this.#clock.atTurnEnd(() => this.#rested())
    this.#resting.push(slab.bytes)
  }

  #rested(): void {
    pushAll(this.#free, this.#resting)
    this.#resting = []
  }
}
