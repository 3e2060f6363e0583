// Merges the parts of one partition that lie in memtables and SSTables into canonical rows, one after the other. A row
// that lies in one place as one fragment, with nothing covering it, is handed on as it lies there, without a copy.
import { Buffer } from "../../runtime/pure.ts"
import { ROW_BYTES_SHIFT } from "../../runtime/turn-budget.ts"
import { ByteWriter } from "../../data/bytes.ts"
import { coveringDeletion, strongerDeletion } from "../../data/range-tombstones.ts"
import type { ClusteringSlice } from "../../data/read-command.ts"
import type { Deletion, RangeTombstone } from "../../data/row.ts"
import {
  FLAG,
  clusteringEnd,
  clusteringStart,
  encodeRow,
  itemFlags,
  itemSize,
  simpleTimestampAt,
} from "../../data/row-format.ts"
import type { CellFilter, TableSchema } from "../../data/schema.ts"
import type { PartitionSource } from "./partition-source.ts"
import { type RangeTombstoneCache, disjointTombstonesOf } from "./range-tombstone-cache.ts"
import { Fragments, compareTimestampAt, mergeToBytes, wholeFragment } from "./row-merge.ts"

const NO_BYTES = Buffer.alloc(0)
const NO_TOMBSTONES: readonly RangeTombstone[] = []
export const EVERY_ROW: readonly ClusteringSlice[] = [
  { start: NO_BYTES, startInclusive: true, end: NO_BYTES, endInclusive: true },
]

/** What a step found: no more rows, a row, or a row of which nothing is left. */
export const STEP = { end: 0, row: 1, nothing: 2 } as const
export type Step = (typeof STEP)[keyof typeof STEP]
/** What a row that is merged costs, in rows that are handed on as they lie. */
const MERGED_ROW = 2

export class PartitionMerge {
  /** The current row (or static row): an item of `bytes` at [at, end). Valid until the next call. */
  bytes: Buffer = NO_BYTES
  at = 0
  end = 0
  /** The strongest partition deletion. */
  deletion: Deletion | null = null
  /** Disjoint, in clustering order, stronger than `deletion`. */
  tombstones: readonly RangeTombstone[] = NO_TOMBSTONES
  #table: TableSchema | null = null
  /** Cells that are left out of rows. */
  #hidden: CellFilter | null = null
  #forValues = false
  /** All sources are [0, #allCount) and those that still have rows [0, #count), both newest first. The arrays never shrink: emptying one costs more than a read. */
  readonly #all: (PartitionSource | null)[] = []
  #allCount = 0
  readonly #sources: (PartitionSource | null)[] = []
  #count = 0
  /**
   * What has been looked at since `work` was set to 0: rows, those that had to be merged counted MERGED_ROW times. Each
   * KiB of any version of a row counts as one more.
   */
  work = 0
  /** The row that the last step looked at, whatever is left of it: an item of `placeBytes` at `placeAt`. */
  placeBytes: Buffer = NO_BYTES
  placeAt = 0
  #started = false
  #slices: readonly ClusteringSlice[] = EVERY_ROW
  #reversed = false
  readonly #fragments = new Fragments()
  readonly #scratch = new ByteWriter(64)

  /**
   * Starts on a partition; then add its sources, newest first, then `begin`. `hidden`: what readers do not see; null for whoever writes
   * rows to disk again, since a column may come back with some of it. `forValues`: rows are as CellMerge.merge says, where that can be.
   */
  open(
    table: TableSchema,
    hidden: CellFilter | null = table.dropped === null ? null : table.dropped.hidden,
    forValues = false,
  ): void {
    this.#table = table
    this.#hidden = hidden
    // What is hidden is told by timestamps, and so is what readers see of a view.
    this.#forValues = forValues && hidden === null && table.kind !== "view"
    this.#allCount = 0
    this.#count = 0
    this.deletion = null
    this.tombstones = NO_TOMBSTONES
  }
  add(source: PartitionSource): void {
    this.#all[this.#allCount++] = source
  }
  countSources(counts: (source: PartitionSource) => boolean): number {
    return this.#all.slice(0, this.#allCount).filter((source) => counts(source as PartitionSource)).length
  }
  /** The source, when there is just one. */
  get only(): PartitionSource | null {
    return this.#allCount === 1 ? (this.#all[0] as PartitionSource) : null
  }
  get isEmpty(): boolean {
    return this.#allCount === 0
  }

