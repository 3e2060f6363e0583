// The memtable of one table: the writes since the last flush, stored in the row format in slabs (slab.ts). Partitions
// are indexed by token (partition-index.ts), and their rows by clustering (row-vector.ts). There is no JavaScript
// object per partition, row or cell; memtable-layout.ts describes the records.
//
// A row is a linked list of fragments, newest first. Each write prepends one, and MAX_FRAGMENTS fragments are merged
// into one. A much larger, older fragment is left out of the merge until the newer ones reach half its size. A growing
// collection thus has a logarithmic number of fragments, and N appends copy O(N log N) bytes rather than O(N^2).
//
// A write that overwrites all columns of the only recent fragment replaces it, in place if it fits. This takes no
// memory and, through better locality, a third less time than allocating for each overwrite. All other obsolete bytes
// stay in the slabs until the flush, and count towards the memtable's size.
//
// Drawback: every read of a partition must process its range tombstones.
//
// INVARIANT: rows in the slabs are in the canonical encoding (data/rows/row-format.ts), and none is empty or holds data that
// its own deletions shadow.
// INVARIANT: nothing in the slabs changes after `freeze`. Before that, rows may be overwritten in place, so readers
// must copy any bytes that they keep across an `await` or callback.
//
// The memtable knows nothing about the commit log, or about merging with other memtables and SSTables
// (partition-merge.ts).
import { type Buffer, assert } from "../../runtime/pure.ts"
import { ByteReader, ByteWriter } from "../../data/support/bytes.ts"
import { compareDeletions, disjointRangeTombstones } from "../../data/rows/range-tombstones.ts"
import type { Deletion, RangeTombstone } from "../../data/rows/row.ts"
import {
  FLAG,
  clusteringEnd,
  clusteringStart,
  decodeRangeTombstone,
  encodeRangeTombstone,
  itemFlags,
  itemSize,
} from "../../data/rows/row-format.ts"
import type { TableSchema } from "../../data/schema/schema.ts"
import { LowestTimestamp } from "./lowest-timestamp.ts"
import type { MemorySpace } from "./memory-space.ts"
import { EXTRAS, MAX_FRAGMENTS, PARTITION, ROW, SMALL_FRAGMENT_BYTES } from "./memtable-layout.ts"
import { PartitionIndex } from "./partition-index.ts"
import { Fragments, mayShadowItself, mergeToBytes, replaces } from "../merge/row-merge.ts"
import { abbreviationOf } from "./abbreviated-keys.ts"
import { RowVector } from "./row-vector.ts"
import { SlabArena, byteOf, intOf, slabOf } from "./slab.ts"
import type { LogPosition } from "../../data/store/local-store.ts"

/** The number of range tombstones in one partition at which they are first rewritten as disjoint ranges. */
const TOMBSTONES_BEFORE_REWRITE = 64

export class Memtable {
  table: TableSchema
  readonly arena: SlabArena
  readonly index: PartitionIndex
  readonly rows: RowVector
  /** The numbers of distinct partitions and rows. */
  partitionCount = 0
  rowCount = 0
  /** The commit log segment of the first write, or Infinity while the memtable is empty. */
  firstSegment = Number.POSITIVE_INFINITY
  /** The number of logged updates that it has received, and the position of the last. */
  updates = 0
  lastPosition: LogPosition | null = null
  frozen = false
  readonly lowest = new LowestTimestamp()
  readonly #fragments = new Fragments()
  /** These buffers start small and grow on demand, because most tables never merge fragments. */
  readonly #scratch = new ByteWriter(64)
  readonly #canonical = new ByteWriter(64)

  /**
   * `space` supplies the memory and accounts for it. If it is null, memory is allocated directly and is not counted.
   */
  constructor(table: TableSchema, space: MemorySpace | null) {
    this.table = table
    this.arena = new SlabArena(space)
    this.index = new PartitionIndex(space)
    this.rows = new RowVector(this.arena, table.compareClustering, abbreviationOf(table.clustering))
  }

