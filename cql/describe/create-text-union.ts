// Formats a view with UNION ALL. Each stored branch keeps the text of its own SELECT.
import type { KeyspaceSchema, TableSchema, ViewDescriptor } from "../../data/schema.ts"
import { hiddenPartIds } from "../../data/view-parts.ts"
import { selectText } from "../views/stored/from-text.ts"
import { optionsText } from "./create-text-options.ts"
import { INDENT, createViewText, primaryKeyText, tableName } from "./create-text-tables.ts"

/** REQUIRES: the view's own definition has UNION ALL. `base` is what its first branch selects from. */
export function createUnionText(
  keyspace: KeyspaceSchema,
  base: TableSchema,
  table: TableSchema,
  withInternals: boolean,
): string {
  const tables = new Map<number | undefined, TableSchema>([...keyspace.tables.values()].map((each) => [each.id, each]))
  const view = table.view as ViewDescriptor
  const lines = [table.id, ...hiddenPartIds(view)].flatMap((id, at) => {
    const branch = tables.get(id)?.view as ViewDescriptor
    const select = selectText(tableName(tables.get(branch.written?.from) as TableSchema), branch)
    return at === 0 ? [select] : ["UNION ALL", select]
  })
  const { written } = view
  if (written?.outer === undefined) {
    const clauses = [...lines, primaryKeyText(table)].map((line) => INDENT + line)
    return [
      `CREATE MATERIALIZED VIEW ${tableName(table)} AS`,
      ...clauses,
      optionsText(table, false, withInternals),
    ].join("\n")
  }
  const { selectors, whereClause } = written.outer
  const outer = { ...view, whereClause, written: { from: written.from, selectors } }
  const subquery = ["(", ...lines.map((line) => INDENT + line), ")"].join(`\n${INDENT}`)
  return createViewText(base, { ...table, view: outer }, withInternals, subquery)
}