  /** Reads deletions and range tombstones; the latter by way of the cache, if there is one. */
  begin(slices: readonly ClusteringSlice[], reversed: boolean, cache: RangeTombstoneCache | null = null): void {
    const table = this.#table as TableSchema
    this.#slices = slices
    this.#reversed = reversed
    this.#started = false
    let hasRangeTombstones = false
    for (let index = 0; index < this.#allCount; index++) {
      const source = this.#all[index] as PartitionSource
      this.deletion = strongerDeletion(this.deletion, source.deletion)
      hasRangeTombstones ||= source.hasRangeTombstones
    }
    if (!hasRangeTombstones) return
    const sources = (this.#all.slice(0, this.#allCount) as PartitionSource[]).filter(
      (source) => source.hasRangeTombstones,
    )
    this.tombstones =
      cache === null ? disjointTombstonesOf(sources, this.deletion, table) : cache.of(sources, this.deletion, table)
  }

  /** Makes the static row the current one; false when there is none. Call before `next`. */
  static(): boolean {
    const fragments = this.#fragments
    fragments.clear()
    for (let index = 0; index < this.#allCount; index++) (this.#all[index] as PartitionSource).addStatic(fragments)
    return fragments.count > 0 && this.#emit(this.deletion)
  }

  /** Makes the next row the current one; false at the end. Rows of which nothing is left are passed over, however many. */
  next(): boolean {
    for (;;) {
      const step = this.step()
      if (step !== STEP.nothing) return step === STEP.row
    }
  }

  /** Looks at the next row, and makes it the current one if something is left of it. */
  step(): Step {
    if (!this.#started) this.#start()
    if (this.#count === 0) return STEP.end
    const found = this.#count === 1 ? this.#lone(0) : this.#mergeNext()
    return found ? STEP.row : STEP.nothing
  }

  /** The deletion of partition or range that covers a clustering. */
  covering(bytes: Uint8Array, from: number, to: number): Deletion | null {
    if (this.tombstones.length === 0) return this.deletion
    const table = this.#table as TableSchema
    return strongerDeletion(this.deletion, coveringDeletion(this.tombstones, bytes, from, to, table.compareClustering))
  }

  close(): void {
    for (let index = 0; index < this.#allCount; index++) {
      ;(this.#all[index] as PartitionSource).close()
      // A merge that waits for its next use must not keep a flushed memtable alive.
      this.#all[index] = null
      this.#sources[index] = null
    }
    this.#allCount = 0
    this.#count = 0
  }

  #start(): void {
    this.#started = true
    for (let index = 0; index < this.#allCount; index++) {
      const source = this.#all[index] as PartitionSource
      source.openRows(this.#slices, this.#reversed)
      if (source.nextRow()) this.#sources[this.#count++] = source
    }
  }

  /** The next row is in this source alone. */
  #lone(index: number): boolean {
    const source = this.#sources[index] as PartitionSource
    const bytes = source.bytes
    const at = source.at
    const isAlone =
      source.isSingle && this.deletion === null && this.tombstones.length === 0 && this.#isAsAsked(bytes, at)
    this.placeBytes = bytes
    this.placeAt = at
    this.work += isAlone ? 1 : MERGED_ROW
    if (isAlone) {
      const size = itemSize(bytes, at)
      this.work += size >>> ROW_BYTES_SHIFT
      this.bytes = bytes
      this.at = at
      this.end = at + size
      this.#advance(index)
      return this.#hidden === null || this.#hide(this.#hidden)
    }
    this.#fragments.clear()
    source.addRow(this.#fragments)
    const found = this.#emit(this.covering(bytes, clusteringStart(at), clusteringEnd(bytes, at)))
    this.#advance(index)
    return found
  }

  #mergeNext(): boolean {
    const sources = this.#sources
    const compare = (this.#table as TableSchema).compareClustering
    const taken = this.#taken
    const sign = this.#reversed ? -1 : 1
    let first = sources[0] as PartitionSource
    let count = 1
    taken[0] = 0
    for (let index = 1; index < this.#count; index++) {
      const source = sources[index] as PartitionSource
      const order = sign * compareRows(source, first, compare)
      if (order > 0) continue
      if (order < 0) {
        first = source
        count = 0
      }
      taken[count++] = index
    }
    if (count === 1) return this.#lone(taken[0] as number)
    const fragments = this.#fragments
    fragments.clear()
    for (let index = 0; index < count; index++) (sources[taken[index] as number] as PartitionSource).addRow(fragments)
    const { bytes, at } = first
    this.placeBytes = bytes
    this.placeAt = at
    this.work += MERGED_ROW
    const found = this.#emit(this.covering(bytes, clusteringStart(at), clusteringEnd(bytes, at)))
    while (count > 0) this.#advance(taken[--count] as number)
    return found
  }
  /** Which sources have the row at hand. */
  readonly #taken: number[] = []

  /** A row on its own is handed on as it lies. */
  #isAsAsked(bytes: Buffer, at: number): boolean {
    return !this.#forValues || (itemFlags(bytes, at) & FLAG.simple) !== 0
  }

  /** Moves a source on. What it gave stays valid: slabs do not move, and a block that the cache lets go is kept by whoever holds its bytes. */
  #advance(index: number): void {
    const sources = this.#sources
    if ((sources[index] as PartitionSource).nextRow()) return
    this.#count--
    // By hand: `copyWithin` leaves compiled code, and every partition that is read to its end comes here.
    for (let at = index; at < this.#count; at++) sources[at] = sources[at + 1] as PartitionSource
  }

  /** Makes the fragments, less what `covering` deletes and what is hidden, the current row; false when nothing is left. */
  #emit(covering: Deletion | null): boolean {
    return this.#combine(covering) && (this.#hidden === null || this.#hide(this.#hidden))
  }

  /** Takes hidden cells out of the current row; false when nothing is left. After merging: a hidden cell hides older ones all the same. */
  #hide(hidden: CellFilter): boolean {
    if (!hidden.touches(this.bytes, this.at)) return true
    const row = hidden.filterAt(this.bytes, this.at)
    if (row === null) return false
    // The row may lie in #scratch, and its values be views of it.
    const out = this.#visible
    out.reset()
    encodeRow(row, out)
    this.bytes = out.buffer
    this.at = 0
    this.end = out.length
    return true
  }
  readonly #visible = new ByteWriter(64)

  #combine(covering: Deletion | null): boolean {
    const fragments = this.#fragments
    for (let index = 0; index < fragments.count; index++) {
      this.work += itemSize(fragments.buffers[index] as Buffer, fragments.at[index] as number) >>> ROW_BYTES_SHIFT
    }
    const whole = fragments.count === 1 ? 0 : wholeFragment(this.#table as TableSchema, fragments)
    if (whole >= 0) {
      const bytes = fragments.buffers[whole] as Buffer
      const at = fragments.at[whole] as number
      const isSimple = (itemFlags(bytes, at) & FLAG.simple) !== 0
      if (covering === null ? this.#isAsAsked(bytes, at) : isSimple && isNewer(bytes, at, covering)) {
        this.bytes = bytes
        this.at = at
        this.end = at + itemSize(bytes, at)
        return true
      }
      if (isSimple) return false
    }
    const out = this.#scratch
    out.reset()
    if (!mergeToBytes(this.#table as TableSchema, fragments, covering, out, this.#forValues)) return false
    this.bytes = out.buffer
    this.at = 0
    this.end = out.length
    return true
  }
}

function isNewer(bytes: Buffer, at: number, deletion: Deletion): boolean {
  return compareTimestampAt(bytes, simpleTimestampAt(bytes, at), deletion.timestampHigh, deletion.timestampLow) > 0
}

function compareRows(a: PartitionSource, b: PartitionSource, compare: TableSchema["compareClustering"]): number {
  return compare(
    a.bytes,
    clusteringStart(a.at),
    clusteringEnd(a.bytes, a.at),
    b.bytes,
    clusteringStart(b.at),
    clusteringEnd(b.bytes, b.at),
  )
}
