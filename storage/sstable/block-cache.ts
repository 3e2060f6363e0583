// Blocks of SSTables in memory, up to a number of bytes. They lie one behind the other in slabs; when the slabs are full
// the oldest is emptied: of its blocks those that were used since they came (at most half a slab of them) move to the
// new slab, the others are let go. A file keeps a map of those of its blocks that are here: the others cost no memory.
//
// Reading a block into the cache allocates nothing but two small objects: the reader asks `reserve` for room, writes the
// bytes there, and says `put`. With an array buffer for every block the collector had as much to do as the
// decompressor.
//
// Whose bytes: a slab that was emptied is filled again only in a later turn of the event loop. So whoever got a block
// may look at its bytes until the turn ends, whatever else is read meanwhile, and never longer. Without a
// clock (jobs, whose work goes on over many turns) slabs are never filled again, and the collector takes them.
import type { Clock } from "../../runtime/clock.ts"
import { Buffer } from "../../runtime/pure.ts"

/** Bytes in a slab, and what they mean. */
export interface CachedBlock {
  readonly bytes: Buffer
  /** Where the block begins in `bytes`, and its size. */
  readonly start: number
  readonly size: number
  /** The same block elsewhere. */
  movedTo(bytes: Buffer, start: number): CachedBlock
}

/** The cached blocks of one file, by index. */
export class CachedFile<Block extends CachedBlock = CachedBlock> {
  readonly entries = new Map<number, Entry<Block>>()
}

interface Entry<Block extends CachedBlock = CachedBlock> {
  readonly file: CachedFile<Block>
  readonly index: number
  /** Null: it has left `file`, and its room in the slab is dead. */
  block: Block | null
  isUsed: boolean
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
  filled = 0
  readonly entries: Entry[] = []

  constructor(bytes: Buffer) {
    this.bytes = bytes
  }
}

export class BlockCache {
  /** See ReadAhead. */
  readonly spareWindows: Buffer[] = []
  readonly #capacityBytes: number
  readonly #slabBytes: number
  readonly #mostFree: number
  readonly #clock: Clock | null
  /** Oldest first; the last one is being filled. */
  #slabs: Slab[] = []
  #bytes = 0
  /** Emptied in this turn. */
  #resting: Buffer[] = []
  readonly #free: Buffer[] = []
  #hits = 0
  #misses = 0
  #slab = new Slab(Buffer.alloc(0))

  constructor(capacityBytes: number, clock: Clock | null = null) {
    this.#capacityBytes = capacityBytes
    this.#slabBytes = Math.min(Math.max(Math.floor(capacityBytes / SLABS), SMALLEST_SLAB_BYTES), LARGEST_SLAB_BYTES)
    this.#mostFree = Math.max(Math.floor(FREE_BYTES / this.#slabBytes), FREE_SLABS)
    this.#clock = clock
  }

  /** Of all slabs, full or not. */
  get bytes(): number {
    return this.#bytes
  }
  get figures(): CacheFigures {
    let entries = 0
    for (const slab of this.#slabs) for (const { block } of slab.entries) if (block !== null) entries++
    return { capacityBytes: this.#capacityBytes, bytes: this.#bytes, entries, hits: this.#hits, requests: this.#hits + this.#misses }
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
    return new BlockCache(Math.max(Math.floor(this.#capacityBytes / share), SMALLEST_INDEX_CACHE_BYTES), this.#clock)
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
    const entry = file.entries.get(index)
    if (entry === undefined) {
      this.#misses++
      return null
    }
    entry.isUsed = true
    this.#hits++
    return entry.block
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
    const slab = this.#slab
    slab.filled += block.size
    // Two reads that waited for the same block both bring it.
    const older = file.entries.get(index)
    if (older !== undefined) older.block = null
    const entry = { file, index, block, isUsed: false }
    slab.entries.push(entry)
    file.entries.set(index, entry)
  }

  /** Lets go of all blocks of a file that is gone. Slabs in which nothing is left are free at once, the room in others when their turn comes. */
  forget<Block extends CachedBlock>(file: CachedFile<Block>): void {
    if (file.entries.size === 0) return
    for (const entry of file.entries.values()) entry.block = null
    file.entries.clear()
    this.#slabs = this.#slabs.filter((slab) => {
      const isInUse = slab.entries.some(({ block }) => block !== null)
      if (!isInUse) this.#empty(slab)
      return isInUse
    })
    if (this.#slabs.at(-1) !== this.#slab) this.#slab = new Slab(Buffer.alloc(0))
  }

  #nextSlab(size: number): void {
    // The first slabs are small, each as large as all before: most jobs, and small nodes, need a few blocks only.
    const bytes = Math.max(size, Math.min(this.#slabBytes, Math.max(this.#bytes, SMALLEST_SLAB_BYTES)))
    const emptied: Slab[] = []
    while (this.#slabs.length > 0 && this.#bytes + bytes > this.#capacityBytes) {
      const oldest = this.#slabs.shift() as Slab
      this.#empty(oldest)
      emptied.push(oldest)
    }
    const next = new Slab(bytes === this.#slabBytes ? (this.#free.pop() ?? Buffer.allocUnsafeSlow(bytes)) : Buffer.allocUnsafeSlow(bytes))
    this.#slabs.push(next)
    this.#bytes += bytes
    this.#slab = next
    const room = Math.min(this.#slabBytes >>> 1, bytes - size)
    for (const slab of emptied) moveUsed(slab, next, room)
  }

  #empty(slab: Slab): void {
    this.#bytes -= slab.bytes.length
    if (this.#clock === null || slab.bytes.length !== this.#slabBytes || this.#resting.length + this.#free.length >= this.#mostFree) return
    if (this.#resting.length === 0) this.#clock.atTurnEnd(() => this.#rested())
    this.#resting.push(slab.bytes)
  }

  #rested(): void {
    this.#free.push(...this.#resting)
    this.#resting = []
  }
}

/** Copies blocks that were used to the new slab, until `room` of it is taken; the others are gone. */
function moveUsed(from: Slab, to: Slab, room: number): void {
  for (const entry of from.entries) {
    const { block } = entry
    if (block === null) continue
    if (!entry.isUsed || to.filled + block.size > room) {
      entry.file.entries.delete(entry.index)
      continue
    }
    block.bytes.copy(to.bytes, to.filled, block.start, block.start + block.size)
    entry.block = block.movedTo(to.bytes, to.filled)
    entry.isUsed = false
    to.entries.push(entry)
    to.filled += block.size
  }
}
