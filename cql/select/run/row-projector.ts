// Converts stored rows into result rows: appends the selected columns, in order, to a writer as [bytes] values. Null is
// written as length -1.
//
// 1. A SIMPLE row (plain cells with one timestamp, see data/rows/row-format.ts) is copied in contiguous pieces, following a
//    RowShape for its set of columns. Most queries encounter only a few shapes, and the most recent one is tried first.
// 2. For any other row, the RowReader locates each value, and the values are copied one by one.
import { FLAG, itemFlags } from "../../../data/rows/row-format.ts"
import type { ByteWriter } from "../../../data/support/bytes.ts"
import type { ColumnSchema, TableSchema } from "../../../data/schema/schema.ts"
import { RowShape } from "./row-shape.ts"
import { RowReader } from "./select-row-reader.ts"

/** The number of shapes that are cached. */
const MAX_SHAPES = 16

export class RowProjector {
  readonly reader: RowReader
  readonly #table: TableSchema
  readonly #columns: readonly ColumnSchema[]
  /**
   * False if the partition key is stored normalized and rows may carry its original bytes (data/schema/key-forms.ts), which
   * only the RowReader handles.
   */
  readonly #hasShapes: boolean
  #shape: RowShape | null = null
  readonly #shapes: RowShape[] = []
  /** The index of the next shape to evict. */
  #oldest = 0

  /**
   * `columns` are in result order. REQUIRES: none is a hidden column (a view's bookkeeping), and none appears twice.
   */
  constructor(table: TableSchema, columns: readonly ColumnSchema[]) {
    this.reader = new RowReader(table, columns, false)
    this.#table = table
    this.#columns = columns
    this.#hasShapes = table.keyForms.partition === null
  }

  partition(key: Uint8Array): void {
    this.reader.partition(key)
  }
  staticRow(bytes: Buffer, from: number, to: number, nowSeconds: number): void {
    this.reader.staticRow(bytes, from, to, nowSeconds)
  }

  /** Appends one result row for the row at `bytes[from, ...)`. */
  row(bytes: Buffer, from: number, nowSeconds: number, out: ByteWriter): void {
    if (this.#hasShapes && (itemFlags(bytes, from) & FLAG.simple) !== 0) {
      const shape = this.#shapeOf(bytes, from)
      if (!shape.hasEmptyValue(bytes, from)) return shape.append(bytes, from, this.reader, out)
    }
    this.reader.row(bytes, from, nowSeconds)
    this.reader.append(0, this.#columns.length, out)
  }

  /** Returns true if the row is SIMPLE and has a value for every selected regular column. */
  isWhole(bytes: Buffer, from: number): boolean {
    return (itemFlags(bytes, from) & FLAG.simple) !== 0 && this.#shapeOf(bytes, from).isWhole
  }

  /** Appends the result row of a partition that has only a static row. */
  staticOnly(out: ByteWriter): void {
    this.reader.noRow()
    this.reader.append(0, this.#columns.length, out)
  }

  #shapeOf(bytes: Buffer, from: number): RowShape {
    const last = this.#shape
    if (last !== null && last.fits(bytes, from)) return last
    for (const shape of this.#shapes) if (shape.fits(bytes, from)) return (this.#shape = shape)
    const shape = RowShape.of(bytes, from, this.#table, this.#columns)
    if (this.#shapes.length < MAX_SHAPES) this.#shapes.push(shape)
    else {
      this.#shapes[this.#oldest] = shape
      this.#oldest = (this.#oldest + 1) % MAX_SHAPES
    }
    this.#shape = shape
    return shape
  }
}
