// A precomputed copy plan that turns SIMPLE rows (plain cells with one timestamp, see data/rows/row-format.ts) with one
// particular set of columns into result rows. The plan is a list of pieces. Values that are adjacent in both the stored
// row and the result form one piece, so a query that selects columns in stored order copies all values at once.
import type { Buffer } from "../../../runtime/pure.ts"
import { type ByteWriter, readInt32, readUint16, unpooledCopy } from "../../../data/support/bytes.ts"
import { componentEnd } from "../../../data/schema/comparator.ts"
import { clusteringEnd, clusteringStart, itemSize, simpleColumnsAt } from "../../../data/rows/row-format.ts"
import type { ColumnSchema, TableSchema } from "../../../data/schema/schema.ts"
import type { RowReader } from "./select-row-reader.ts"
import { isNullIfEmpty } from "../../../data/views/empty-values.ts"

/** The kinds of pieces. Each piece is three integers: its kind, a and b. */
const PIECE = {
  /** The reader's slots [a, b), which hold partition key and static columns. */
  slots: 0,
  /** Clustering values [a, b). */
  clustering: 1,
  /** The row's regular values [a, b). */
  values: 2,
  /** A column that rows of this shape do not have. It is written as null. */
  missing: 3,
} as const
const PIECE_INTS = 3

export class RowShape {
  /** True if rows of this shape have every selected regular column. */
  readonly isWhole: boolean
  /** The column count and column ids, as they are encoded in a row of this shape. */
  readonly #header: Buffer
  readonly #pieces: Int32Array
  /**
   * The number of values to scan to find the offsets of all pieces. It is 0 if one piece covers all values of the row.
   */
  readonly #walked: number
  readonly #starts: Int32Array
  readonly #clusteringColumns: number
  /** The positions of the selected values that are null if they are empty, in ascending order. */
  readonly #nullIfEmpty: readonly number[]

  private constructor(
    header: Buffer,
    pieces: readonly number[],
    clusteringColumns: number,
    nullIfEmpty: readonly number[],
  ) {
    let walked = 0
    let isWhole = true
    const columns = readUint16(header, 0)
    for (let at = 0; at < pieces.length; at += PIECE_INTS) {
      if (pieces[at] === PIECE.missing) isWhole = false
      if (pieces[at] !== PIECE.values) continue
      // The start of the first value and the end of the last are known without scanning.
      const [from, to] = [pieces[at + 1] as number, pieces[at + 2] as number]
      walked = Math.max(walked, to < columns ? to : from)
    }
    this.isWhole = isWhole
    this.#header = header
    this.#pieces = Int32Array.from(pieces)
    this.#walked = walked
    this.#starts = new Int32Array(columns + 1)
    this.#clusteringColumns = clusteringColumns
    this.#nullIfEmpty = nullIfEmpty
  }

  /** Builds the shape of the SIMPLE row at `from`. `columns` are the result columns. */
  static of(bytes: Buffer, from: number, table: TableSchema, columns: readonly ColumnSchema[]): RowShape {
    const at = simpleColumnsAt(bytes, from)
    const header = bytes.subarray(at, at + 2 + 2 * readUint16(bytes, at))
    const ids: number[] = []
    for (let index = 2; index < header.length; index += 2) ids.push(readUint16(header, index))
    const pieces: number[] = []
    columns.forEach((column, slot) => {
      if (column.kind === "clustering") addPiece(pieces, PIECE.clustering, column.position)
      else if (column.kind !== "regular") addPiece(pieces, PIECE.slots, slot)
      else if (ids.includes(column.id)) addPiece(pieces, PIECE.values, ids.indexOf(column.id))
      else pieces.push(PIECE.missing, 0, 0)
    })
    const nullIfEmpty = ids.flatMap((id, index) =>
      columns.some((column) => column.id === id && isNullIfEmpty(table.view, column)) ? index : [],
    )
    return new RowShape(unpooledCopy(header), pieces, table.clustering.length, nullIfEmpty)
  }

  /** Returns true if the SIMPLE row at `from` has this shape. */
  fits(bytes: Buffer, from: number): boolean {
    const header = this.#header
    const at = simpleColumnsAt(bytes, from)
    // For a few bytes, a loop is faster than compare().
    for (let index = 0; index < header.length; index++) if (bytes[at + index] !== header[index]) return false
    return true
  }

  /** Whether a selected value is empty and means null, so that it cannot be copied. REQUIRES: the row has this shape. */
  hasEmptyValue(bytes: Buffer, from: number): boolean {
    const positions = this.#nullIfEmpty
    if (positions.length === 0) return false
    let at = simpleColumnsAt(bytes, from) + this.#header.length
    for (let index = 0, next = 0; next < positions.length; index++) {
      const length = readInt32(bytes, at)
      if (index === positions[next] && length === 0) return true
      if (index === positions[next]) next++
      at += 4 + length
    }
    return false
  }

  /** Appends the result row. REQUIRES: the row has this shape, and `reader` is positioned on its partition. */
  append(bytes: Buffer, from: number, reader: RowReader, out: ByteWriter): void {
    const pieces = this.#pieces
    const starts = this.#starts
    let at = simpleColumnsAt(bytes, from) + this.#header.length
    starts[0] = at
    for (let index = 1; index <= this.#walked; index++) {
      at += 4 + readInt32(bytes, at)
      starts[index] = at
    }
    starts[starts.length - 1] = from + itemSize(bytes, from)
    for (let piece = 0; piece < pieces.length; piece += PIECE_INTS) {
      const first = pieces[piece + 1] as number
      const end = pieces[piece + 2] as number
      switch (pieces[piece]) {
        case PIECE.values:
          out.copy(bytes, starts[first] as number, starts[end] as number)
          break
        case PIECE.clustering:
          this.#appendClustering(bytes, from, first, end, out)
          break
        case PIECE.slots:
          reader.append(first, end, out)
          break
        default:
          out.int32(-1)
      }
    }
  }

  #appendClustering(bytes: Buffer, from: number, first: number, end: number, out: ByteWriter): void {
    let start = clusteringStart(from)
    for (let skip = first; skip > 0; skip--) start = componentEnd(bytes, start)
    let to = clusteringEnd(bytes, from)
    if (end < this.#clusteringColumns) {
      to = start
      for (let index = first; index < end; index++) to = componentEnd(bytes, to)
    }
    out.copy(bytes, start, to)
  }
}

/** Adds one item to the plan, extending the previous piece if the two are adjacent. */
function addPiece(pieces: number[], kind: number, index: number): void {
  const last = pieces.length - PIECE_INTS
  if (last >= 0 && pieces[last] === kind && pieces[last + 2] === index) pieces[last + 2] = index + 1
  else pieces.push(kind, index, index + 1)
}
