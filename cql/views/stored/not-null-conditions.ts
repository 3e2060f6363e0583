// Handles IS NOT NULL on a column outside a view's key. Cassandra accepts such a condition and ignores it. For
// compatibility, a view that Cassandra would accept ignores it too; every other view applies it as a filter.
//
// For views with aliases or expressions, joins, and views on views, the conditions become filters when the WHERE clause
// is compiled. For other views, the decision depends on the whole definition, including its options, so it is made here
// from the finished descriptor.
//
// No view can apply a condition on a static column. CREATE rejects it where it would have to be applied, and an
// existing view keeps it only in its WHERE text.
import { isMultiCell } from "../../../data/types/cql-type.ts"
import type {
  ColumnDescriptor,
  HiddenRole,
  KeyspaceDescriptor,
  TableDescriptor,
  ViewDescriptor,
} from "../../../data/schema/schema.ts"
import { hiddenName } from "../../catalog/columns.ts"
import { storedRelations } from "../../language/parse-relations.ts"
import { tableWithId } from "./dependencies.ts"
import { notNull } from "./source.ts"
import { hasExpressions, isCassandraView, isInKey } from "../plan/cassandra-views.ts"
import { maintenanceOf } from "../../../data/views/view-maintenance.ts"

/** Returns the base columns on which the view's own WHERE clause has an IS NOT NULL that the view does not apply. */
export function ignoredColumns(table: TableDescriptor, base: TableDescriptor): ColumnDescriptor[] {
  return unfiltered(table, requiredColumns(table, base))
}

/**
 * Returns the view with a filter for each IS NOT NULL that it must apply, whether from its own WHERE clause or from
 * that of the view it selects from. Returns the same object if nothing is missing. REQUIRES: the view has no join.
 */
export function withNotNullFilters(keyspace: KeyspaceDescriptor, table: TableDescriptor): TableDescriptor {
  const view = table.view as ViewDescriptor
  const base = tableWithId(keyspace, view.baseTable)
  const root = rootOf(keyspace, table)
  if (isCassandraView(root, base)) return table
  const missing = unfiltered(table, requiredColumns(root, base)).filter(({ kind }) => kind === "regular")
  if (missing.length === 0) return table
  // A filter needs the column's cells in the view. They go into a hidden column: a context column or, for a non-frozen
  // column that the view lacks, a virtual column, which stores cells without values (emit/columns.ts).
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

/**
 * Makes a view that was written in SQL apply its IS NOT NULL conditions, even if Cassandra would accept its normalized
 * definition. It gets explicit maintenance options, which DESCRIBE prints, so that its output has the same meaning.
 */
export function withSqlNotNull(table: TableDescriptor, base: TableDescriptor): TableDescriptor {
  const { view } = table
  if (view?.needsSqlViews !== true || !isCassandraView(table, base) || ignoredColumns(table, base).length === 0)
    return table
  return { ...table, view: { ...view, maintenance: maintenanceOf(table) } }
}

/** Returns true if the view filters by IS NOT NULL on a non-frozen column. */
export function hasNonFrozenFilter(keyspace: KeyspaceDescriptor, { view }: TableDescriptor): boolean {
  const filtered = new Set(view?.filters.map(({ column }) => column))
  const { columns } = tableWithId(keyspace, (view as ViewDescriptor).baseTable)
  return filtered.size > 0 && columns.some(({ id, type }) => filtered.has(id) && isMultiCell(type))
}

/** Follows a chain of views on views, and returns the view that selects directly from the base table. */
function rootOf(keyspace: KeyspaceDescriptor, table: TableDescriptor): TableDescriptor {
  let root = table
  while (root.view?.written !== undefined && root.view.written.from !== root.view.baseTable) {
    root = tableWithId(keyspace, root.view.written.from)
  }
  return root
}

/**
 * Returns the non-key base columns that have IS NOT NULL in the view's WHERE clause. The result is empty for a view
 * with aliases, expressions or a parent view, whose conditions are all filters already and may refer
 * to aliases.
 */
function requiredColumns(table: TableDescriptor, base: TableDescriptor): ColumnDescriptor[] {
  const { view } = table
  if (view === null || hasExpressions(table)) return []
  const conditions = storedRelations(view.whereClause)
  const names = new Set(conditions.filter(({ isNotNull }) => isNotNull).map(({ column }) => column.text))
  return base.columns.filter((column) => !isInKey(column) && names.has(column.name))
}

/**
 * Returns those of `columns` that the view does not yet require to be non-null. Context columns, the regular base
 * columns that determine a view row's key and filter, need no filter: the row is visible only while all of them are
 * live.
 */
function unfiltered({ view }: TableDescriptor, columns: readonly ColumnDescriptor[]): ColumnDescriptor[] {
  const { context, filters } = view as ViewDescriptor
  const applied = new Set([...context.map(({ base }) => base), ...filters.map(({ column }) => column)])
  return columns.filter(({ id }) => !applied.has(id))
}
