// Extracts the columns that a SELECT needs from the merged rows of a read.
//
// Each requested column has a slot. For each row, the reader records the location of the slot's value (buffer, start,
// length). Cells that are dead at `nowSeconds` become null. It copies nothing and allocates nothing per cell, unless the
// caller needs the cells themselves, or a collection or a counter must be assembled from them.
//
// The partition key and the static row are passed in separate calls and stay valid for the rows that follow. The static
// row is copied.
import { Buffer } from "../../../runtime/pure.ts"
import { ByteReader, type ByteWriter } from "../../../data/support/bytes.ts"
import { CellCursor } from "../../../data/rows/cell-cursor.ts"
import { isCounterType, sumOfShards } from "../../../data/rows/counters.ts"
import { isMultiCell } from "../../../data/types/cql-type.ts"
import { writtenPartitionKey } from "../../../data/schema/key-forms.ts"
import { hasBareKey, partitionKeyValues } from "../../../data/ring/partition-key.ts"
import { CELL_KIND, type Cell, type Row } from "../../../data/rows/row.ts"
import { FLAG, clusteringEnd, clusteringStart, decodeRow, itemFlags } from "../../../data/rows/row-format.ts"
import type { ColumnSchema, Evaluator, TableSchema } from "../../../data/schema/schema.ts"
import { evaluatorOf } from "../../expressions/computation.ts"
import type { RowValues } from "../../expressions/select-expression.ts"
import { assembleCollection } from "../../expressions/select-collections.ts"
import { beginRowWork, endRowWork, workLimitOf } from "../../functions/json/row-work.ts"
import { inRow } from "../../functions/view-failure.ts"
import { isNullIfEmpty } from "../../../data/views/empty-values.ts"

const NO_BYTES = Buffer.alloc(0)

