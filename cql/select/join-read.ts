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
import type { Token } from "../../data/topology.ts"
import { Buffer } from "../../runtime/pure.ts"
import type { Select } from "../plan.ts"
import { RightReadAhead } from "./join-read-ahead.ts"
import type { Partition, SidePage, SideRow } from "./join-sides.ts"
import { leftSlices, rightSlices, splitClustering } from "./join-slices.ts"
import { type JoinTables, joinedRow } from "./joined-row.ts"

/** A coroutine that yields read commands and is resumed with their results. */
type Reads = Generator<ReadCommand, void, SidePage>

export class JoinedSelect implements Select {
  readonly ignoresRangeTombstones = true
  readonly #select: Select
  readonly #reads: Reads
  #partition: Partition | null = null
  #rows: SideRow[] = []
  #bytes = 0
  readonly #maxBytes: number

  /** `select` is the query on the view as clients see it, with the joined columns. */
  constructor(tables: JoinTables, select: Select, sizes: InternalSizes) {
    this.#select = select
    this.#maxBytes = sizes.joinCommandBytes
    this.#reads = readsFor(tables, select, sizes.joinCommandRows)
  }

  next(): ReadCommand | null {
    const page = { rows: this.#rows, isCut: this.#bytes >= this.#maxBytes }
    this.#rows = []
    this.#bytes = 0
    return this.#reads.next(page).value ?? null
  }

  result(): ReturnType<Select["result"]> {
    return this.#select.result()
  }

  partition({ high, low }: Token, key: Uint8Array): void {
    this.#partition = { token: { high, low }, key: Buffer.from(key) }
  }

  row(bytes: Uint8Array, from: number, to: number, live: boolean): boolean {
    const row = live ? decodeRow(new ByteReader(Buffer.from(bytes.subarray(from, to)))) : null
    if (row === null || row.isStatic) return true
    this.#rows.push({ partition: this.#partition as Partition, row })
    this.#bytes += to - from
    return this.#bytes < this.#maxBytes
  }

  rangeTombstone(): void {}
  partitionEnd(): void {}
}

function* readsFor(tables: JoinTables, select: Select, maxRows: number): Reads {
  for (let command = select.next(); command !== null; command = select.next()) {
    yield* new NestedLoop(tables, command, select, maxRows).run()
  }
}

/**
 * Serves one read command on the joined view. It passes joined rows to the sink until the command's limit is reached or
 * there are no more.
 */
class NestedLoop {
  readonly #tables: JoinTables
  readonly #command: ReadCommand
  readonly #sink: RowSink
  readonly #maxRows: number
  readonly #out = new ByteWriter(256)
  /** The number of rows that the sink still accepts, in total and from the current partition. */
  #wanted: number
  #wantedOfPartition = 0
  #partition: Partition | null = null
  /** All right rows of the current partition, cached if they fit in one page. */
  #allRight: readonly SideRow[] | null = null

  constructor(tables: JoinTables, command: ReadCommand, sink: RowSink, maxRows: number) {
    this.#maxRows = maxRows
    this.#tables = tables
    this.#command = command
    this.#sink = sink
    this.#wanted = command.limit
  }

  *run(): Reads {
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
    for (let limit = Math.min(this.#wanted, maxRows); this.#wanted > 0; limit = Math.min(4 * limit, maxRows)) {
      if (target.kind === "partition" && after?.clustering === null) break
      const { rows, isCut } = yield { ...this.#command, table: left, slices, after, limit, perPartitionLimit: NO_LIMIT }
      yield* this.#joinPage(rows)
      if (rows.length < limit && !isCut) break
      const { partition, row } = rows.at(-1) as SideRow
      const isFinished = this.#wantedOfPartition === 0 || left.clustering.length === 0
      after = { ...partition, clustering: isFinished ? null : row.clustering }
    }
    if (this.#partition !== null) this.#sink.partitionEnd()
  }

  *#joinPage(rows: readonly SideRow[]): Reads {
    const { left, right } = this.#tables
    const ahead = new RightReadAhead({ ...this.#command, table: right }, rows, this.#maxRows)
    for (let index = 0; index < rows.length && this.#wanted > 0; index++) {
      const row = rows[index] as SideRow
      this.#enter(row.partition)
      if (this.#allRight === null && rightSlices(left, this.#command.slices, row.row.clustering) === null)
        this.#allRight = yield* ahead.rowsFor(index)
      yield* this.#join(row, null)
    }
  }

  /** Resumes a left row whose right rows were only partly returned by the previous page. */
  *#resume(partition: Partition, ofLeft: Uint8Array, ofRight: Uint8Array): Reads {
    const slices =
      ofLeft.length === 0 ? null : [{ start: ofLeft, startInclusive: true, end: ofLeft, endInclusive: true }]
    const command = { ...this.#readOf(partition), table: this.#tables.left, slices, after: null, limit: 1 }
    const {
      rows: [row],
    } = yield command
    if (row !== undefined) yield* this.#join(row, ofRight)
  }

  /** Joins a left row with the right rows after the clustering `from`, or with all of them if `from` is null. */
  *#join({ partition, row: left }: SideRow, from: Uint8Array | null): Reads {
    const { join, right: table } = this.#tables
    this.#enter(partition)
    const slices = rightSlices(this.#tables.left, this.#command.slices, left.clustering)
    if (slices?.length === 0) return
    for (let clustering = from; this.#room > 0;) {
      const isAll = slices === null && clustering === null
      const cachedRight = isAll ? this.#allRight : null
      const limit = Math.min(this.#room, this.#maxRows)
      const after = clustering === null ? null : { ...partition, clustering }
      const { rows, isCut }: SidePage =
        cachedRight === null
          ? yield { ...this.#readOf(partition), table, slices, after, limit }
          : { rows: cachedRight, isCut: false }
      for (const { row } of rows) this.#emit(partition, left, row)
      if (isAll && rows.length === 0) {
        if (join.isOuter) this.#emit(partition, left, null)
        // In an inner join, a partition without right rows yields nothing, so skip its other left rows.
        else this.#wantedOfPartition = 0
      }
      if (cachedRight !== null || (rows.length < limit && !isCut) || table.clustering.length === 0) {
        if (isAll) this.#allRight = rows
        return
      }
      clustering = (rows.at(-1) as SideRow).row.clustering
    }
  }

  get #room(): number {
    return Math.min(this.#wanted, this.#wantedOfPartition)
  }

  #readOf(partition: Partition): ReadCommand {
    return { ...this.#command, target: { kind: "partition", ...partition }, perPartitionLimit: NO_LIMIT }
  }

  #enter(partition: Partition): void {
    if (this.#partition?.key.equals(partition.key) === true) return
    if (this.#partition !== null) this.#sink.partitionEnd()
    this.#partition = partition
    this.#wantedOfPartition = this.#command.perPartitionLimit
    this.#allRight = null
    this.#sink.partition(partition.token, partition.key, null)
  }

  #emit({ key }: Partition, left: Row, right: Row | null): void {
    if (this.#room === 0) return
    const out = this.#out
    out.reset()
    encodeRow(joinedRow(this.#tables, key, left, right), out)
    this.#wantedOfPartition--
    this.#wanted = this.#sink.row(out.buffer, 0, out.length, true) ? this.#wanted - 1 : 0
  }
}
