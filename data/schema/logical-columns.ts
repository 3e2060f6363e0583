// The columns of the logical schema (logical-schema.ts). A view also stores columns that its query does not select. In
// particular, its key holds a column `x` that can be null as a wrapper, `x$key` (cql/views/plan/nullable-keys.ts).
import type { CqlType } from "../types/cql-type.ts"
import { isHidden } from "./logical-schema.ts"
import type { ColumnDescriptor, ColumnSchema, Schema, TableDescriptor, TableSchema } from "./schema.ts"
import { shownTable } from "./shown-table.ts"
import { lookupIn, upstreamOf } from "../views/stages.ts"
import { labelledKeyColumns } from "../entries/view-elements.ts"
import { resolveTable } from "./resolve-schema.ts"

/** Returns the columns of `SELECT *`. One that the key holds in a wrapper has the wrapper's kind. */
export function userColumns(table: TableSchema): readonly ColumnSchema[] {
  const { columns, columnByName, view } = shownTable(table)
  if (view?.listed === undefined) return columns
  return view.listed.map((name) => {
    const key = view.wrappedColumns?.find(({ column }) => column === name)?.key ?? name
    const { kind, position } = columnByName.get(key) as ColumnSchema
    return { ...(columnByName.get(name) as ColumnSchema), kind, position }
  })
}

/** Whether the compiler made this column up for a key. */
export function isAddedKey({ name, type }: ColumnDescriptor): boolean {
  return name.includes("$key") && (name.endsWith("$key") || (type.kind === "tuple" && type.isWrapper === true))
}

/**
 * Returns the table for drivers' metadata, which has the key that the view declares. A column takes the place of its
 * wrapper in the key. Other added columns remain only in the partition key, without which a driver cannot scan the view.
 * `declaredClustering` is the number of clustering columns in the view's PRIMARY KEY, if the compiler may have added more.
 */
export function driversTable(table: TableSchema, declaredClustering = Infinity): TableSchema {
  const shown = withDeclaredKey(shownTable(table), declaredClustering)
  const { view, descriptor, columnByName } = shown
  if (view === null || descriptor.bareKey === undefined) return shown
  const isAdded = (column: ColumnSchema): boolean => isAddedKey(column) && view.listed?.includes(column.name) === false
  const columns = new Map<string, ColumnDescriptor>()
  let clusteringColumns = 0
  for (const stored of shown.columns) {
    const { kind, reversed, position } = stored
    const held = columnByName.get(view.wrappedColumns?.find(({ key }) => key === stored.name)?.column ?? "")
    const column =
      isAdded(stored) && held !== undefined && held.kind !== "partition_key" && !columns.has(held.name) ? held : stored
    if (columns.has(column.name) || (isAdded(column) && kind !== "partition_key")) continue
    columns.set(column.name, {
      ...column,
      kind,
      reversed,
      position: kind === "clustering" ? clusteringColumns++ : position,
    })
  }
  return resolveTable({ ...descriptor, columns: [...columns.values()].toSorted((a, b) => a.id - b.id) })
}

/** The clustering columns that complete a declared key become regular columns, if the view selects them. */
function withDeclaredKey(table: TableSchema, declaredClustering: number): TableSchema {
  const { view, descriptor, clustering } = table
  const added = new Set(clustering.slice(declaredClustering).map(({ id }) => id))
  if (added.size === 0) return table
  const columns = descriptor.columns.flatMap((column): ColumnDescriptor[] => {
    if (!added.has(column.id)) return [column]
    return view?.listed?.includes(column.name) === false
      ? []
      : [{ ...column, kind: "regular", position: -1, reversed: false }]
  })
  return resolveTable({ ...descriptor, columns })
}

/** Returns the type inside a wrapper of one value, or null for any other type. */
export function unwrappedType(type: CqlType): CqlType | null {
  return type.kind === "tuple" && type.isWrapper === true && type.elements.length === 2
    ? (type.elements[1] as CqlType)
    : null
}

/** Returns the name of the column that a wrapper holds, and any other name unchanged. */
export function unwrappedName(name: string): string {
  return name.replace(/\$key$/, "")
}

/**
 * Returns a stored table with labels in place of its internal column names, for showing its rows. Labels can repeat,
 * and statements cannot use them.
 */
export function labelledTable(table: TableSchema, schema: Schema): TableDescriptor {
  const { descriptor } = table
  const key = table.view === null ? [] : labelledKeyColumns(table)
  const given = new Set(
    upstreamOf(descriptor, lookupIn(schema))
      .flatMap((each) => (isHidden(each) ? [] : userColumns(schema.tableById(each.id) as TableSchema)))
      .flatMap(({ name, type }) => (unwrappedType(type) === null ? name : [])),
  )
  const labelOf = ({ name: stored, kind }: ColumnDescriptor): string => {
    if (given.has(stored)) return stored
    // A hidden column is named after its role and a base column (cql/catalog/columns.ts).
    const source = /^\0\w+ (.*)/s.exec(stored)?.[1]
    const name = unwrappedName(source ?? stored)
    if (!given.has(name) && /[$\0]/.test(name)) return `(${name.replaceAll(/[$\0]/g, " ").trim()})`
    if (kind !== "regular" || name === stored) return name
    return `${name} (${source === undefined ? "key" : "input"})`
  }
  return {
    ...descriptor,
    columns: descriptor.columns.map((column) => ({
      ...column,
      name: labelOf(key.find(({ id }) => id === column.id) ?? column),
    })),
  }
}
