// Reads from a base row the values that a view's key and filters use: primary key values, cells and computed columns.
import { Buffer, assert } from "../../runtime/pure.ts"
import type { KeyedRow } from "../store/local-store.ts"
import { partitionKeyValues } from "../ring/partition-key.ts"
import { shadows } from "../rows/reconcile.ts"
import type { Cell, Deletion, Row } from "../rows/row.ts"
import { MISSING_VALUE, decodeClustering } from "../rows/row-format.ts"
import type { ColumnId, ComputedColumn, TableSchema } from "../schema/schema.ts"
import { keyFormOf } from "../types/key-form.ts"
import { FIRST_COMPUTED_ID, type ViewShape, isElement } from "./view-shape.ts"
import { isNullIfEmpty } from "../views/empty-values.ts"

// One write needs the same row's key for each view and each entry, so the last result is cached.
let lastKeyRow: KeyedRow | null = null
let lastKeyValues: readonly Buffer[] = []

/** Returns the base row's primary key values: the partition key's, then the clustering's. */
export function baseKeyValues(base: TableSchema, row: KeyedRow): readonly Buffer[] {
  if (row !== lastKeyRow) {
    lastKeyValues = [...partitionKeyValues(base, row.key), ...decodeClustering(row.row.clustering)]
    lastKeyRow = row
  }
  return lastKeyValues
}

/** Returns the column's index in the base table's primary key, or -1 if it is not a key column. */
function primaryKeyIndex(base: TableSchema, column: ColumnId): number {
  const { kind, position } = base.columnById[column] ?? { kind: "regular", position: -1 }
  return kind === "partition_key" ? position : kind === "clustering" ? base.partitionKey.length + position : -1
}

export type CellValue = (column: ColumnId) => Buffer | null

/**
 * Returns the value of a column that the view's key or filters use. A computed column is null if any of its sources is
 * null, apart from the nullable key columns.
 */
export function columnValue(
  base: TableSchema,
  shape: ViewShape,
  primaryKey: readonly Buffer[],
  column: ColumnId,
  cellValue: CellValue,
): Buffer | null {
  if (column < FIRST_COMPUTED_ID) {
    const index = primaryKeyIndex(base, column)
    const value = index >= 0 ? (primaryKey[index] ?? null) : cellValue(column)
    // Rows of compact tables may lack a clustering value.
    return value === MISSING_VALUE ||
      (value?.length === 0 && !isElement(column) && isNullIfEmpty(shape, base.columnById[column]))
      ? null
      : value
  }
  const computed = shape.computed.get(column) as ComputedColumn
  const values: (Buffer | null)[] = []
  for (const source of computed.sources) {
    const value = inputValue(base, shape, primaryKey, source, cellValue)
    if (value === null && shape.nulls?.inputs.has(source) !== true) return null
    values.push(value)
  }
  assert(base.evaluatorOf !== null, "entries are made with a schema that can compute")
  return base.evaluatorOf(base, computed)(values)
}

/**
 * Like `columnValue`, for a value that is computed with or unnested. The clusterings 1.5 and 1.50 are the same row, so
 * both give the key form. If they produced two view keys, no context cell would record that the row had left one.
 */
export function inputValue(
  base: TableSchema,
  shape: ViewShape,
  primaryKey: readonly Buffer[],
  id: ColumnId,
  cellValue: CellValue,
): Buffer | null {
  const value = columnValue(base, shape, primaryKey, id, cellValue)
  const column = base.columnById[id]
  return value !== null && column?.kind === "clustering" ? (keyFormOf(column.type)?.(value) ?? value) : value
}

/**
 * Returns the value of the column's cell, or null if the cell is missing, is a tombstone or is shadowed by `deletion`.
 */
export function keyValue(row: Row, deletion: Deletion | null, column: ColumnId): Buffer | null {
  const cell = findCell(row, column)
  if (cell === null || cell.value === null || shadows(deletion, cell.timestampHigh, cell.timestampLow)) return null
  return Buffer.isBuffer(cell.value)
    ? cell.value
    : Buffer.from(cell.value.buffer, cell.value.byteOffset, cell.value.byteLength)
}

export function findCell(row: Row, column: ColumnId): Cell | null {
  for (const cell of row.cells) if (cell.column === column && cell.path === null) return cell
  return null
}
