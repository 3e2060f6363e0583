// Adjusts view descriptors so that GROUP BY and JOIN ... ON compare by value instead of by bytes: 1.5 and 1.50 fall
// into one group, and they join.
//
// Clustering columns are compared by value unless they are listed in `equalForms.apart`. Partition key columns are
// compared by bytes unless they are listed in `equalForms.joined`, which despite its name also applies to GROUP BY. The
// partition is then identified by the key form, the single encoding that equal values share (data/schema/key-forms.ts).
import type {
  ColumnDescriptor,
  ColumnId,
  HiddenRole,
  TableDescriptor,
  ViewDescriptor,
  ViewEqualForms,
  ViewGroups,
} from "../../../data/schema/schema.ts"
import type { CqlType } from "../../../data/types/cql-type.ts"
import { keyFormOf } from "../../../data/types/key-form.ts"
import { hiddenName } from "../../catalog/columns.ts"
import type { TableLookup } from "../../../data/views/stages.ts"
import { isWrapperType } from "../../functions/key-functions.ts"
import { directParts } from "../../values/types.ts"
import { typeName } from "../../../data/types/type-name.ts"
import { isKeyByBytes } from "../../../data/schema/key-forms.ts"

/**
 * One side of a join. `rows` is the view or table that holds its rows by the join columns, and `base` is their source
 * table.
 */
export interface Side {
  readonly rows: TableDescriptor
  readonly base: TableDescriptor
}

const NO_FORMS: ViewEqualForms = { joined: [], apart: [] }

/**
 * Returns the view with all GROUP BY columns compared by value, or the same object if they already are.
 *
 * In the base table, the partitions 1.5 and 1.50 hold different rows, which must remain separate view rows within their
 * common group. A GROUP BY column from the base partition key is therefore repeated at the end of the clustering, where
 * it is compared by bytes.
 */
export function withGroupsByValue(table: TableDescriptor, base: TableDescriptor): TableDescriptor {
  const view = table.view as ViewDescriptor
  const count = (view.groups as ViewGroups).columns.filter(({ kind }) => kind !== "regular").length
  return withKeyPrefixByValue(table, base, count, null)
}

/** Like `withGroupsByValue`, for the first `count` key columns of any view. Repeated columns get the role `hidden`. */
export function withKeyPrefixByValue(
  table: TableDescriptor,
  base: TableDescriptor,
  count: number,
  hidden: HiddenRole | null,
): TableDescriptor {
  const { keyColumns, equalForms = NO_FORMS } = table.view as ViewDescriptor
  const grouping = table.columns.filter(({ id, type }) => id < count && keyFormOf(type) !== null)
  const repeated = grouping.filter(
    ({ id }) =>
      holdsPartitionKey({ rows: table, base }, id) && keyColumns.lastIndexOf(keyColumns[id] as ColumnId) === id,
  )
  const partition = grouping.filter(({ kind }) => kind === "partition_key").map(({ id }) => id)
  if (repeated.length === 0) return withPartitionKeyByValue(table, partition)
  const apart = [
    ...equalForms.apart.filter((id) => id >= count),
    ...repeated.map((_, index) => keyColumns.length + index),
  ]
  const longer = withRepeatedKeyColumns(
    table,
    repeated.map((column) => ({ ...column, hidden })),
  )
  return { ...longer, view: { ...(longer.view as ViewDescriptor), equalForms: { joined: partition, apart } } }
}

/**
 * Returns the join columns whose type has several encodings of one value, split by how they are compared. The ids are
 * valid in the rows of all sides. A column is joined by bytes if it is in the partition key of any table, because
 * WHERE compares it that way there.
 */
export function joinedColumnsWithForms(sides: readonly Side[]): { byValue: ColumnId[]; byBytes: ColumnId[] } {
  const ids = (sides[0] as Side).rows.columns
    .filter(({ kind, type }) => kind === "partition_key" && keyFormOf(type) !== null)
    .map(({ id }) => id)
  const isByBytes = (id: ColumnId): boolean => sides.some((side) => holdsPartitionKey(side, id))
  return { byValue: ids.filter((id) => !isByBytes(id)), byBytes: ids.filter(isByBytes) }
}

/**
 * Returns a plain view in which a lookup by key finds all encodings of a value. Other views group or join their keys by
 * value already.
 */
export function withLookupsByValue(views: TableDescriptor[], byId: TableLookup): TableDescriptor[] {
  const table = views[0] as TableDescriptor
  const { groups, join, ranking, union, baseTable } = table.view as ViewDescriptor
  if ((groups ?? join ?? ranking ?? union) !== undefined) return views
  const side = { rows: table, base: byId(baseTable) }
  const byBytes = table.columns.filter(
    ({ id, kind, type, hidden }) =>
      (kind === "partition_key" || (kind === "clustering" && holdsPartitionKey(side, id))) &&
      hidden === null &&
      needsKeyForm(type),
  )
  const count = byBytes.reduce((most, { id }) => Math.max(most, id + 1), 0)
  if (count === 0) return views
  return views.with(0, withKeyPrefixByValue(table, side.base, count, "source"))
}

/** A key form doubles the cost of an update. Drivers encode a boolean in only one way, and a read looks up both zeros. */
function needsKeyForm(type: CqlType): boolean {
  return keyFormOf(type) !== null && !isWrapperType(type) && !["boolean", "float", "double"].includes(typeName(type))
}

/** Returns a plain view, or the branches of a union, with the wrappers in the partition key compared by value. */
export function withWrappersByValue(views: TableDescriptor[], byId: TableLookup): TableDescriptor[] {
  const { view, columns } = views[0] as TableDescriptor
  if ((view?.groups ?? view?.join ?? view?.ranking) !== undefined) return views
  const ids = columns
    .filter(({ kind, type }) => kind === "partition_key" && isWrapperType(type) && keyFormOf(type) !== null)
    // Drivers encode a boolean in only one way, so it is not worth the cost.
    .filter(({ type }) => directParts(type).some((part) => typeName(part) !== "boolean"))
    .map(({ id }) => id)
    .filter((id) => !views.some((rows) => holdsPartitionKey({ rows, base: byId(rows.view?.baseTable ?? 0) }, id)))
  return views.map((each) => withPartitionKeyByValue(each, ids))
}

/** Returns the view with the given partition key columns compared by value, or the same object if they already are. */
export function withPartitionKeyByValue(table: TableDescriptor, ids: readonly ColumnId[]): TableDescriptor {
  const view = table.view as ViewDescriptor
  const { joined, apart } = view.equalForms ?? NO_FORMS
  if (ids.every((id) => joined.includes(id))) return table
  const all = [...new Set([...joined, ...ids])].toSorted((a, b) => a - b)
  return { ...table, view: { ...view, equalForms: { joined: all, apart } } }
}

/**
 * Returns true if the key column `id` of `rows` comes from the base table's partition key. That is always the case for
 * a right side that is the table itself, since it is joined by its own partition key. Key forms do not count, and a
 * partition key that a stage has made a clustering column does.
 */
export function holdsPartitionKey({ rows, base }: Side, id: ColumnId): boolean {
  if (rows.view === null) return rows.columns[id]?.isKeyForm !== true
  const held = rows.view.keyColumns[id]
  return [...base.columns, ...(rows.view.unnest?.columns ?? [])].some(
    (column) => column.id === held && isKeyByBytes(column),
  )
}

/**
 * Appends copies of the `repeated` columns to the clustering. A key column's id is its index in the key, so the ids of
 * all non-key columns are shifted up.
 */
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
