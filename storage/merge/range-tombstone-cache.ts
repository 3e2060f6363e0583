// The disjoint range tombstones of partitions that have very many. Reading, decoding and sorting a hundred thousand of them
// takes a tenth of a second; a page or a single row of such a partition must not cost that each time.
//
// 1. What a list was made of is told by the stamps of its sources (partition-source.ts) and the partition's deletion. The same
//    stamps: the list as it is. Some more since, in one of the sources or in a new one: these are added, where they belong.
// 2. Anything else, as after a flush, makes it anew.
// 3. The lists have bytes of their own, since blocks and slabs go their ways. A few partitions of a table are kept. All tables
//    share one budget, from which the list used longest ago goes first.
//
// Partitions with few range tombstones are not kept: making their list costs less than looking for it.
import { addAllDisjoint, compareDeletions, disjointRangeTombstones, ownTombstone } from "../../data/range-tombstones.ts"
import type { Deletion, RangeTombstone } from "../../data/row.ts"
import type { TableSchema } from "../../data/schema.ts"
import type { PartitionSource, TombstoneStamp } from "./partition-source.ts"

const FEW = 256
const MOST_LISTS = 4
/** The objects of one, without the bytes of its bounds. */
const TOMBSTONE_BYTES = 300

interface CachedList {
  stamps: readonly TombstoneStamp[]
  readonly deletion: Deletion | null
  readonly tombstones: RangeTombstone[]
  /** As counted in the space. */
  bytes: number
  /** The lists of its table, itself among them. */
  readonly home: Set<CachedList>
}

/** The budget of all range tombstone caches of a store. */
export class TombstoneSpace {
  bytes = 0
  readonly limitBytes: number
  /** The one used last is the last, here and in each home. */
  readonly #lists = new Set<CachedList>()

  constructor(limitBytes: number) {
    this.limitBytes = limitBytes
  }

  /** The list was just used, and has so many bytes now. */
  keep(list: CachedList, bytes: number): void {
    this.drop(list)
    list.bytes = bytes
    this.bytes += bytes
    this.#lists.add(list)
    list.home.add(list)
    for (const oldest of list.home) if (list.home.size > MOST_LISTS) this.drop(oldest)
    for (const oldest of this.#lists) {
      if (this.bytes <= this.limitBytes) break
      this.drop(oldest)
    }
  }

  drop(list: CachedList): void {
    if (this.#lists.delete(list)) this.bytes -= list.bytes
    list.home.delete(list)
  }
}

/** As `disjointRangeTombstones`, of all sources. */
export function disjointTombstonesOf(
  sources: readonly PartitionSource[],
  deletion: Deletion | null,
  table: TableSchema,
): RangeTombstone[] {
  return disjointRangeTombstones(tombstonesOf(sources), deletion, table.compareClustering)
}

function tombstonesOf(sources: readonly PartitionSource[]): RangeTombstone[] {
  const all: RangeTombstone[] = []
  for (const source of sources) source.addRangeTombstones(all)
  return all
}

export class RangeTombstoneCache {
  readonly #space: TombstoneSpace
  readonly #lists = new Set<CachedList>()

  constructor(space: TombstoneSpace) {
    this.#space = space
  }

  /** The disjoint range tombstones of the sources, valid until the next call. REQUIRES: each has some. */
  of(sources: readonly PartitionSource[], deletion: Deletion | null, table: TableSchema): readonly RangeTombstone[] {
    if (this.#lists.size > 0) {
      const stamps = sources.map((source) => source.tombstoneStamp)
      for (const list of this.#lists) {
        if (sameDeletion(list.deletion, deletion) && areOfOne(list.stamps, stamps))
          return this.#bring(list, sources, stamps, table)
      }
    }
    const all = tombstonesOf(sources)
    const tombstones = disjointRangeTombstones(all, deletion, table.compareClustering)
    // Many may come to a few, when one deletion covers the others; reading them all is the cost.
    if (all.length < FEW && tombstones.length < FEW) return tombstones
    const bytes = bytesOf(tombstones)
    if (bytes > this.#space.limitBytes) return tombstones
    const stamps = sources.map((source) => source.tombstoneStamp)
    const list = { stamps, deletion, tombstones: tombstones.map(ownTombstone), bytes, home: this.#lists }
    this.#space.keep(list, bytes)
    return list.tombstones
  }

  clear(): void {
    for (const list of this.#lists) this.#space.drop(list)
  }

  /** Adds what is new to the list. */
  #bring(
    list: CachedList,
    sources: readonly PartitionSource[],
    stamps: readonly TombstoneStamp[],
    table: TableSchema,
  ): readonly RangeTombstone[] {
    let { bytes } = list
    stamps.forEach((stamp, at) => {
      const source = sources[at] as PartitionSource
      const known = list.stamps.find((older) => isSame(older, stamp))
      const newest: RangeTombstone[] = []
      if (known === undefined) source.addRangeTombstones(newest)
      else if (known.count < stamp.count) source.addNewestRangeTombstones(newest, stamp.count - known.count)
      addAllDisjoint(list.tombstones, newest.map(ownTombstone), list.deletion, table.compareClustering)
      // Each may have cut an older one in two.
      bytes += 2 * bytesOf(newest)
    })
    list.stamps = stamps
    this.#space.keep(list, bytes)
    return list.tombstones
  }
}

function bytesOf(tombstones: readonly RangeTombstone[]): number {
  return tombstones.reduce((sum, { start, end }) => sum + TOMBSTONE_BYTES + start.length + end.length, 0)
}

function sameDeletion(a: Deletion | null, b: Deletion | null): boolean {
  return a === null || b === null ? a === b : compareDeletions(a, b) === 0
}

/** The newer stamps are of the same sources and perhaps one more, with as many range tombstones or some more. */
function areOfOne(older: readonly TombstoneStamp[], newer: readonly TombstoneStamp[]): boolean {
  return (
    newer.length <= older.length + 1 &&
    older.every((stamp) => newer.some((other) => isSame(stamp, other) && stamp.count <= other.count))
  )
}

function isSame(a: TombstoneStamp, b: TombstoneStamp): boolean {
  return a.owner === b.owner && a.place === b.place && a.era === b.era
}
