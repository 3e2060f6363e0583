// IS NOT NULL on a column outside a view's key. Cassandra accepts such a condition and ignores it. So does a view that
// Cassandra would accept; every other view applies it.
//
// A view with aliases or expressions, a join and a view on a view get their own conditions as filters when their WHERE
// clause is compiled. For the others the answer depends on the whole definition, options included, so it is given here
// from the finished descriptor.
import { isMultiCell } from "../../data/cql-type.ts"
import type { ColumnDescriptor, KeyspaceDescriptor, TableDescriptor, ViewDescriptor } from "../../data/schema.ts"
import { hiddenName } from "../schema/view-columns.ts"
import { whereConditions } from "../schema/where-text.ts"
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
  return notInContext(table, requiredColumns(table, base))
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
  const applicable = requiredColumns(root, base).filter(isFilterable)
  const missing = notInContext(table, applicable)
  const whereClause = root === table ? withoutInapplicable(view, base) : view.whereClause
  if (missing.length === 0 && whereClause === view.whereClause) return table
  const added = missing.map(({ name, type }, index): ColumnDescriptor => ({
    id: table.nextColumnId + index, name: hiddenName("context", name), type,
    kind: "regular", position: -1, reversed: false, hidden: "context",
  }))
  return {
    ...table,
    columns: [...table.columns, ...added],
    nextColumnId: table.nextColumnId + added.length,
    view: {
      ...view,
      whereClause,
      filters: [...view.filters, ...missing.map(({ id }) => notNull(id))],
      context: [...view.context, ...missing.map(({ id }, index) => ({ base: id, view: table.nextColumnId + index }))],
    },
  }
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
function notInContext({ view }: TableDescriptor, columns: readonly ColumnDescriptor[]): ColumnDescriptor[] {
  const context = new Set(view?.context.map(({ base }) => base))
  return columns.filter(({ id }) => !context.has(id))
}

/**
 * A stored view may name a column that no filter can be on: a static one, a non-frozen one, or one that was dropped.
 * CREATE refuses such a condition, so DESCRIBE must not print it.
 */
function withoutInapplicable({ written, whereClause }: ViewDescriptor, base: TableDescriptor): string {
  if (written !== undefined) return whereClause
  const names = new Set(base.columns.filter((each) => isInKey(each) || isFilterable(each)).map(({ name }) => name))
  const kept = whereConditions(whereClause).filter(({ column, isNotNull }) => !isNotNull || names.has(column))
  return kept.map(({ text }) => text).join(" AND ")
}

function isFilterable({ kind, type }: ColumnDescriptor): boolean {
  return kind === "regular" && !isMultiCell(type)
}

function isInKey({ kind }: ColumnDescriptor): boolean {
  return kind === "partition_key" || kind === "clustering"
}