  /**
   * Switches to a new schema and its comparator. The comparator can change: ALTER TYPE can add a field to a type that the
   * table clusters by, and later rows may differ only in that field.
   */
  setTable(table: TableSchema): void {
    this.table = table
    this.rows.setTable(table)
  }

  get totalBytes(): number {
    return this.arena.totalBytes + this.index.totalBytes
  }
  get isEmpty(): boolean {
    return this.partitionCount === 0
  }
  freeze(): void {
    this.frozen = true
  }
  /** Returns the memory to the pool. REQUIRES: no thread, including workers, still reads or writes this memtable. */
  release(): void {
    this.arena.release()
    this.index.release()
  }

  /** Returns the address of the partition with this token and the key `key[from, to)`, or 0 if there is none. */
  find(tokenHigh: number, tokenLow: number, key: Buffer, from: number, to: number): number {
    let partition = this.index.find(tokenHigh, tokenLow)
    while (partition !== 0 && this.compareKey(partition, key, from, to) !== 0) {
      partition = (this.arena.ints[slabOf(partition)] as Int32Array)[intOf(partition) + PARTITION.next] as number
    }
    return partition
  }

  /** Returns the partition's address, creating the partition if necessary. The key is copied. */
  findOrCreate(tokenHigh: number, tokenLow: number, key: Buffer, from: number, to: number): number {
    assert(!this.frozen, "a frozen memtable is not written to")
    const first = this.index.find(tokenHigh, tokenLow)
    let previous = 0
    let next = first
    // Partitions with the same token are linked in key order.
    while (next !== 0) {
      const order = this.compareKey(next, key, from, to)
      if (order === 0) return next
      if (order > 0) break
      previous = next
      next = (this.arena.ints[slabOf(next)] as Int32Array)[intOf(next) + PARTITION.next] as number
    }
    const partition = this.#newPartition(key, from, to, next)
    if (previous === 0) this.index.set(tokenHigh, tokenLow, partition)
    else (this.arena.ints[slabOf(previous)] as Int32Array)[intOf(previous) + PARTITION.next] = partition
    return partition
  }

  /** Compares the partition's key with `key[from, to)` as unsigned bytes. */
  compareKey(partition: number, key: Buffer, from: number, to: number): number {
    const slab = slabOf(partition)
    const size = ((this.arena.ints[slab] as Int32Array)[intOf(partition) + PARTITION.key] as number) & PARTITION.keyMask
    const bytes = this.arena.buffers[slab] as Buffer
    const at = byteOf(partition) + PARTITION.keyByte
    const wanted = to - from
    const common = size < wanted ? size : wanted
    // Keys are short, and a call to the native compare costs more than looping over forty bytes.
    for (let index = 0; index < common; index++) {
      const order = (bytes[at + index] as number) - (key[from + index] as number)
      if (order !== 0) return order
    }
    return size - wanted
  }