export class RowReader implements RowValues {
  readonly columns: readonly ColumnSchema[]
  unpacked: RowValues["unpacked"] = undefined
  readonly #keySlots: readonly number[]
  /** The slots of clustering columns, sorted by column position. */
  readonly #clusteringSlots: readonly number[]
  readonly #staticSlots: readonly number[]
  readonly #regularSlots: readonly number[]
  readonly #computed: readonly {
    readonly slot: number
    readonly evaluate: Evaluator
    readonly sources: readonly number[]
  }[]
  /** The slot of each static or regular column, by column id, or -1 if the column is not requested. */
  readonly #slotById: Int32Array
  /** By slot: the minimum length of a value that is not null. */
  readonly #minLengths: Int8Array
  readonly #table: TableSchema
  /** Whether the partition key is the value of its only column. */
  readonly #isKeyValue: boolean
  /**
   * The table, if a partition key column is requested and the key is stored normalized, so that rows may carry its
   * original bytes (data/schema/key-forms.ts). Otherwise null.
   */
  readonly #normalizedKeyTable: TableSchema | null
  #key: Uint8Array = NO_BYTES
  readonly #needsCells: boolean
  readonly #assembles: boolean
  readonly #lastColumn: number
  readonly #cursor = new CellCursor()

  readonly #sources: Buffer[]
  readonly #starts: Int32Array
  readonly #lengths: Int32Array
  readonly #cells: (readonly Cell[])[]

  /** `needsCells` must be true if the caller will use `cells`. */
  constructor(table: TableSchema, wanted: readonly ColumnSchema[], needsCells: boolean) {
    // A view's computed columns, such as `lower(email)`, are evaluated here. Their source columns get extra slots after
    // the requested ones.
    const columns = [...wanted]
    const slots = new Map(wanted.map((column, slot) => [column, slot]))
    const slotOf = (column: ColumnSchema): number => {
      if (!slots.has(column)) slots.set(column, columns.push(column) - 1)
      return slots.get(column) as number
    }
    this.#computed = wanted.flatMap(({ computed }, slot) => {
      if (computed === undefined) return []
      return [
        {
          slot,
          evaluate: evaluatorOf(table, computed),
          sources: computed.sources.map((id) => slotOf(table.columnById[id] as ColumnSchema)),
        },
      ]
    })
    this.columns = columns
    const slotsOf = (kind: ColumnSchema["kind"]): number[] =>
      columns.flatMap((column, slot) => (column.kind === kind ? [slot] : []))
    this.#keySlots = slotsOf("partition_key")
    this.#clusteringSlots = slotsOf("clustering").sort((a, b) => this.#positionOf(a) - this.#positionOf(b))
    this.#staticSlots = slotsOf("static")
    this.#regularSlots = slotsOf("regular")
    this.#slotById = new Int32Array(table.columnById.length).fill(-1)
    for (const slot of [...this.#staticSlots, ...this.#regularSlots])
      this.#slotById[(columns[slot] as ColumnSchema).id] = slot
    this.#lastColumn = this.#slotById.findLastIndex((slot) => slot >= 0)
    this.#minLengths = Int8Array.from(columns, (column) => Number(isNullIfEmpty(table.view, column)))
    this.#table = table
    this.#isKeyValue = table.partitionKey.length === 1 && !hasBareKey(table)
    this.#normalizedKeyTable = this.#keySlots.length > 0 && table.keyForms.partition !== null ? table : null
    this.#needsCells = needsCells
    this.#assembles = columns.some(({ type }) => isMultiCell(type) || isCounterType(type))
    this.#sources = columns.map(() => NO_BYTES)
    this.#starts = new Int32Array(columns.length)
    this.#lengths = new Int32Array(columns.length).fill(-1)
    this.#cells = columns.map(() => [])
  }

  /**
   * Starts a partition. Static values are null until `staticRow` is called. REQUIRES: the key buffer is not modified
   * while the partition is read.
   */
  partition(key: Uint8Array): void {
    this.#key = key
    this.unpacked = undefined
    this.#takeKey(key)
    this.#clear(this.#staticSlots)
  }

  #takeKey(key: Uint8Array): void {
    if (this.#isKeyValue) {
      for (const slot of this.#keySlots) this.#set(slot, key as Buffer, 0, key.length)
    } else if (this.#keySlots.length > 0) {
      const values = partitionKeyValues(this.#table, key)
      for (const slot of this.#keySlots) {
        const value = values[(this.columns[slot] as ColumnSchema).position] as Buffer
        this.#set(slot, value, 0, value.length)
      }
    }
  }

  staticRow(bytes: Buffer, from: number, to: number, nowSeconds: number): void {
    if (this.#staticSlots.length > 0) this.#load(Buffer.from(bytes.subarray(from, to)), 0, nowSeconds)
  }

  row(bytes: Buffer, from: number, nowSeconds: number): void {
    this.clustering(bytes, from)
    if (this.#regularSlots.length === 0) return
    this.#clear(this.#regularSlots)
    this.#load(bytes, from, nowSeconds)
    if (this.#computed.length > 0) this.#compute(bytes, from)
  }

  #compute(bytes: Buffer, from: number): void {
    beginRowWork(workLimitOf(this.#table))
    try {
      for (const { slot, evaluate, sources } of this.#computed) {
        const value = evaluate(sources.map((source) => this.value(source)))
        if (value !== null) this.#set(slot, value, 0, value.length)
      }
    } catch (error) {
      throw inRow(error, this.#table, this.#key, bytes, from)
    } finally {
      endRowWork()
    }
  }

  /** Loads only the row's clustering values and, if the row carries them, the original bytes of its partition key. */
  clustering(bytes: Buffer, from: number): void {
    this.unpacked = undefined
    if (this.#normalizedKeyTable !== null)
      this.#takeKey(
        writtenPartitionKey(
          this.#normalizedKeyTable,
          this.#key,
          bytes.subarray(clusteringStart(from), clusteringEnd(bytes, from)),
        ),
      )
    const slots = this.#clusteringSlots
    if (slots.length === 0) return
    // Slots may refer to clustering columns in any order and more than once, so scan the values once and fill every
    // slot for each.
    let at = clusteringStart(from)
    const end = clusteringEnd(bytes, from)
    for (let position = 0, next = 0; at < end; position++) {
      const length = bytes.readInt32BE(at)
      for (; next < slots.length && this.#positionOf(slots[next] as number) === position; next++) {
        this.#set(slots[next] as number, bytes, at + 4, length)
      }
      at += 4 + Math.max(length, 0)
    }
  }

  #positionOf(slot: number): number {
    return (this.columns[slot] as ColumnSchema).position
  }

  /** Sets the clustering and regular columns to null, for a partition without rows. */
  noRow(): void {
    this.#clear(this.#clusteringSlots)
    this.#clear(this.#regularSlots)
  }

  isNull(slot: number): boolean {
    return (this.#lengths[slot] as number) < 0
  }
  /**
   * Returns the value, or null if there is no live one. It is not a copy, so it is valid only as long as the row is.
   */
  value(slot: number): Buffer | null {
    const length = this.#lengths[slot] as number
    if (length < 0) return null
    const start = this.#starts[slot] as number
    return (this.#sources[slot] as Buffer).subarray(start, start + length)
  }
  source(slot: number): Buffer {
    return this.#sources[slot] as Buffer
  }
  start(slot: number): number {
    return this.#starts[slot] as number
  }
  /** Returns the value's length, or -1 if it is null. */
  length(slot: number): number {
    return this.#lengths[slot] as number
  }
  /** Appends the values of slots [from, to) as [bytes]. */
  append(from: number, to: number, out: ByteWriter): void {
    for (let slot = from; slot < to; slot++) {
      const length = this.#lengths[slot] as number
      out.int32(length)
      if (length <= 0) continue
      const start = this.#starts[slot] as number
      out.copy(this.#sources[slot] as Buffer, start, start + length)
    }
  }
  cells(slot: number): readonly Cell[] {
    return this.#cells[slot] as readonly Cell[]
  }

  #set(slot: number, source: Buffer, start: number, length: number): void {
    this.#sources[slot] = source
    this.#starts[slot] = start
    this.#lengths[slot] = length < (this.#minLengths[slot] as number) ? -1 : length
  }

  #clear(slots: readonly number[]): void {
    for (const slot of slots) {
      this.#lengths[slot] = -1
      if (this.#needsCells) this.#cells[slot] = []
    }
  }

  #load(bytes: Buffer, from: number, nowSeconds: number): void {
    // A SIMPLE row has only plain cells of single values.
    if (this.#needsCells || (this.#assembles && (itemFlags(bytes, from) & FLAG.simple) === 0))
      return this.#loadDecoded(decodeRow(new ByteReader(bytes, from)), nowSeconds)
    const cells = this.#cursor
    for (cells.open(bytes, from); cells.next() && cells.column <= this.#lastColumn;) {
      const slot = this.#slotById[cells.column] ?? -1
      if (slot >= 0 && cells.isLive(nowSeconds)) this.#set(slot, bytes, cells.valueAt, cells.valueLength)
    }
  }

  #loadDecoded(row: Row, nowSeconds: number): void {
    const cells = row.cells
    for (let index = 0; index < cells.length;) {
      const column = (cells[index] as Cell).column
      let next = index + 1
      while (next < cells.length && (cells[next] as Cell).column === column) next++
      const slot = this.#slotById[column] ?? -1
      if (slot >= 0) this.#loadCells(slot, cells.slice(index, next), nowSeconds)
      index = next
    }
  }

  #loadCells(slot: number, cells: readonly Cell[], nowSeconds: number): void {
    const live = cells.filter(
      (cell) => cell.kind === CELL_KIND.plain || (cell.kind === CELL_KIND.expiring && cell.expiresAt > nowSeconds),
    )
    if (this.#needsCells) this.#cells[slot] = live
    const first = live[0]
    if (first === undefined) return
    const type = (this.columns[slot] as ColumnSchema).type
    const value = isMultiCell(type)
      ? assembleCollection(type, live)
      : isCounterType(type)
        ? sumOfShards(live)
        : Buffer.from(first.value as Uint8Array)
    this.#set(slot, value, 0, value.length)
  }
}
