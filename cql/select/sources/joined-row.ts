// Builds a row of a view with JOIN, from one stored row of each side. Their cells are preserved, so TTLs,
// write times and collections behave as in a table.
import { writtenPartitionKey } from "../../../data/schema/key-forms.ts"
import { partitionKeyValues } from "../../../data/ring/partition-key.ts"
import { CELL_KIND, type Cell, type Row } from "../../../data/rows/row.ts"
import { MISSING_VALUE, decodeClustering, encodeClustering } from "../../../data/rows/row-format.ts"
import type {
  ColumnId,
  ColumnSchema,
  Schema,
  TableSchema,
  ViewDescriptor,
  ViewJoin,
} from "../../../data/schema/schema.ts"
import { Buffer } from "../../../runtime/pure.ts"
import type { SideRow } from "./join-sides.ts"
import { splitClustering } from "./join-slices.ts"
import { joinSides, sideIndex } from "../../../data/views/join-sides.ts"
import { resolveTable } from "../../../data/schema/resolve-schema.ts"
import { lookupIn } from "../../../data/views/stages.ts"
import { antiJoinedSides } from "../../views/plan/anti-joins.ts"
import { decodeView } from "../../views/plan/decode.ts"
import { operatorsIn } from "../../views/plan/operator.ts"
import { nodesIn } from "../../terms/expression-tree.ts"
import type { SourceQuery } from "../run/select-definition.ts"
import { ReadCondition } from "../run/read-condition.ts"
import { JoinBounds } from "./join-bounds.ts"
import { quoteIdentifier } from "../../../data/types/type-name.ts"
import { isNullIfEmpty } from "../../../data/views/empty-values.ts"

/** A join definition and the tables that store its sides. */
export interface JoinTables {
  /** The regular columns of a joined row, by their ascending ids, and the columns of the sides that have them. */
  readonly values: readonly { readonly shown: ColumnId; readonly side: number; readonly stored: ColumnSchema }[]
  /** False if nothing reads the write times of the joined cells. */
  readonly keepsTimes: boolean
  readonly left: TableSchema
  /** In the order of FROM, starting with `left`. */
  readonly sides: readonly SideTable[]
  /** If true, slices are positions, in which the nulls of a LEFT JOIN come first. Otherwise no slice includes a null. */
  readonly sortsNulls?: boolean
}

export interface SideTable {
  readonly table: TableSchema
  readonly isOuter: boolean
  /** True if the view has only the rows without a match on this side. */
  readonly isAnti: boolean
  /** Tests a row that is joined up to this side. Null if all rows of the partition match. */
  readonly match: ReadCondition | null
  /** Limits the side by the rows of the earlier ones, or the first side by a row of the second. */
  readonly bounds: JoinBounds | null
}

/** Returns the tables of a joined view, whose own table stores the left side. */
export function joinTables(left: TableSchema, schema: Schema, query: SourceQuery): JoinTables {
  const join = left.view?.join as ViewJoin
  const plan = decodeView(left.descriptor, lookupIn(schema))
  const sides = sideTables(left, schema)
  const values = join.origins.flatMap(({ shown, side: name, stored }) => {
    const side = sideIndex(name)
    return join.columns[shown]?.kind === "regular"
      ? { shown, side, stored: sides[side]?.table.columnById[stored] as ColumnSchema }
      : []
  })
  const readsCells = operatorsIn(plan)
    .flatMap(({ expressions }) => expressions.flatMap(nodesIn))
    .some(({ kind }) => kind === "cellAttribute")
  return { values, left, sides, keepsTimes: readsCells || query.selection.needsCells || query.filterColumns.length > 0 }
}

