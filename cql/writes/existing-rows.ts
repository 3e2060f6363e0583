// Rows of one partition as they are before a write: what conditions look at, and what operations on lists by index or by
// value start from. Filled as the sink of a read.
import { Buffer } from "../../runtime/pure.ts"
import { ByteReader } from "../../data/bytes.ts"
import { isMultiCell } from "../../data/cql-type.ts"
import type { RowSink } from "../../data/local-store.ts"
import type { ReadCommand } from "../../data/read-command.ts"
import { NO_LIMIT } from "../../data/read-command.ts"
import { isLiveCell } from "../../data/reconcile.ts"
import type { Cell, Deletion, RangeTombstone, Row } from "../../data/row.ts"
import { decodeRow } from "../../data/row-format.ts"
import type { ColumnSchema, TableSchema } from "../../data/schema.ts"
import { toNumber } from "../../data/timestamp.ts"
import type { Token } from "../../data/topology.ts"
import { tokenOf } from "../../data/token.ts"
import { nativeType } from "../../data/types/type-name.ts"
import type { PriorRead } from "../plan.ts"
import { assembleCollection, sortByPath } from "../select/select-collections.ts"
import { ByClustering } from "./by-clustering.ts"
import { ValueParts } from "../../data/types/value-parts.ts"

/** The lists that an operation starts from. */
export interface ExistingCells {
  /** The live elements in order, valid until the next call. */
  cells(column: ColumnSchema): readonly Cell[]
  /** The live elements with this value. REQUIRES: the caller deletes them, so later calls may leave them out. */
  takeEqual(column: ColumnSchema, value: Buffer): readonly Cell[]
}

/** Cells by their values' bytes, as Latin-1. */
export type CellsByValue = Map<string, Cell[]>

export function addByValue(byValue: CellsByValue, cell: Cell): void {
  const key = Buffer.from(cell.value as Uint8Array).toString("latin1")
  const known = byValue.get(key)
  if (known === undefined) byValue.set(key, [cell])
  else known.push(cell)
}

/** One row, or the static row, that has something alive. */
export class ExistingRow {
  readonly clustering: Uint8Array
  /** Merged, but not without what is dead in it. */
  readonly row: Row
  readonly #nowSeconds: number
  // By column id. A statement may have thousands of operations or conditions on one large collection.
  #collections: Map<number, readonly Cell[]> | null = null
  #parts: Map<number, ValueParts | null> | null = null
  #byValue: Map<number, CellsByValue> | null = null

  constructor(row: Row, nowSeconds: number) {
    this.clustering = row.clustering
    this.row = row
    this.#nowSeconds = nowSeconds
  }