  /** Adds the encoded row or static row at offset `at` of `source`. */
  putRow(partition: number, source: Buffer, at: number): void {
    this.lowest.row(source, at)
    if (!mayShadowItself(source, at)) {
      this.#put(partition, source, at)
      return
    }
    const canonical = this.#canonical
    canonical.reset()
    this.#fragments.clear()
    this.#fragments.add(source, at)
    if (mergeToBytes(this.table, this.#fragments, null, canonical)) this.#put(partition, canonical.buffer, 0)
  }

  /** Adds the encoded range tombstone at offset `at` of `source`. */
  putRangeTombstone(partition: number, source: Buffer, at: number): void {
    this.lowest.rangeTombstone(source, at)
    const extras = this.#extras(partition)
    const ints = this.arena.ints[slabOf(extras)] as Int32Array
    const extrasAt = intOf(extras)
    const count = ints[extrasAt + EXTRAS.tombstoneCount] as number
    ints[extrasAt + EXTRAS.tombstones] = this.#newItem(source, at, ints[extrasAt + EXTRAS.tombstones] as number)
    ints[extrasAt + EXTRAS.tombstoneCount] = count + 1
    // The list must double between rewrites, which keeps the amortized cost per tombstone low.
    const threshold = Math.max(TOMBSTONES_BEFORE_REWRITE, 2 * (ints[extrasAt + EXTRAS.rewrittenCount] as number))
    if (count + 1 >= threshold) this.#rewriteTombstones(partition, ints, extrasAt)
  }

  putPartitionDeletion(partition: number, deletion: Deletion): void {
    this.lowest.add(deletion.timestampHigh, deletion.timestampLow)
    const existing = partitionDeletion(this.arena, partition)
    if (existing !== null && compareDeletions(existing, deletion) >= 0) return
    const extras = this.#extras(partition)
    const ints = this.arena.ints[slabOf(extras)] as Int32Array
    const at = intOf(extras)
    ints[at + EXTRAS.deleted] = 1
    ints[at + EXTRAS.timestampHigh] = deletion.timestampHigh
    ints[at + EXTRAS.timestampLow] = deletion.timestampLow | 0
    ints[at + EXTRAS.localDeletionTime] = deletion.localDeletionTime | 0
  }

  #newPartition(key: Buffer, from: number, to: number, next: number): number {
    const size = to - from
    const partition = this.arena.allocate(PARTITION.keyByte + size)
    const slab = slabOf(partition)
    const ints = this.arena.ints[slab] as Int32Array
    const at = intOf(partition)
    ints[at + PARTITION.next] = next
    ints[at + PARTITION.key] = size
    ints[at + PARTITION.rows] = 0
    ints[at + PARTITION.count] = 0
    ints[at + PARTITION.extras] = 0
    const bytes = this.arena.buffers[slab] as Buffer
    const keyAt = byteOf(partition) + PARTITION.keyByte
    // Up to about 32 bytes, a loop is cheaper than a native copy.
    if (size <= 32) for (let index = 0; index < size; index++) bytes[keyAt + index] = key[from + index] as number
    else key.copy(bytes, keyAt, from, to)
    this.partitionCount++
    return partition
  }

  #put(partition: number, source: Buffer, at: number): void {
    if ((itemFlags(source, at) & FLAG.static) !== 0) {
      const extras = this.#extras(partition)
      const older = (this.arena.ints[slabOf(extras)] as Int32Array)[intOf(extras) + EXTRAS.static] as number
      const head = older === 0 ? this.#newRow(source, at, 0, 1) : this.#addFragment(older, source, at)
      ;(this.arena.ints[slabOf(extras)] as Int32Array)[intOf(extras) + EXTRAS.static] = head
      return
    }
    const position = this.rows.search(partition, source, clusteringStart(at), clusteringEnd(source, at))
    if (this.rows.found) {
      this.rows.replace(partition, position, this.#addFragment(this.rows.row(partition, position), source, at))
    } else {
      this.rows.insert(partition, position, this.#newRow(source, at, 0, 1))
      this.rowCount++
    }
  }

  /**
   * Adds a write to the fragment list that starts at `older`, by replacing, prepending or merging. Returns the new
   * head.
   */
  #addFragment(older: number, source: Buffer, at: number): number {
    const slab = slabOf(older)
    const ints = this.arena.ints[slab] as Int32Array
    const count = ints[intOf(older) + ROW.fragments] as number
    if (count === 1) {
      const bytes = this.arena.buffers[slab] as Buffer
      const olderAt = byteOf(older) + ROW.byte
      if (replaces(this.table, source, at, bytes, olderAt)) {
        const size = itemSize(source, at)
        const nextOlder = ints[intOf(older) + ROW.next] as number
        if (size > roomOf(itemSize(bytes, olderAt))) return this.#newRow(source, at, nextOlder, 1)
        source.copy(bytes, olderAt, at, at + size)
        return older
      }
    }
    if (count + 1 < MAX_FRAGMENTS) return this.#newRow(source, at, older, count + 1)
    return this.#mergeNewest(older, source, at)
  }

  /** Merges the fragment with all written since the last merge, and with older ones unless they are much larger. */
  #mergeNewest(older: number, source: Buffer, at: number): number {
    const fragments = this.#fragments
    fragments.clear()
    fragments.add(source, at)
    let mergedBytes = itemSize(source, at)
    let rest = older
    while (rest !== 0) {
      const bytes = this.arena.buffers[slabOf(rest)] as Buffer
      const restAt = byteOf(rest) + ROW.byte
      const size = itemSize(bytes, restAt)
      const isSinceLastMerge = fragments.count < MAX_FRAGMENTS - 1
      if (!isSinceLastMerge && size > SMALL_FRAGMENT_BYTES && size > 2 * mergedBytes) break
      fragments.add(bytes, restAt)
      mergedBytes += size
      rest = (this.arena.ints[slabOf(rest)] as Int32Array)[intOf(rest) + ROW.next] as number
    }
    this.#scratch.reset()
    if (!mergeToBytes(this.table, fragments, null, this.#scratch)) return older
    return this.#newRow(this.#scratch.buffer, 0, rest, 1)
  }

  #newRow(source: Buffer, at: number, older: number, fragments: number): number {
    const row = this.#newItem(source, at, older)
    ;(this.arena.ints[slabOf(row)] as Int32Array)[intOf(row) + ROW.fragments] = fragments
    return row
  }

  #newItem(source: Buffer, at: number, next: number): number {
    const size = itemSize(source, at)
    const address = this.arena.allocate(ROW.byte + size)
    const slab = slabOf(address)
    ;(this.arena.ints[slab] as Int32Array)[intOf(address) + ROW.next] = next
    source.copy(this.arena.buffers[slab] as Buffer, byteOf(address) + ROW.byte, at, at + size)
    return address
  }

