// Matches the columns of a snapshot with those of the table that imports it. Rows refer to columns by id. A table that
// is recreated numbers them differently from one that was altered, so its columns are matched by name.
import { ByteReader } from "../data/bytes.ts"
import { compareCellPositions } from "../data/reconcile.ts"
import { resolveTable } from "../data/resolve-schema.ts"
import type { Row } from "../data/row.ts"
import { decodeRow } from "../data/row-format.ts"
import type { RowRewriter } from "../data/row-parts.ts"
import type { ColumnDescriptor, ColumnId, TableDescriptor } from "../data/schema.ts"
import { SnapshotError } from "./directory/snapshots.ts"

/** Throws SnapshotError unless the table has the snapshot's primary key, and has or has dropped each other column. */
export function checkColumns(then: TableDescriptor, now: TableDescriptor): void {
  const isSameTable = isSame(then, now)
  const dropped = new Set(isSameTable ? now.droppedColumns.map(({ id }) => id) : [])
  const shapeOf = ({ id, name, kind, position, reversed, type }: ColumnDescriptor): string =>
    JSON.stringify([isSameTable ? id : null, name, kind, position, reversed, type])
  const shapes = new Set(now.columns.map(shapeOf))
  const missing = then.columns.find((column) => !dropped.has(column.id) && !shapes.has(shapeOf(column)))
  const keySize = ({ columns }: TableDescriptor): number => columns.filter(({ position }) => position >= 0).length
  if (missing === undefined && keySize(then) === keySize(now)) return
  const what = missing === undefined ? "primary key" : `column ${missing.name}`
  throw new SnapshotError(
    `the snapshot's ${what} is not that of ${now.keyspace}.${now.name}: create the table with the columns of the snapshot's schema.cql`,
  )
}

/**
 * Returns how the snapshot's rows are rewritten for the table, or null if they need no change. Another table gets no
 * cells of dropped columns, because their ids may belong to other columns there. REQUIRES: `checkColumns` has passed.
 */
export function rowRewriter(then: TableDescriptor, now: TableDescriptor): RowRewriter | null {
  if (isSame(then, now)) return null
  const hidden = resolveTable(then).dropped?.hidden ?? null
  const idsByName = new Map(now.columns.map(({ name, id }) => [name, id]))
  const ids = new Map(then.columns.map(({ name, id }) => [id, idsByName.get(name) as ColumnId]))
  if ([...ids].every(([from, to]) => from === to)) return hidden
  return {
    touches: () => true,
    filterAt: (bytes, at) => {
      const row = hidden === null ? decodeRow(new ByteReader(bytes, at)) : hidden.filterAt(bytes, at)
      return row === null ? null : renumbered(row, ids)
    },
  }
}

/** In another cluster, another table can have the same id. */
function isSame(then: TableDescriptor, now: TableDescriptor): boolean {
  return then.id === now.id && then.uuid === now.uuid
}

function renumbered(row: Row, ids: ReadonlyMap<ColumnId, ColumnId>): Row {
  const moved = <T extends { readonly column: ColumnId }>(part: T): T => ({
    ...part,
    column: ids.get(part.column) as ColumnId,
  })
  return {
    ...row,
    cells: row.cells.map(moved).sort(compareCellPositions),
    complexDeletions: row.complexDeletions.map(moved).sort((a, b) => a.column - b.column),
  }
}