  get hasMarker(): boolean {
    const { marker } = this.row
    return marker !== null && (marker.expiresAt === 0 || marker.expiresAt > this.#nowSeconds)
  }

  /** The live cells of a static or regular column; those of a list in its order. */
  cells(column: ColumnSchema): readonly Cell[] {
    if (!isMultiCell(column.type)) return this.#liveCells(column.id)
    const known = (this.#collections ??= new Map()).get(column.id)
    if (known !== undefined) return known
    const live = this.#liveCells(column.id)
    const cells = column.type.kind === "list" && live.length > 0 ? sortByPath(nativeType("timeuuid"), live) : live
    this.#collections.set(column.id, cells)
    return cells
  }

  /** The live cells of a list. */
  byValue(column: ColumnSchema): CellsByValue {
    const known = (this.#byValue ??= new Map()).get(column.id)
    if (known !== undefined) return known
    const byValue: CellsByValue = new Map()
    for (const cell of this.cells(column)) addByValue(byValue, cell)
    this.#byValue.set(column.id, byValue)
    return byValue
  }

  /** The parts of a collection or user type, or null. */
  parts(column: ColumnSchema): ValueParts | null {
    this.#parts ??= new Map()
    const known = this.#parts.get(column.id)
    if (known !== undefined) return known
    const value = this.value(column)
    const parts = value === null ? null : new ValueParts(column.type, value)
    this.#parts.set(column.id, parts)
    return parts
  }

  #liveCells(column: number): Cell[] {
    const { cells } = this.row
    let low = 0
    let high = cells.length
    while (low < high) {
      const middle = (low + high) >>> 1
      if ((cells[middle] as Cell).column < column) low = middle + 1
      else high = middle
    }
    const live: Cell[] = []
    for (let cell = cells[low]; cell?.column === column; cell = cells[++low]) {
      if (isLiveCell(cell, this.#nowSeconds)) live.push(cell)
    }
    return live
  }

  /** The serialised value; null when there is none. */
  value(column: ColumnSchema): Buffer | null {
    const cells = this.cells(column)
    const first = cells[0]
    if (first === undefined) return null
    return isMultiCell(column.type) ? assembleCollection(column.type, cells) : Buffer.from(first.value as Uint8Array)
  }
}

export class ExistingRows implements RowSink {
  /** Null: no static column has a value. */
  statics: ExistingRow | null = null
  /** Of everything that was read, deletions and what they have removed included; 0: nothing was. */
  newestMicros = 0
  readonly #rows: ByClustering<ExistingRow>
  readonly #nowSeconds: number

  constructor(table: TableSchema, nowSeconds: number) {
    this.#rows = new ByClustering(table)
    this.#nowSeconds = nowSeconds
  }

  row(bytes: Uint8Array, from: number, to: number, live: boolean): boolean {
    const row = decodeRow(new ByteReader(Buffer.from(bytes.subarray(from, to))))
    this.#saw(row.marker)
    this.#saw(row.deletion)
    for (const { deletion } of row.complexDeletions) this.#saw(deletion)
    for (const cell of row.cells) this.#saw(cell)
    if (!live) return true
    const existing = new ExistingRow(row, this.#nowSeconds)
    if (row.isStatic) this.statics = existing
    else this.#rows.set(row.clustering, existing)
    return true
  }
  partition(_token: Token, _key: Uint8Array, deletion: Deletion | null): void {
    this.#saw(deletion)
  }
  rangeTombstone({ deletion }: RangeTombstone): void {
    this.#saw(deletion)
  }
  partitionEnd(): void {}

  #saw(written: { readonly timestampHigh: number; readonly timestampLow: number } | null): void {
    if (written !== null)
      this.newestMicros = Math.max(this.newestMicros, toNumber(written.timestampHigh, written.timestampLow))
  }

  /** Live rows in clustering order. */
  get rows(): readonly ExistingRow[] {
    return this.#rows.things
  }

  /** The live row at an encoded clustering. */
  at(clustering: Uint8Array): ExistingRow | null {
    return this.#rows.get(clustering)
  }
}

/** The read of a statement that starts from existing rows. */
export class ExistingRead implements PriorRead {
  readonly command: ReadCommand
  /** Equal for reads of the same rows. */
  readonly identity: string
  sink: ExistingRows

  /** REQUIRES: `command` comes from `rowsCommand`. */
  constructor(key: Buffer, command: ReadCommand, sink: ExistingRows) {
    this.command = command
    this.sink = sink
    // Encoded clusterings carry their own lengths.
    const bytes = Buffer.concat([key, ...(command.slices ?? []).map(({ start }) => start)])
    this.identity = `${command.table.id} ${key.length} ${bytes.toString("latin1")}`
  }
}

/** The reads that must run. A read of the same rows as an earlier one is left out, and gets that one's sink. */
export function distinctReads(reads: readonly PriorRead[]): PriorRead[] {
  const sinks = new Map<string, ExistingRows>()
  return reads.filter((read) => {
    if (!(read instanceof ExistingRead)) return true
    const earlier = sinks.get(read.identity)
    if (earlier === undefined) sinks.set(read.identity, read.sink)
    else read.sink = earlier
    return earlier === undefined
  })
}

/**
 * Reads the rows at `clusterings` (encoded, in any order) of one partition, and its static row; without clusterings the first
 * live row, which tells whether the partition is there at all.
 */
export function rowsCommand(
  table: TableSchema,
  key: Buffer,
  clusterings: readonly Uint8Array[],
  nowSeconds: number,
): ReadCommand {
  const distinct = new ByClustering<Uint8Array>(table)
  for (const clustering of clusterings) distinct.set(clustering, clustering)
  const slices = distinct.things.map((clustering) => ({
    start: clustering,
    startInclusive: true,
    end: clustering,
    endInclusive: true,
  }))
  return {
    table,
    nowSeconds,
    target: { kind: "partition", token: tokenOf(key), key },
    slices: table.clustering.length === 0 || slices.length === 0 ? null : slices,
    reversed: false,
    limit: slices.length === 0 ? 1 : NO_LIMIT,
    perPartitionLimit: NO_LIMIT,
    after: null,
  }
}