  #extras(partition: number): number {
    const ints = this.arena.ints[slabOf(partition)] as Int32Array
    const at = intOf(partition) + PARTITION.extras
    if (ints[at] === 0) ints[at] = this.#newExtras()
    return ints[at] as number
  }

  #newExtras(): number {
    const extras = this.arena.allocate(EXTRAS.bytes)
    const at = intOf(extras)
    ;(this.arena.ints[slabOf(extras)] as Int32Array).fill(0, at, at + EXTRAS.bytes / 4)
    return extras
  }

  #rewriteTombstones(partition: number, ints: Int32Array, extrasAt: number): void {
    const all: RangeTombstone[] = []
    addRangeTombstones(this.arena, partition, all)
    const disjoint = disjointRangeTombstones(all, null, this.table.compareClustering)
    const out = this.#scratch
    let head = 0
    for (const tombstone of disjoint.reverse()) {
      out.reset()
      encodeRangeTombstone(tombstone, out)
      head = this.#newItem(out.buffer, 0, head)
    }
    ints[extrasAt + EXTRAS.tombstones] = head
    ints[extrasAt + EXTRAS.tombstoneCount] = disjoint.length
    ints[extrasAt + EXTRAS.rewrittenCount] = disjoint.length
    ints[extrasAt + EXTRAS.rewrites] = (ints[extrasAt + EXTRAS.rewrites] as number) + 1
  }
}

/** The size to which a row of `size` bytes can grow in place, because records are padded to multiples of 8. */
function roomOf(size: number): number {
  return (size + 7) & ~7
}

/** Returns the address of the partition's extras record, or 0 if it has none. */
function extrasOf(arena: SlabArena, partition: number): number {
  return (arena.ints[slabOf(partition)] as Int32Array)[intOf(partition) + PARTITION.extras] as number
}

/** Whether the partition has more than rows: a deletion, range tombstones or a static row. */
export function hasExtras(arena: SlabArena, partition: number): boolean {
  return extrasOf(arena, partition) !== 0
}

