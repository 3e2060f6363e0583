// Derives the PRIMARY KEY of a view that has neither that clause nor aggregates (for those, see grouped-view.ts). Key
// columns that the view does not select are added to it, because drivers need a view's whole key.
import type { ColumnSchema, TableSchema } from "../../../data/schema.ts"
import type { CreateViewStatement } from "../../language/ast-schema.ts"
import { columnNode, selectorName, selectorOf } from "../../terms/expression-tree.ts"
import { hasAggregate } from "../../select/select-having.ts"
import { selectedName } from "../view-shorthands.ts"
import { isElement } from "../bind/element-columns.ts"

/**
 * Gives the view the key of the table or view that it selects from, if it needs one. With UNNEST or windows, the
 * first column that they add comes before it, as the partition key.
 */
export function withDerivedKey(statement: CreateViewStatement, from: TableSchema): CreateViewStatement {
  if (!needsKey(statement)) return statement
  const selectors = [...(statement.selectors ?? [])]
  const taken = new Set(selectors.map(selectorName))
  const namesOf = (columns: readonly ColumnSchema[]): string[] =>
    columns.map(({ name }) => {
      const selected = selectedName(statement, name)
      if (selected !== null) return selected
      const added = takeName(name, statement.alias ?? from.name, taken)
      selectors.push(selectorOf(columnNode(name), added))
      return added
    })
  const element = from.descriptor.columns.find(({ id }) => isElement(id))
  const partitionKey = element === undefined ? from.partitionKey : [element]
  const clustering = [...from.partitionKey, ...from.clustering].filter(
    (column) => column.hidden !== "source" && !partitionKey.includes(column),
  )
  const primaryKey = { partitionKey: namesOf(partitionKey), clustering: namesOf(clustering) }
  return { ...statement, primaryKey, selectors: statement.selectors === null ? null : selectors }
}

export function needsKey({ primaryKey, groupBy, having, selectors }: CreateViewStatement): boolean {
  if (primaryKey.partitionKey.length > 0 || groupBy.length > 0 || having !== undefined) return false
  return !(selectors ?? []).some(({ selectable }) => hasAggregate(selectable))
}

/** Returns an unused name for an added column, and adds it to `taken`. */
export function takeName(column: string, table: string, taken: Set<string>): string {
  let name = column
  // The name of a hidden view must not show.
  while (taken.has(name)) name = `${/\$\d+$/.test(table) ? "subquery" : table}_${name}`
  taken.add(name)
  return name
}
