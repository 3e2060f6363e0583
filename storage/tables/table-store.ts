// One table of one node: the memtable that takes writes, those being flushed, and the SSTables; newest first.
import { type Buffer, assert } from "../../runtime/pure.ts"
import { minOf } from "../../data/arrays.ts"
import type { LogPosition } from "../../data/local-store.ts"
import type { ClusteringSlice } from "../../data/read-command.ts"
import type { TableId, TableSchema } from "../../data/schema.ts"
import type { EntryObserver } from "../../data/view-groups.ts"
import { LateWrites } from "./late-writes.ts"
import type { ManifestSSTable } from "../directory/manifest.ts"
import type { MemorySpace } from "../memtable/memory-space.ts"
import { MemtableCursor, MemtableSource } from "../memtable/memtable-source.ts"
import { Memtable } from "../memtable/memtable.ts"
import type { Part } from "../memtable/put-update.ts"
import type { PartitionMerge } from "../merge/partition-merge.ts"
import type { PartitionCursor } from "../merge/partition-source.ts"
import { RangeTombstoneCache, type TombstoneSpace } from "../merge/range-tombstone-cache.ts"
import { isRuledOut, sieve } from "../sstable/filter-sieve.ts"
import { SSTableCursor, SSTableSource } from "../sstable/sstable-source.ts"
import type { MissingBlock, SSTable } from "../sstable/sstable.ts"
import type { VectorCache } from "../vectors/vector-cache.ts"
import { RowWatches } from "./row-watches.ts"
import { isWholeRow } from "./whole-row.ts"
import { WithheldDeletions } from "./withheld-deletions.ts"
import type { WriteMarks } from "./write-marks.ts"

const LOG_START: LogPosition = { segment: 0, offset: 0 }

/** Tells an observer what changes in a view (read/observed-entries.ts). */
export interface Observation extends Pick<EntryObserver, "purged" | "lost"> {
  /** In the place of `putUpdate`, for the active memtable. */
  put(bytes: Buffer, mutation: number, update: number, part: Part): void
}

export class TableStore {
  /** What an operator has set on this node, in the place of parts of the table's `compaction`. */
  compactionOverrides: Readonly<Record<string, string>> = {}
  readonly id: TableId
  schema: TableSchema
  active: Memtable
  /** Frozen memtables on their way to the disk, newest first. */
  flushing: Memtable[] = []
  /** Newest first. */
  sstables: SSTable[] = []
  /** See compaction/backlog.ts. */
  sstablesBehind = 0
  /** Live files left aside because they cannot be read: they may come back, and so what they hold must not be purged elsewhere. */
  filesAside = 0
  /** Rows are on their way from other nodes, so many times: see ingests.ts. */
  openCopies = 0
  /** Records before this position are in SSTables, or truncated. */
  replayFrom: LogPosition = LOG_START
  /** Rises when data is thrown away: a flush or compaction that began before is discarded. */
  generation = 0
  /** The generation that the manifest knows: below `generation`, a crash would still bring back what was thrown away. */
  #durableGeneration = 0
  /** The first log segment of memtables that were thrown away since: a crash would replay it, and must find it whole. */
  #emptiedSegment = Number.POSITIVE_INFINITY
  /** What the manifest says of each of `sstables`, by number. */
  readonly places = new Map<number, ManifestSSTable>()
  /** Writes below what compaction has purged. */
  readonly late = new LateWrites()
  /** Of views. */
  readonly watches = new RowWatches()
  /** Of views whose groups have figures. Whoever changes what the table holds, other than by a write, calls `lost`. */
  observed: Observation | null = null
  /** Rises with each update that is applied. */
  changes = 0
  /** Null until a view of the table is refreshed. */
  marks: WriteMarks | null = null
  /** In no memtable and no SSTable, and yet deletions of this table. */
  readonly withheld = new WithheldDeletions()
  /** For searches by vector, of columns that were searched: every write adds its own. */
  vectors: readonly VectorCache[] = []
  readonly #space: MemorySpace
  readonly tombstones: RangeTombstoneCache
  /** Sources that no read has open. */
  readonly #memtableSources: MemtableSource[] = []
  readonly #sstableSources: SSTableSource[] = []

  constructor(schema: TableSchema, space: MemorySpace, tombstoneSpace: TombstoneSpace) {
    this.tombstones = new RangeTombstoneCache(tombstoneSpace)
    this.id = schema.id
    this.schema = schema
    this.#space = space
    this.active = new Memtable(schema, space)
  }

  setSchema(schema: TableSchema): void {
    // Cells of a dropped column vanish from the entries.
    if (schema.descriptor.droppedColumns.length !== this.schema.descriptor.droppedColumns.length) this.observed?.lost()
    this.schema = schema
    this.active.setTable(schema)
    this.withheld.memtable?.setTable(schema)
  }

  /** Freezes the active memtable, puts a new one in its place, and returns the old one, which is in `flushing` now. */
  switchMemtable(): Memtable {
    const old = this.active
    old.freeze()
    this.flushing.unshift(old)
    this.#space.frozenBytes += old.totalBytes
    this.#newMemtable()
    return old
  }

  /** Lets go of a memtable that was flushed. REQUIRES: the job that read it has ended. */
  forget(memtable: Memtable): void {
    // Twice, and its memory would be that of two others.
    assert(this.flushing.includes(memtable), "a memtable is forgotten once")
    this.#uncount(memtable)
    memtable.release()
  }

