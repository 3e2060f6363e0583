// Builds a row of a view that joins two tables, from one stored row of each side. Their cells are preserved, so TTLs,
// write times and collections behave as in a table.
import { writtenPartitionKey } from "../../data/key-forms.ts"
import { partitionKeyValues } from "../../data/partition-key.ts"
import { CELL_KIND, type Cell, type Row } from "../../data/row.ts"
import { decodeClustering } from "../../data/row-format.ts"
import type { ColumnSchema, Schema, TableSchema, ViewJoin } from "../../data/schema.ts"
import { Buffer } from "../../runtime/pure.ts"
import { splitClustering } from "./join-slices.ts"

/** A join definition and the tables that store its two sides. */
export interface JoinTables {
  readonly join: ViewJoin
  readonly left: TableSchema
  readonly right: TableSchema
}

/** Returns the tables of a joined view, or null if `left` is not one. The view's own table stores the left side. */
export function joinTables(left: TableSchema, schema: Schema): JoinTables | null {
  const join = left.view?.join
  return join === undefined ? null : { join, left, right: schema.tableById(join.right) as TableSchema }
}

const NO_TIMESTAMP = { timestampHigh: 0, timestampLow: 0, ttlSeconds: 0, expiresAt: 0 }

/**
 * Builds the joined row. `right` is null if a LEFT JOIN found no match. REQUIRES: the rows are merged, live and from
 * the partition `key`.
 */
export function joinedRow(tables: JoinTables, key: Buffer, left: Row, right: Row | null): Row {
  const { columns, origins } = tables.join
  const cells: Cell[] = []
  // `shown` is a column's id in the joined row, and `stored` its id in the table of its side.
  for (const { shown, side, stored } of origins) {
    const row = side === "left" ? left : right
    if (row === null || columns[shown]?.kind !== "regular") continue
    const { kind, position } = tables[side].columnById[stored] as ColumnSchema
    if (kind === "regular") {
      for (const cell of row.cells) if (cell.column === stored) cells.push({ ...cell, column: shown })
    } else {
      const values =
        kind === "clustering"
          ? decodeClustering(row.clustering)
          : partitionKeyValues(tables[side], writtenPartitionKey(tables[side], key, row.clustering))
      cells.push({
        column: shown,
        path: null,
        kind: CELL_KIND.plain,
        ...NO_TIMESTAMP,
        value: values[position] as Buffer,
      })
    }
  }
  const clustering = joinedClustering(tables, left.clustering, right?.clustering ?? null)
  return { isStatic: false, clustering, marker: NO_TIMESTAMP, deletion: null, complexDeletions: [], cells }
}

/**
 * Concatenates the two clusterings. If the partition key is stored normalized (data/key-forms.ts), the left clustering
 * may end with an extra component that holds the key's original bytes. That component moves to the very end.
 */
function joinedClustering(tables: JoinTables, left: Uint8Array, right: Uint8Array | null): Uint8Array {
  if (right === null) return left
  if (tables.left.keyForms.partition === null) return Buffer.concat([left, right])
  const [ofLeft, written] = splitClustering(tables.left, left)
  return Buffer.concat([ofLeft, splitClustering(tables.right, right)[0], written])
}
