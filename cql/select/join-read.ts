// Reads a materialized view that joins two tables. The view stores its left and right sides as two tables with the same
// partition key. The SELECT runs as if the joined rows were stored. Each of its read commands is served here by reading
// the two sides and joining their rows in a nested loop.
//
// The coordinator first merges the replicas' responses for each side. Replicas cannot do the join, because one replica
// may have only the left row and another only the right row. Each side is read in pages, which bounds the memory used.
// A scan reads the right rows of many partitions at once (join-read-ahead.ts).
import { ByteReader, ByteWriter } from "../../data/bytes.ts"
import type { InternalSizes } from "../../data/internal-sizes.ts"
import type { RowSink } from "../../data/local-store.ts"
import { NO_LIMIT, type ReadCommand } from "../../data/read-command.ts"
import type { Row } from "../../data/row.ts"
import { decodeRow, encodeRow } from "../../data/row-format.ts"
import { Buffer } from "../../runtime/pure.ts"
import { RightReadAhead } from "./join-read-ahead.ts"
import type { SidePage, SideRow } from "./join-sides.ts"
import { leftSlices, rightSlices, splitClustering } from "./join-slices.ts"
import { type JoinTables, joinedRow } from "./joined-row.ts"
import type { Reads, RowSource } from "./row-source.ts"
import { LimitedOutput, type Partition, readPage } from "./source-pages.ts"

/** A coroutine that yields read commands on either side, and is resumed with their results. */
type SideReads = Generator<ReadCommand, void, SidePage>

export class JoinedRows implements RowSource {
  readonly #tables: JoinTables
  readonly #left: RowSource
  readonly #right: RowSource
  readonly #sizes: InternalSizes

  /** `left` and `right` serve the commands on `tables.left` and `tables.right`. */
  constructor(tables: JoinTables, left: RowSource, right: RowSource, sizes: InternalSizes) {
    this.#tables = tables
    this.#left = left
    this.#right = right
    this.#sizes = sizes
  }

