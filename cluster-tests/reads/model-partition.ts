// One partition of a ModelTable. Rows are plain objects, and are merged on write.
import {
  compareDeletions,
  coveringDeletion,
  disjointRangeTombstones,
  strongerDeletion,
  tombstoneTouches,
} from "../../data/rows/range-tombstones.ts"
import { mergeRows } from "../../data/rows/reconcile.ts"
import type { RowSink } from "../../data/store/local-store.ts"
import type { ClusteringSlice, ReadCommand } from "../../data/store/read-command.ts"
import type { Deletion, RangeTombstone, Row } from "../../data/rows/row.ts"
import { rowBytes } from "../../data/rows/row-format.ts"
import type { TableSchema } from "../../data/schema/schema.ts"
import type { Token } from "../../data/ring/topology.ts"
import { isRowLive } from "../../coordinator/reads/row-liveness.ts"
import type { Buffer } from "../../runtime/pure.ts"

const EVERYTHING: readonly ClusteringSlice[] = [
  { start: new Uint8Array(0), startInclusive: true, end: new Uint8Array(0), endInclusive: true },
]

export class ModelPartition {
  readonly token: Token
  readonly key: Buffer
  deletion: Deletion | null = null
  tombstones: RangeTombstone[] = []
  #static: Row | null = null
  /** The regular rows, in clustering order. */
  #rows: Row[] = []

  constructor(token: Token, key: Buffer) {
    this.token = token
    this.key = key
  }

  delete(deletion: Deletion, table: TableSchema): void {
    if (this.deletion !== null && compareDeletions(deletion, this.deletion) <= 0) return
    this.deletion = deletion
    this.#normalise(table)
  }

  deleteRange(tombstone: RangeTombstone, table: TableSchema): void {
    this.tombstones.push(tombstone)
    this.#normalise(table)
  }

  write(row: Row, table: TableSchema): void {
    if (row.isStatic) {
      this.#static = this.#merged(this.#static === null ? [row] : [this.#static, row], table)
      return
    }
    const at = this.#rows.findIndex((other) => compare(table, other.clustering, row.clustering) >= 0)
    const old = at < 0 ? undefined : (this.#rows[at] as Row)
    if (old !== undefined && compare(table, old.clustering, row.clustering) === 0) {
      const merged = this.#merged([old, row], table)
      if (merged === null) this.#rows.splice(at, 1)
      else this.#rows[at] = merged
      return
    }
    const merged = this.#merged([row], table)
    if (merged !== null) this.#rows.splice(at < 0 ? this.#rows.length : at, 0, merged)
  }

  /**
   * Sends the partition to the sink, starting after the clustering key `after`. Returns the number of live rows, or -1
   * if the sink stopped the read.
   */
  read(command: ReadCommand, after: Uint8Array | null, limit: number, sink: RowSink): number {
    const { table, reversed } = command
    const slices = command.slices ?? EVERYTHING
    const tombstones = this.tombstones.filter((tombstone) =>
      slices.some((slice) => tombstoneTouches(tombstone, slice, table.compareClustering)),
    )
    const inOrder = reversed ? this.#rows.toReversed() : this.#rows
    const rows = inOrder.filter(({ clustering }) => {
      if (!slices.some((slice) => sliceContains(slice, clustering, table))) return false
      if (after === null) return true
      const order = compare(table, clustering, after)
      return reversed ? order < 0 : order > 0
    })
    const maxRows = Math.min(limit, command.perPartitionLimit)
    if (this.deletion === null && tombstones.length === 0 && rows.length === 0 && this.#static === null) return 0
    sink.partition(this.token, this.key, this.deletion)
    for (const tombstone of tombstones) sink.rangeTombstone(tombstone)
    const isStaticLive = this.#static !== null && isRowLive(table, this.key, this.#static, command.nowSeconds)
    if (this.#static !== null && !emitRow(this.#static, isStaticLive, sink)) return -1
    let live = 0
    for (const row of rows) {
      if (live >= maxRows) break
      const isLive = isRowLive(table, this.key, row, command.nowSeconds)
      if (isLive) live++
      if (!emitRow(row, isLive, sink)) return -1
    }
    sink.partitionEnd()
    return live === 0 && isStaticLive ? 1 : live
  }

  #covering(clustering: Uint8Array, table: TableSchema): Deletion | null {
    return strongerDeletion(
      this.deletion,
      coveringDeletion(this.tombstones, clustering, 0, clustering.length, table.compareClustering),
    )
  }

  #merged(versions: Row[], table: TableSchema): Row | null {
    const first = versions[0] as Row
    const covering = first.isStatic ? this.deletion : this.#covering(first.clustering, table)
    return mergeRows(versions, covering)
  }

  #normalise(table: TableSchema): void {
    this.tombstones = disjointRangeTombstones(this.tombstones, this.deletion, table.compareClustering)
    if (this.#static !== null) this.#static = this.#merged([this.#static], table)
    this.#rows = this.#rows.map((row) => this.#merged([row], table)).filter((row) => row !== null)
  }
}

function emitRow(row: Row, live: boolean, sink: RowSink): boolean {
  const bytes = rowBytes(row)
  return sink.row(bytes, 0, bytes.length, live)
}

function compare(table: TableSchema, a: Uint8Array, b: Uint8Array): number {
  return table.compareClustering(a, 0, a.length, b, 0, b.length)
}

function sliceContains(slice: ClusteringSlice, clustering: Uint8Array, table: TableSchema): boolean {
  if (slice.start.length > 0) {
    const order = compare(table, clustering, slice.start)
    if (order < 0 || (order === 0 && !slice.startInclusive)) return false
  }
  if (slice.end.length === 0) return true
  const order = compare(table, clustering, slice.end)
  return order < 0 || (order === 0 && slice.endInclusive)
}
