// The memory pool of all memtables of a store. It counts the bytes in use, and recycles buffers for later memtables.
//
// The buffers are SharedArrayBuffers, whose size does not trigger garbage collection. Without the pool, a node under
// write load would keep the memory of memtables that were flushed long ago, so memtables return their buffers after the
// flush. Buffers come in few sizes (slab.ts, partition-index.ts) and are pooled by size, up to `limitBytes` in total.
// Beyond that the largest are dropped first, because they held huge rows and may never be needed again.
export class MemorySpace {
  /** The bytes used by active and frozen memtables together. */
  bytes = 0
  /** The bytes used by frozen memtables, which are being flushed. */
  frozenBytes = 0
  /** The bytes in the pool, available for reuse. */
  freeBytes = 0
  readonly limitBytes: number
  readonly #free = new Map<number, SharedArrayBuffer[]>()

  constructor(limitBytes: number) {
    this.limitBytes = limitBytes
  }

  /** Whether the active memtables exceed the limit, so that a flush is needed. */
  get isFull(): boolean {
    return this.bytes - this.frozenBytes > this.limitBytes
  }
  /** Whether flushing has fallen so far behind that writes must wait. */
  get isOverfull(): boolean {
    return this.bytes > 2 * this.limitBytes
  }

  /** Returns a buffer of this size, which may hold old data. The caller adds the size to `bytes`. */
  take(size: number): SharedArrayBuffer {
    const memory = this.#free.get(size)?.pop()
    if (memory === undefined) return new SharedArrayBuffer(size)
    this.freeBytes -= size
    return memory
  }

  /** Returns a buffer to the pool. REQUIRES: no thread, including workers, still reads or writes it. */
  give(memory: SharedArrayBuffer): void {
    const size = memory.byteLength
    while (this.freeBytes + size > this.limitBytes) if (!this.#dropOneAbove(size)) return
    const free = this.#free.get(size)
    if (free === undefined) this.#free.set(size, [memory])
    else free.push(memory)
    this.freeBytes += size
  }

  /** Drops the largest pooled buffer if it is larger than `size`. Returns false if there is none. */
  #dropOneAbove(size: number): boolean {
    let largest = size
    for (const [other, pieces] of this.#free) if (other > largest && pieces.length > 0) largest = other
    if (largest === size) return false
    this.#free.get(largest)?.pop()
    this.freeBytes -= largest
    return true
  }
}
