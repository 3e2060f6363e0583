// Records in a table's descriptor that it may hold values which releases before the feature level `viewRules` would
// treat otherwise. A table gets such a mark only while it cannot have rows that were stored the earlier way.
import type { CqlType } from "../../data/cql-type.ts"
import type { SchemaDescriptor, TableDescriptor, TableId } from "../../data/schema.ts"
import { canonicalFormOf } from "../../data/types/canonical-form.ts"
import { directParts } from "./types.ts"

/** `next` with the marks that its changes from `before` allow. REQUIRES: every node is upgraded. */
export function withUpgradedTables(before: SchemaDescriptor, next: SchemaDescriptor): SchemaDescriptor {
  const earlier = new Map(before.keyspaces.flatMap(({ tables }) => tables).map((table) => [table.id, table]))
  const keyspaces = next.keyspaces.map((keyspace) => {
    if (before.keyspaces.includes(keyspace)) return keyspace
    const keeping = new Set<TableId | undefined>()
    for (const table of keyspace.tables) {
      if (table.view === null && keepsVectors(table, earlier.get(table.id))) keeping.add(table.id)
    }
    const tables = keyspace.tables.map((table) => {
      const { id, view } = table
      // A view is searched for the values that its tables hold.
      const keeps = [id, view?.baseTable, view?.join?.rightTable].some((each) => keeping.has(each))
      const marked = keeps && table.keepsVectors !== true ? { ...table, keepsVectors: true as const } : table
      return view === null || earlier.has(id) ? marked : { ...marked, view: { ...view, longKeys: true as const } }
    })
    return { ...keyspace, tables }
  })
  return { ...next, keyspaces }
}

function keepsVectors(table: TableDescriptor, earlier: TableDescriptor | undefined): boolean {
  if (table.keepsVectors === true) return true
  const isAffected = ({ columns }: TableDescriptor): boolean => columns.some(({ type }) => hasSortableVector(type))
  return table !== earlier && isAffected(table) && (earlier === undefined || !isAffected(earlier))
}

function hasSortableVector(type: CqlType): boolean {
  return type.kind === "vector" ? canonicalFormOf(type) !== null : directParts(type).some(hasSortableVector)
}
