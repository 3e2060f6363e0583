// The arena allocator of a memtable. Records are allocated from slabs and are freed all at once, after the flush. The
// slabs are shared memory, so that the flush reads them from a worker thread without copying.
//
// A record's address is a positive 31-bit integer: the slab index in the upper bits, and the offset in units of 8 bytes
// in the lower bits. Address 0 is never allocated, and means "none" in every link.
//
// The first slabs are small, so that a table with three rows costs 1 KiB. A record that is larger than a slab gets its
// own. Its size is rounded up to a size class, because the pool reuses a buffer only for a request of exactly the same
// size.
import { Buffer } from "../../runtime/pure.ts"
import type { MemorySpace } from "./memory-space.ts"

const UNIT_BYTES = 8
const UNIT_SHIFT = 3
const SLAB_SHIFT = 17
const UNIT_MASK = (1 << SLAB_SHIFT) - 1
export const SLAB_BYTES = UNIT_BYTES << SLAB_SHIFT
const FIRST_SLAB_BYTES = SLAB_BYTES / 1024
/** A cache line, in 32-bit integers. */
const LINE_INTS = 16

export class SlabArena {
  /** The slabs by index, viewed as bytes and as native 32-bit integers. */
  readonly buffers: Buffer[] = []
  readonly ints: Int32Array[] = []
  /** The total size of all slabs. */
  totalBytes = 0
  #next = 0
  #end = 0
  readonly #space: MemorySpace | null

  /**
   * `space` supplies the memory and accounts for it. If it is null, memory is allocated directly and is not counted.
   */
  constructor(space: MemorySpace | null) {
    this.#space = space
  }

  /** Creates a read-only arena over slabs that another thread fills or has filled. */
  static attach(slabs: readonly SharedArrayBuffer[]): SlabArena {
    const arena = new SlabArena(null)
    for (const slab of slabs) arena.#addSlab(slab)
    return arena
  }

  /** The size of all slabs, less the part that can still be allocated. */
  get usedBytes(): number {
    return this.totalBytes - (this.#end - this.#next) * UNIT_BYTES
  }

  get slabs(): SharedArrayBuffer[] {
    return this.ints.map((view) => view.buffer as SharedArrayBuffer)
  }

  /**
   * Allocates `bytes` bytes, aligned to 8, and returns their address. They are uninitialized, because zeroing slabs
   * would cost 0.1 us per row.
   */
  allocate(bytes: number): number {
    const units = (bytes + UNIT_BYTES - 1) >>> UNIT_SHIFT
    const address = this.#next
    if (address + units > this.#end) return this.#allocateInNewSlab(units)
    this.#next = address + units
    return address
  }

  #allocateInNewSlab(units: number): number {
    const index = this.buffers.length
    const regular = Math.min(SLAB_BYTES, FIRST_SLAB_BYTES << Math.min(2 * index, 10))
    // Skip the first unit of the first slab, so that address 0 is never used.
    const first = index === 0 ? 1 : 0
    const capacity = Math.max(regular >>> UNIT_SHIFT, roundUp(units + first))
    const bytes = capacity << UNIT_SHIFT
    this.#addSlab(this.#space === null ? new SharedArrayBuffer(bytes) : this.#space.take(bytes))
    const address = (index << SLAB_SHIFT) + first
    // The remainder of the previous slab is wasted, on average half a row.
    if (capacity <= UNIT_MASK + 1) {
      this.#next = address + units
      this.#end = (index << SLAB_SHIFT) + capacity
    } else {
      // Nothing is allocated after an oversized record, because the offset would not fit into an address.
      this.#next = this.#end = 0
    }
    return address
  }

  /**
   * Prefetches the first four cache lines of `count` records, whose addresses are at `addresses[from]`,
   * `addresses[from + step]` and so on. Records written at different times are far apart, and each cache miss costs 80
   * ns or more. In a loop this short the CPU overlaps the misses, whereas the reader would wait for them one by one.
   */
  prefetch(addresses: Int32Array, from: number, step: number, count: number): void {
    let seen = 0
    for (let at = from, left = count; left > 0; left--, at += step) {
      const address = addresses[at] as number
      const slab = this.ints[slabOf(address)] as Int32Array
      const first = intOf(address)
      seen |= slab[first] as number
      if (first + 3 * LINE_INTS < slab.length)
        seen |=
          (slab[first + LINE_INTS] as number) |
          (slab[first + 2 * LINE_INTS] as number) |
          (slab[first + 3 * LINE_INTS] as number)
    }
    this.touched = seen
  }
  /** A dummy result that keeps the compiler from optimizing away the loop in `prefetch`. */
  touched = 0

  /**
   * Returns the slabs to the pool and forgets them, so that a late reader fails instead of seeing reused memory.
   * REQUIRES: no thread, including workers, still uses them.
   */
  release(): void {
    for (const slab of this.slabs) this.#space?.give(slab)
    this.buffers.length = 0
    this.ints.length = 0
    this.#next = this.#end = 0
  }

  #addSlab(slab: SharedArrayBuffer): void {
    this.buffers.push(Buffer.from(slab))
    this.ints.push(new Int32Array(slab))
    this.totalBytes += slab.byteLength
    if (this.#space !== null) this.#space.bytes += slab.byteLength
  }
}

/** Rounds up to a size class: a number with three significant binary digits, which wastes at most a quarter. */
function roundUp(units: number): number {
  const step = 2 ** Math.max(29 - Math.clz32(units), 0)
  return Math.ceil(units / step) * step
}

/** Index of the address's slab in `buffers` and `ints`. */
export function slabOf(address: number): number {
  return address >>> SLAB_SHIFT
}
/** Where the record starts within its slab, in bytes. */
export function byteOf(address: number): number {
  return (address & UNIT_MASK) << UNIT_SHIFT
}
/** Where the record starts within its slab, in 32-bit integers. */
export function intOf(address: number): number {
  return (address & UNIT_MASK) << (UNIT_SHIFT - 2)
}