  *read(command: ReadCommand, sink: RowSink): Reads {
    const loop = new NestedLoop(this.#tables, command, sink, this.#sizes.joinCommandRows).run()
    for (let step = loop.next(); step.done !== true;) {
      const side = step.value.table === this.#tables.left ? this.#left : this.#right
      const { rows, isCut } = yield* readPage(side, step.value, this.#sizes.joinCommandBytes)
      const decoded = rows.map(({ partition, bytes }) => ({ partition, row: decodeRow(new ByteReader(bytes)) }))
      step = loop.next({ rows: decoded, isCut })
    }
  }
}

/**
 * Serves one read command on the joined view. It passes joined rows to the sink until the command's limit is reached or
 * there are no more.
 */
class NestedLoop {
  readonly #tables: JoinTables
  readonly #command: ReadCommand
  readonly #output: LimitedOutput
  readonly #maxRows: number
  readonly #out = new ByteWriter(256)
  /** All right rows of the current partition, cached if they fit in one page. */
  #allRight: readonly SideRow[] | null = null

  constructor(tables: JoinTables, command: ReadCommand, sink: RowSink, maxRows: number) {
    this.#maxRows = maxRows
    this.#tables = tables
    this.#command = command
    this.#output = new LimitedOutput(command, sink)
  }

  *run(): SideReads {
    const { left } = this.#tables
    const { target } = this.#command
    const slices = leftSlices(left, this.#command.slices)
    let { after } = this.#command
    if (after !== null && after.clustering !== null) {
      const [ofLeft, rest] = splitClustering(left, after.clustering)
      // The clustering may end with an extra component, which holds the partition key's original bytes if the stored
      // key was normalized (data/key-forms.ts). Drop it.
      const [ofRight] = splitClustering(this.#tables.right, rest)
      if (ofRight.length > 0) yield* this.#resume({ token: after.token, key: Buffer.from(after.key) }, ofLeft, ofRight)
      after = { ...after, clustering: ofLeft.length === 0 ? null : ofLeft }
    }
    // The page size grows with each read, because left rows may have no matching right row.
    const maxRows = this.#maxRows
    for (
      let limit = Math.min(this.#output.wanted, maxRows);
      this.#output.wanted > 0;
      limit = Math.min(4 * limit, maxRows)
    ) {
      if (target.kind === "partition" && after?.clustering === null) break
      const { rows, isCut } = yield { ...this.#command, table: left, slices, after, limit, perPartitionLimit: NO_LIMIT }
      yield* this.#joinPage(rows)
      if (rows.length < limit && !isCut) break
      const { partition, row } = rows.at(-1) as SideRow
      const isFinished = this.#output.room === 0 || left.clustering.length === 0
      after = { ...partition, clustering: isFinished ? null : row.clustering }
    }
    this.#output.end()
  }

  *#joinPage(rows: readonly SideRow[]): SideReads {
    const { left, right } = this.#tables
    const ahead = new RightReadAhead({ ...this.#command, table: right }, rows, this.#maxRows)
    for (let index = 0; index < rows.length && this.#output.wanted > 0; index++) {
      const row = rows[index] as SideRow
      this.#enter(row.partition)
      if (this.#allRight === null && rightSlices(left, this.#command.slices, row.row.clustering) === null)
        this.#allRight = yield* ahead.rowsFor(index)
      yield* this.#join(row, null)
    }
  }

  /** Resumes a left row whose right rows were only partly returned by the previous page. */
  *#resume(partition: Partition, ofLeft: Uint8Array, ofRight: Uint8Array): SideReads {
    const slices =
      ofLeft.length === 0 ? null : [{ start: ofLeft, startInclusive: true, end: ofLeft, endInclusive: true }]
    const command = { ...this.#readOf(partition), table: this.#tables.left, slices, after: null, limit: 1 }
    const {
      rows: [row],
    } = yield command
    if (row !== undefined) yield* this.#join(row, ofRight)
  }

  /** Joins a left row with the right rows after the clustering `from`, or with all of them if `from` is null. */
  *#join({ partition, row: left }: SideRow, from: Uint8Array | null): SideReads {
    const { join, right: table } = this.#tables
    this.#enter(partition)
    const slices = rightSlices(this.#tables.left, this.#command.slices, left.clustering)
    if (slices?.length === 0) return
    for (let clustering = from; this.#output.room > 0;) {
      const isAll = slices === null && clustering === null
      const cachedRight = isAll ? this.#allRight : null
      const limit = Math.min(this.#output.room, this.#maxRows)
      const after = clustering === null ? null : { ...partition, clustering }
      const { rows, isCut }: SidePage =
        cachedRight === null
          ? yield { ...this.#readOf(partition), table, slices, after, limit }
          : { rows: cachedRight, isCut: false }
      for (const { row } of rows) this.#emit(partition, left, row)
      if (isAll && rows.length === 0) {
        if (join.isOuter) this.#emit(partition, left, null)
        // In an inner join, a partition without right rows yields nothing, so skip its other left rows.
        else this.#output.skipPartition()
      }
      if (cachedRight !== null || (rows.length < limit && !isCut) || table.clustering.length === 0) {
        if (isAll) this.#allRight = rows
        return
      }
      clustering = (rows.at(-1) as SideRow).row.clustering
    }
  }

  #readOf(partition: Partition): ReadCommand {
    return { ...this.#command, target: { kind: "partition", ...partition }, perPartitionLimit: NO_LIMIT }
  }

  #enter(partition: Partition): void {
    if (this.#output.enter(partition)) this.#allRight = null
  }

  #emit({ key }: Partition, left: Row, right: Row | null): void {
    if (this.#output.room === 0) return
    const out = this.#out
    out.reset()
    encodeRow(joinedRow(this.#tables, key, left, right), out)
    this.#output.row(out.buffer, out.length)
  }
}