  #uncount(memtable: Memtable): void {
    this.flushing = this.flushing.filter((other) => other !== memtable)
    this.tombstones.clear()
    this.#space.frozenBytes -= memtable.totalBytes
    this.#space.bytes -= memtable.totalBytes
  }

  get isEmptyingDurable(): boolean {
    return this.#durableGeneration === this.generation
  }
  /** The manifest does not speak of anything older than the generation. */
  emptyingIsDurable(generation: number): void {
    this.#durableGeneration = Math.max(this.#durableGeneration, generation)
    if (this.isEmptyingDurable) this.#emptiedSegment = Number.POSITIVE_INFINITY
  }

  /** Throws all data away and returns the SSTables that were there, still open. */
  clear(): SSTable[] {
    const segments = [this.active, ...this.flushing].map(({ firstSegment }) => firstSegment)
    this.#emptiedSegment = minOf([
      this.#emptiedSegment,
      ...segments,
      ...this.withheld.all.map(({ position }) => position.segment),
    ])
    // A job may be reading one of these: the collector takes them.
    for (const memtable of this.flushing) this.#uncount(memtable)
    this.#space.bytes -= this.active.totalBytes
    this.active.release()
    this.#newMemtable()
    const sstables = this.sstables
    this.sstables = []
    this.late.clear()
    this.withheld.clear()
    this.watches.all()
    this.observed?.lost()
    this.changes++
    this.generation++
    return sstables
  }

  /** Whether a commit log segment holds records that are in no SSTable yet. */
  needsSegment(segment: number): boolean {
    if (this.active.firstSegment <= segment || this.#emptiedSegment <= segment || this.withheld.needsSegment(segment))
      return true
    return this.flushing.some(({ firstSegment }) => firstSegment <= segment)
  }

  /** Adds everything that has a part of the partition, newest first; SSTables that surely have nothing for the slices (null: all rows) are left out. */
  addSources(
    merge: PartitionMerge,
    tokenHigh: number,
    tokenLow: number,
    key: Buffer,
    slices: readonly ClusteringSlice[] | null = null,
  ): void {
    this.addWithheld(merge, tokenHigh, tokenLow, key)
    this.addStored(merge, tokenHigh, tokenLow, key, slices)
  }

  /** Of these, the deletions that are withheld; false when the partition has none. */
  addWithheld(merge: PartitionMerge, tokenHigh: number, tokenLow: number, key: Buffer): boolean {
    const { memtable } = this.withheld
    const partition = memtable === null ? 0 : memtable.find(tokenHigh, tokenLow, key, 0, key.length)
    if (memtable === null || partition === 0) return false
    merge.add(this.openMemtable(memtable, partition))
    return true
  }

  /** All but those: the partition as it was before them. */
  addStored(
    merge: PartitionMerge,
    tokenHigh: number,
    tokenLow: number,
    key: Buffer,
    slices: readonly ClusteringSlice[] | null = null,
  ): void {
    const { active, flushing, sstables } = this
    const partition = active.find(tokenHigh, tokenLow, key, 0, key.length)
    if (partition !== 0) merge.add(this.openMemtable(active, partition))
    for (let index = 0; index < flushing.length; index++) {
      const memtable = flushing[index] as Memtable
      const frozen = memtable.find(tokenHigh, tokenLow, key, 0, key.length)
      if (frozen !== 0) merge.add(this.openMemtable(memtable, frozen))
    }
    let sieved: number | null = null
    for (let index = 0; index < sstables.length; index++) {
      const sstable = sstables[index] as SSTable
      if (isRuledOut(sieved ?? 0, index) || !sstable.filter.spans(tokenHigh)) continue
      if (slices !== null && merge.only !== null && isWholeRow(merge.only, slices, this.schema, sstables, index)) return
      // Not earlier: a memtable may have all of the row.
      sieved ??= sieve(sstables, tokenHigh, tokenLow)
      if (slices !== null && !sstable.mayHaveRows(slices, this.schema)) continue
      const source = this.openSSTable(sstable, tokenHigh, tokenLow, key)
      if (source !== null) merge.add(source)
    }
  }

  /** A source for the partition at this address, from the pool. */
  openMemtable(memtable: Memtable, partition: number): MemtableSource {
    return (this.#memtableSources.pop() ?? new MemtableSource(this.#memtableSources)).reset(memtable, partition)
  }

  /** The same for an SSTable; null when it does not have the partition. */
  openSSTable(sstable: SSTable, tokenHigh: number, tokenLow: number, key: Buffer): SSTableSource | null {
    if (!sstable.filter.mayContain(tokenHigh, tokenLow)) return null
    const source = (this.#sstableSources.pop() ?? new SSTableSource(this.#sstableSources)).reset(sstable, this.schema)
    if (source.find(tokenHigh, tokenLow, key)) return source
    source.close()
    return null
  }

  /** Adds the blocks that a read of the partition begins with and that are not in memory. */
  addMissing(
    tokenHigh: number,
    tokenLow: number,
    key: Buffer,
    slices: readonly ClusteringSlice[],
    reversed: boolean,
    into: MissingBlock[],
  ): void {
    for (const sstable of this.sstables) sstable.missing(this.schema, tokenHigh, tokenLow, key, slices, reversed, into)
  }

  /** A cursor over each memtable and SSTable, newest first. */
  cursors(): PartitionCursor[] {
    const memtables = [this.active, ...this.flushing].filter((memtable) => !memtable.isEmpty)
    if (this.withheld.memtable !== null) memtables.unshift(this.withheld.memtable)
    return [
      ...memtables.map((memtable) => new MemtableCursor(memtable)),
      ...this.sstables.map((sstable) => new SSTableCursor(sstable, this.schema)),
    ]
  }

  #newMemtable(): void {
    this.active = new Memtable(this.schema, this.#space)
  }
}
