// The schema with which stages and totals read the rows whose expressions fail (docs/internals/view-errors.md).
import { resolveTable } from "../../../data/resolve-schema.ts"
import type { Schema, TableSchema } from "../../../data/schema.ts"

/** Returns the schema in which every view has the flag. */
export function tolerantSchema(schema: Schema, flag: "toleratesFailures" | "toleratesRowWork"): Schema {
  const copies = new Map<TableSchema, TableSchema>()
  const tolerant = (table: TableSchema | null): TableSchema | null => {
    if (table === null || table.view === null) return table
    const descriptor = { ...table.descriptor, view: { ...table.view, [flag]: true as const } }
    if (!copies.has(table)) copies.set(table, resolveTable(descriptor, table.views, false, table.evaluatorOf))
    return copies.get(table) as TableSchema
  }
  return {
    keyspaces: schema.keyspaces,
    version: schema.version,
    tableById: (id) => tolerant(schema.tableById(id)),
    table: (keyspace, name) => tolerant(schema.table(keyspace, name)),
  }
}
