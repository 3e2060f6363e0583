// IS NOT NULL on a column outside a view's key. Cassandra accepts such a condition and ignores it. So does a view that
// Cassandra would accept; every other view applies it.
//
// A view with aliases or expressions, a join and a view on a view get their own conditions as filters when their WHERE
// clause is compiled. For the others the answer depends on the whole definition, options included, so it is given here
// from the finished descriptor.
//
// No view can apply a condition on a static column. CREATE refuses it; a stored view keeps it in its text.
import { isMultiCell } from "../../data/cql-type.ts"
import type {
  ColumnDescriptor,
  HiddenRole,
  KeyspaceDescriptor,
  TableDescriptor,
  ViewDescriptor,
} from "../../data/schema.ts"
import { hiddenName } from "./view-columns.ts"
import { whereConditions } from "./where-text.ts"
import { tableWithId } from "./view-dependencies.ts"
import { notNull } from "./view-source.ts"

/** Whether the view uses none of the extensions. */
export function isCassandraView({ view, columns }: TableDescriptor, base: TableDescriptor): boolean {
  const { written, groups, join, partOf, maintenance, newKeyColumns, filters, whereClause } = view as ViewDescriptor
  if ((written ?? groups ?? join ?? partOf ?? maintenance) !== undefined || newKeyColumns.length > 1) return false
  const baseKey = new Set(base.columns.filter(isInKey).map(({ id }) => id))
  if (!filters.every(({ column }) => baseKey.has(column))) return false
  const restricted = new Set(whereConditions(whereClause).map(({ column }) => column))
  return columns.filter(isInKey).every(({ name }) => restricted.has(name))
}

/** The columns of the base that the view's own WHERE clause requires to be non-null, without any effect so far. */
export function ignoredColumns(table: TableDescriptor, base: TableDescriptor): ColumnDescriptor[] {
  return unfiltered(table, requiredColumns(table, base))
}

/**
 * The view with a filter for each IS NOT NULL that it has to apply, in its own WHERE clause or in that of the view it
 * selects from. Returns the same object if there is nothing to change. REQUIRES: the view has no join.
 */
export function withNotNullFilters(keyspace: KeyspaceDescriptor, table: TableDescriptor): TableDescriptor {
  const view = table.view as ViewDescriptor
  const base = tableWithId(keyspace, view.baseTable)
  const root = rootOf(keyspace, table)
  if (isCassandraView(root, base)) return table
  const missing = unfiltered(table, requiredColumns(root, base)).filter(({ kind }) => kind === "regular")
  if (missing.length === 0) return table
  const held = new Set([...view.selected, ...view.virtual].map((pair) => pair.base))
  const stored = missing.filter(({ id, type }) => !isMultiCell(type) || !held.has(id))
  const added = stored.map(({ name, type }, index): ColumnDescriptor => {
    const hidden = isMultiCell(type) ? "virtual" : "context"
    const id = table.nextColumnId + index
    return { id, name: hiddenName(hidden, name), type, kind: "regular", position: -1, reversed: false, hidden }
  })
  const pairsOf = (role: HiddenRole): ViewDescriptor["context"] =>
    stored.flatMap(({ id }, index) =>
      added[index]?.hidden === role ? [{ base: id, view: table.nextColumnId + index }] : [],
    )
  return {
    ...table,
    columns: [...table.columns, ...added],
    nextColumnId: table.nextColumnId + added.length,
    view: {
      ...view,
      filters: [...view.filters, ...missing.map(({ id }) => notNull(id))],
      context: [...view.context, ...pairsOf("context")],
      virtual: [...view.virtual, ...pairsOf("virtual")],
    },
  }
}

/** Whether the view has IS NOT NULL on a non-frozen column as a filter, which earlier releases cannot read. */
export function hasNonFrozenFilter(keyspace: KeyspaceDescriptor, { view }: TableDescriptor): boolean {
  const filtered = new Set(view?.filters.map(({ column }) => column))
  const { columns } = tableWithId(keyspace, (view as ViewDescriptor).baseTable)
  return filtered.size > 0 && columns.some(({ id, type }) => filtered.has(id) && isMultiCell(type))
}

/** The view at the bottom of a chain of views on views: the one that selects from the base table. */
function rootOf(keyspace: KeyspaceDescriptor, table: TableDescriptor): TableDescriptor {
  let root = table
  while (root.view?.written !== undefined && root.view.written.from !== root.view.baseTable) {
    root = tableWithId(keyspace, root.view.written.from)
  }
  return root
}

/** Empty for a view with a written definition, whose conditions are all filters and may name aliases. */
function requiredColumns({ view }: TableDescriptor, base: TableDescriptor): ColumnDescriptor[] {
  if (view === null || view.written !== undefined) return []
  const conditions = whereConditions(view.whereClause)
  const names = new Set(conditions.filter(({ isNotNull }) => isNotNull).map(({ column }) => column))
  return base.columns.filter((column) => !isInKey(column) && names.has(column.name))
}

/** A view has no row whose context lacks a cell, so context columns need no further filter. */
function unfiltered({ view }: TableDescriptor, columns: readonly ColumnDescriptor[]): ColumnDescriptor[] {
  const { context, filters } = view as ViewDescriptor
  const applied = new Set([...context.map(({ base }) => base), ...filters.map(({ column }) => column)])
  return columns.filter(({ id }) => !applied.has(id))
}

function isInKey({ kind }: ColumnDescriptor): boolean {
  return kind === "partition_key" || kind === "clustering"
}
