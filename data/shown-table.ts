// The schema of a table as clients see it. It differs from the stored schema for two kinds of view. A view with GROUP
// BY stores individual rows but shows groups, and a view with JOIN stores the left side but shows joined rows.
import { resolveTable } from "./resolve-schema.ts"
import type { TableSchema } from "./schema.ts"

const shownTables = new WeakMap<TableSchema, TableSchema>()

/** Returns the client-visible schema, which is `table` itself unless it is a view with aggregates or a join. */
export function shownTable(table: TableSchema): TableSchema {
  const { descriptor, view } = table
  const columns = (view?.groups ?? view?.join)?.columns
  if (view === null || columns === undefined) return table
  let shown = shownTables.get(table)
  if (shown === undefined) {
    const { equalForms, ...plain } = view
    const joined = equalForms?.joined ?? []
    const forms = view.join === undefined ? {} : { equalForms: { joined, apart: view.join.apart } }
    shown = resolveTable({ ...descriptor, columns, nextColumnId: columns.length, view: { ...plain, ...forms } })
    shownTables.set(table, shown)
  }
  return shown
}

/**
 * Returns true for views that clients can neither see nor name: the right side of a join, and the copies made during a
 * rebuild.
 */
export function isHiddenView({ view }: Pick<TableSchema, "view">): boolean {
  return view?.partOf !== undefined
}
