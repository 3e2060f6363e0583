// A table as readers see it: the groups of a view with GROUP BY in place of the rows that they are computed from,
// and the joined rows of a view with JOIN in place of its left side.
import { resolveTable } from "./resolve-schema.ts"
import type { TableSchema } from "./schema.ts"

const shownTables = new WeakMap<TableSchema, TableSchema>()

/** The table itself unless it is such a view. */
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

/** Clients neither see nor name the view that holds the right side of a join, nor the copies of a rebuild. */
export function isHiddenView({ view }: Pick<TableSchema, "view">): boolean {
  return view?.partOf !== undefined
}
