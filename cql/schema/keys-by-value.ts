// GROUP BY and JOIN ... ON compare by value: 1.5 and 1.50 are one group, and they join (data/key-forms.ts).
//
// Clustering columns compare by value anyway. A column of the view's partition key is listed in `equalForms.joined`, so
// that its key form names the partition.
import type {
  ColumnDescriptor,
  ColumnId,
  TableDescriptor,
  ViewDescriptor,
  ViewEqualForms,
  ViewGroups,
} from "../../data/schema.ts"
import { keyFormOf } from "../../data/types/key-form.ts"
import { hiddenName } from "./view-columns.ts"

/** One side of a join: its rows by the joined columns, and the table that they come from. */
export interface Side {
  readonly rows: TableDescriptor
  readonly base: TableDescriptor
}

const NO_FORMS: ViewEqualForms = { joined: [], apart: [] }

/**
 * The view with all grouping columns compared by value. Returns the same object if they are already.
 *
 * The partitions 1.5 and 1.50 of the base hold different rows, which need different entries within their common group.
 * So a grouping column from the base's partition key is repeated at the end of the clustering, where its bytes count.
 */
export function withGroupsByValue(table: TableDescriptor, base: TableDescriptor): TableDescriptor {
  const view = table.view as ViewDescriptor
  const { keyColumns, equalForms = NO_FORMS } = view
  const count = (view.groups as ViewGroups).columns.filter(({ kind }) => kind !== "regular").length
  const grouping = table.columns.filter(({ id, type }) => id < count && keyFormOf(type) !== null)
  const repeated = grouping.filter(
    ({ id }) =>
      holdsPartitionKey({ rows: table, base }, id) && keyColumns.lastIndexOf(keyColumns[id] as ColumnId) === id,
  )
  const partition = grouping.filter(({ kind }) => kind === "partition_key").map(({ id }) => id)
  if (repeated.length === 0) return withJoined(table, partition)
  const apart = [
    ...equalForms.apart.filter((id) => id >= count),
    ...repeated.map((_, index) => keyColumns.length + index),
  ]
  const longer = withRepeatedKeyColumns(table, repeated)
  return { ...longer, view: { ...(longer.view as ViewDescriptor), equalForms: { joined: partition, apart } } }
}

/**
 * The joined columns whose type has several encodings of a value, as ids of both sides' rows. A column is joined by its
 * bytes if it is part of the partition key of either table, since that is how WHERE compares it there.
 */
export function joinedColumnsWithForms(left: Side, right: Side): { byValue: ColumnId[]; byBytes: ColumnId[] } {
  const ids = left.rows.columns
    .filter(({ kind, type }) => kind === "partition_key" && keyFormOf(type) !== null)
    .map(({ id }) => id)
  const isByBytes = (id: ColumnId): boolean => holdsPartitionKey(left, id) || holdsPartitionKey(right, id)
  return { byValue: ids.filter((id) => !isByBytes(id)), byBytes: ids.filter(isByBytes) }
}

/** The view with these columns of its partition key compared by value. Returns the same object if they are already. */
export function withJoined(table: TableDescriptor, ids: readonly ColumnId[]): TableDescriptor {
  const view = table.view as ViewDescriptor
  const { joined, apart } = view.equalForms ?? NO_FORMS
  if (ids.every((id) => joined.includes(id))) return table
  const all = [...new Set([...joined, ...ids])].toSorted((a, b) => a - b)
  return { ...table, view: { ...view, equalForms: { joined: all, apart } } }
}

/** `id`: of a key column of the rows. The right side of a join may be its table, by its own partition key. */
function holdsPartitionKey({ rows, base }: Side, id: ColumnId): boolean {
  const held = rows.view?.keyColumns[id]
  return rows.view === null || base.columns.some((column) => column.id === held && column.kind === "partition_key")
}

/** The ids of key columns are their indexes in the key, so the ids of all other columns move up. */
function withRepeatedKeyColumns(table: TableDescriptor, repeated: readonly ColumnDescriptor[]): TableDescriptor {
  const view = table.view as ViewDescriptor
  const keyLength = view.keyColumns.length
  const moved = (id: ColumnId): ColumnId => (id < keyLength ? id : id + repeated.length)
  const movedPairs = (pairs: ViewDescriptor["selected"]): ViewDescriptor["selected"] =>
    pairs.map((pair) => ({ ...pair, view: moved(pair.view) }))
  const key = table.columns.filter(({ id }) => id < keyLength)
  const position = key.filter(({ kind }) => kind === "clustering").length
  const added = repeated.map((column, index): ColumnDescriptor => ({
    ...column,
    id: keyLength + index,
    name: hiddenName("source", column.name),
    kind: "clustering",
    position: position + index,
    reversed: false,
  }))
  const others = table.columns
    .filter(({ id }) => id >= keyLength)
    .map(({ computed, ...column }) => ({
      ...column,
      id: moved(column.id),
      ...(computed === undefined ? {} : { computed: { ...computed, sources: computed.sources.map(moved) } }),
    }))
  return {
    ...table,
    columns: [...key, ...added, ...others],
    nextColumnId: moved(table.nextColumnId),
    view: {
      ...view,
      keyColumns: [...view.keyColumns, ...repeated.map(({ id }) => view.keyColumns[id] as ColumnId)],
      selected: movedPairs(view.selected),
      context: movedPairs(view.context),
      virtual: movedPairs(view.virtual),
      witness: moved(view.witness),
    },
  }
}
