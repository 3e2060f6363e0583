// The SSTables that overlap one section of the ring (sstable-set.ts), and the order in which a read of a partition
// reaches their rows. A time series has a file for each window here, of which most reads need one or two.
import { partitionPoint } from "../../data/support/arrays.ts"
import {
  type Bound,
  type CompareClustering,
  compareToBound,
  sliceEnd,
  sliceStart,
} from "../../data/rows/range-tombstones.ts"
import type { ClusteringSlice } from "../../data/store/read-command.ts"
import type { TableSchema } from "../../data/schema/schema.ts"
import { compareInt64 } from "../../data/support/timestamp.ts"
import type { Buffer } from "../../runtime/pure.ts"
import type { SSTable } from "./sstable.ts"

/** Ordering this few files costs a read as much as it saves. */
const MAX_EAGER_FILES = 2
/** Up to this many files are tested faster one by one than through their order. */
const MAX_TESTED_FILES = 16

export class SSTableStack {
  /** Newest first. */
  readonly files: readonly SSTable[]
  /** The files in which some partition has a head (head-filters.ts), newest first. */
  readonly withHeads: readonly SSTable[]
  readonly #orders: [ReadingOrder | null, ReadingOrder | null] = [null, null]

  constructor(files: readonly SSTable[]) {
    this.files = files
    this.withHeads = files.filter(({ statistics }) => !statistics.onlyRows)
  }

  /** Whether reads should open the files in their reading order, instead of all at once. */
  isOrdered(table: TableSchema): boolean {
    return this.files.length > MAX_EAGER_FILES && table.clustering.length > 0
  }

  /** Includes every file that may affect a read of one row. Newer files come first. */
  around(tokenHigh: number, tokenLow: number, row: readonly ClusteringSlice[], table: TableSchema): readonly SSTable[] {
    if (this.files.length <= MAX_TESTED_FILES || !this.isOrdered(table)) return this.files
    const order = this.order(table, false)
    const near = order.files.slice(order.startOf(row), order.endOf(row))
    if (near.length > MAX_TESTED_FILES) return this.files
    for (const sstable of this.withHeads)
      if (sstable.heads.mayHaveHead(tokenHigh, tokenLow) && !near.includes(sstable)) near.push(sstable)
    return near.sort((a, b) =>
      compareInt64(b.maxTimestampHigh, b.maxTimestampLow, a.maxTimestampHigh, a.maxTimestampLow),
    )
  }

  order({ compareClustering }: TableSchema, reversed: boolean): ReadingOrder {
    // ALTER TYPE can change the comparator, and a read that began before it still has the old one.
    const known = this.#orders[Number(reversed)]
    if (known?.compareClustering === compareClustering) return known
    return (this.#orders[Number(reversed)] = new ReadingOrder(this.files, compareClustering, reversed))
  }
}

/** The files that have rows, sorted by their first clustering. "First" and "last" follow the direction of the read. */
export class ReadingOrder {
  readonly files: readonly SSTable[]
  /** For each index, the last clustering of all files up to it. */
  readonly #reaches: Buffer[] = []
  readonly compareClustering: CompareClustering
  readonly #reversed: boolean

  constructor(files: readonly SSTable[], compare: CompareClustering, reversed: boolean) {
    this.compareClustering = compare
    this.#reversed = reversed
    this.files = files
      .filter(({ minClustering }) => minClustering !== null)
      .sort((a, b) => this.compare(this.firstOf(a), this.firstOf(b)))
    for (const sstable of this.files) {
      const [last, reach] = [this.lastOf(sstable), this.#reaches.at(-1)]
      this.#reaches.push(reach === undefined || this.compare(reach, last) < 0 ? last : reach)
    }
  }

  firstOf(sstable: SSTable): Buffer {
    return (this.#reversed ? sstable.maxClustering : sstable.minClustering) as Buffer
  }
  lastOf(sstable: SSTable): Buffer {
    return (this.#reversed ? sstable.minClustering : sstable.maxClustering) as Buffer
  }
  compare(a: Buffer, b: Buffer): number {
    const order = this.compareClustering(a, 0, a.length, b, 0, b.length)
    return this.#reversed ? -order : order
  }

  /** No file before this index has rows of the slices. */
  startOf(slices: readonly ClusteringSlice[]): number {
    // In most tables, all files have about the same bounds, and neither search is needed.
    const first = this.#reaches[0]
    if (first === undefined || !this.precedes(first, slices)) return 0
    return partitionPoint(this.#reaches, (reach) => this.precedes(reach, slices))
  }
  /** No file from this index on has rows of the slices. */
  endOf(slices: readonly ClusteringSlice[]): number {
    const slice = slices.at(this.#reversed ? 0 : -1)
    const last = this.files.at(-1)
    if (slice === undefined || last === undefined) return 0
    const end = this.#reversed ? sliceStart(slice) : sliceEnd(slice)
    if (this.#isBefore(this.firstOf(last), end)) return this.files.length
    return partitionPoint(this.files, (sstable) => this.#isBefore(this.firstOf(sstable), end))
  }

  /** Whether the clustering comes before all the slices. */
  precedes(clustering: Buffer, slices: readonly ClusteringSlice[]): boolean {
    const slice = slices.at(this.#reversed ? -1 : 0)
    return slice === undefined || this.#isBefore(clustering, this.#reversed ? sliceEnd(slice) : sliceStart(slice))
  }

  #isBefore(clustering: Buffer, { prefix, side }: Bound): boolean {
    const order = compareToBound(clustering, 0, clustering.length, prefix, side, this.compareClustering)
    return this.#reversed ? order > 0 : order < 0
  }
}