export function partitionDeletion(arena: SlabArena, partition: number): Deletion | null {
  const extras = extrasOf(arena, partition)
  if (extras === 0) return null
  const ints = arena.ints[slabOf(extras)] as Int32Array
  const at = intOf(extras)
  if (ints[at + EXTRAS.deleted] === 0) return null
  return {
    timestampHigh: ints[at + EXTRAS.timestampHigh] as number,
    timestampLow: (ints[at + EXTRAS.timestampLow] as number) >>> 0,
    localDeletionTime: (ints[at + EXTRAS.localDeletionTime] as number) >>> 0,
  }
}

export function hasRangeTombstones(arena: SlabArena, partition: number): boolean {
  const extras = extrasOf(arena, partition)
  return extras !== 0 && (arena.ints[slabOf(extras)] as Int32Array)[intOf(extras) + EXTRAS.tombstones] !== 0
}

/** The number of range tombstones in the partition. */
export function tombstoneCount(arena: SlabArena, partition: number): number {
  const extras = extrasOf(arena, partition)
  return extras === 0
    ? 0
    : ((arena.ints[slabOf(extras)] as Int32Array)[intOf(extras) + EXTRAS.tombstoneCount] as number)
}

/** How often the partition's range tombstones were rewritten as disjoint ones. */
export function tombstoneRewrites(arena: SlabArena, partition: number): number {
  const extras = extrasOf(arena, partition)
  return extras === 0 ? 0 : ((arena.ints[slabOf(extras)] as Int32Array)[intOf(extras) + EXTRAS.rewrites] as number)
}

/**
 * Appends the partition's range tombstones to `into`, unsorted. `maxCount` limits this to the most recently added ones.
 */
export function addRangeTombstones(
  arena: SlabArena,
  partition: number,
  into: RangeTombstone[],
  maxCount = Number.POSITIVE_INFINITY,
): void {
  const extras = extrasOf(arena, partition)
  if (extras === 0) return
  let item = (arena.ints[slabOf(extras)] as Int32Array)[intOf(extras) + EXTRAS.tombstones] as number
  for (let left = maxCount; item !== 0 && left > 0; left--) {
    into.push(decodeRangeTombstone(new ByteReader(arena.buffers[slabOf(item)] as Buffer, byteOf(item) + ROW.byte)))
    item = (arena.ints[slabOf(item)] as Int32Array)[intOf(item) + ROW.next] as number
  }
}

/** Returns the address of the newest fragment of the static row, or 0 if there is none. */
export function staticRow(arena: SlabArena, partition: number): number {
  const extras = extrasOf(arena, partition)
  return extras === 0 ? 0 : ((arena.ints[slabOf(extras)] as Int32Array)[intOf(extras) + EXTRAS.static] as number)
}

/** Appends the list of fragments that starts at address `row` to `into`, newest first. */
export function addFragments(arena: SlabArena, row: number, into: Fragments): void {
  for (let fragment = row; fragment !== 0;) {
    const slab = slabOf(fragment)
    into.add(arena.buffers[slab] as Buffer, byteOf(fragment) + ROW.byte)
    fragment = (arena.ints[slab] as Int32Array)[intOf(fragment) + ROW.next] as number
  }
}

/** Returns the partition's key, without copying it. */
export function partitionKey(arena: SlabArena, partition: number): Buffer {
  const slab = slabOf(partition)
  const size = ((arena.ints[slab] as Int32Array)[intOf(partition) + PARTITION.key] as number) & PARTITION.keyMask
  const at = byteOf(partition) + PARTITION.keyByte
  return (arena.buffers[slab] as Buffer).subarray(at, at + size)
}

/** Returns the address of the next partition with the same token, or 0 if there is none. */
export function nextWithToken(arena: SlabArena, partition: number): number {
  return (arena.ints[slabOf(partition)] as Int32Array)[intOf(partition) + PARTITION.next] as number
}