export function sideTables(left: TableSchema, schema: Schema): SideTable[] {
  const { columns, matches, origins } = (left.view as ViewDescriptor).join as ViewJoin
  const rows = resolveTable({ ...left.descriptor, columns, nextColumnId: columns.length, view: null })
  const anti = antiJoinedSides(decodeView(left.descriptor, lookupIn(schema)))
  const stored = joinSides(left)
  const where = rows.hidden.find(({ hidden }) => hidden === "condition")
  // A row of an earlier stage raises its error even if a condition discards it.
  const maySkipRows = !stored.some(({ base }) =>
    schema.tableById(base)?.hidden.some(({ hidden }) => hidden === "failure"),
  )
  return stored.map(({ table: id, isOuter }, index) => {
    const table = index === 0 ? left : (schema.tableById(id) as TableSchema)
    const match = rows.columnById[matches?.find(({ side }) => side === index)?.column ?? -1] ?? undefined
    const condition = isOuter ? match : where
    const own = origins.filter(({ side }) => sideIndex(side) === index)
    const known = origins.filter(({ side }) =>
      index === 0 ? sideIndex(side) === 1 && stored[1]?.isOuter === false : sideIndex(side) < index,
    )
    const isKey = (column: ColumnId): boolean =>
      own.some((each) => each.shown === column && each.stored === table.clustering[0]?.id)
    const isKnown = (column: ColumnId): boolean => known.some(({ shown }) => shown === column)
    return {
      table,
      isOuter,
      isAnti: anti.includes(index),
      match: match === undefined ? null : new ReadCondition(rows, match),
      bounds: maySkipRows && condition !== undefined ? JoinBounds.of({ table, rows, condition, isKey, isKnown }) : null,
    }
  })
}

/** Describes the slices that a read takes of the sides, for EXPLAIN. */
export function boundsTexts(sides: readonly SideTable[]): string[] {
  return joinSides((sides[0] as SideTable).table).flatMap(({ alias }, at) =>
    (at === 0 ? leftBounds(sides) : sides[at]?.bounds) === null
      ? []
      : `only the slices of ${quoteIdentifier(alias)} that the join's comparisons select${at === 0 ? ", if it names the partition" : ""}`,
  )
}

/** Limiting the first side takes all rows of the second, so it is done only if the second has no limits itself. */
export function leftBounds([left, right]: readonly SideTable[]): JoinBounds | null {
  return right?.bounds === null ? (left as SideTable).bounds : null
}

const NO_TIMESTAMP = { timestampHigh: 0, timestampLow: 0, ttlSeconds: 0, expiresAt: 0 }

/**
 * Builds the joined row. A side's row is null if a LEFT JOIN found no match. REQUIRES: the rows are merged, live and from
 * the partition `key`.
 */
export function joinedRow(tables: JoinTables, key: Buffer, rows: readonly (SideRow | null)[]): Row {
  const cells: Cell[] = []
  for (const { shown, side, stored } of tables.values) {
    const row = rows[side]?.row
    if (row === undefined) continue
    if (stored.kind !== "regular") {
      const { table } = tables.sides[side] as SideTable
      const values =
        stored.kind === "clustering"
          ? decodeClustering(row.clustering)
          : partitionKeyValues(table, writtenPartitionKey(table, key, row.clustering))
      cells.push(timelessCell(shown, values[stored.position] as Buffer))
      continue
    }
    for (const cell of row.cells) {
      if (cell.column !== stored.id || (cell.value?.length === 0 && isNullIfEmpty(tables.left.view, stored))) continue
      const isTimeless = !tables.keepsTimes && cell.kind === CELL_KIND.plain && cell.path === null
      cells.push(isTimeless ? timelessCell(shown, cell.value) : { ...cell, column: shown })
    }
  }
  const clustering = joinedClustering(tables, rows)
  return { isStatic: false, clustering, marker: NO_TIMESTAMP, deletion: null, complexDeletions: [], cells }
}

/** A row of such cells is SIMPLE (data/rows/row-format.ts), so readers take its values without decoding it. */
function timelessCell(column: ColumnId, value: Cell["value"]): Cell {
  return {
    column,
    path: null,
    kind: CELL_KIND.plain,
    timestampHigh: 0,
    timestampLow: 0,
    ttlSeconds: 0,
    expiresAt: 0,
    value,
  }
}

/**
 * Concatenates the clusterings. If the partition key is stored normalized (data/schema/key-forms.ts), the left clustering
 * may end with an extra component that holds the key's original bytes. That component moves to the very end. The
 * components of an unmatched side are missing, and so read as null.
 */
function joinedClustering({ left, sides }: JoinTables, rows: readonly (SideRow | null)[]): Uint8Array {
  const isNormalized = left.keyForms.partition !== null
  const parts = sides.map(({ table }, side) => {
    const clustering = rows[side]?.row.clustering ?? encodeClustering(table.clustering.map(() => MISSING_VALUE))
    return isNormalized ? splitClustering(table, clustering)[0] : clustering
  })
  if (isNormalized && rows[0] !== null) parts.push(splitClustering(left, (rows[0] as SideRow).row.clustering)[1])
  return parts.reduce((all, part) => (all.length === 0 ? part : part.length === 0 ? all : Buffer.concat([all, part])))
}
