import type { TableDescriptor, ViewDescriptor } from "../schema/schema.ts"
import { conditionColumn, wrappedColumnOf } from "../entries/view-shape.ts"

/** Whether queries on the view's table can be looked up in it. It must then have the table's values, also the empty ones. */
export function standsInForTable(table: TableDescriptor): boolean {
  return table.view?.maintenance?.rewritesQueries === true && isSimpleView(table)
}

/**
 * Whether the view only filters, rekeys or groups one table by its columns. Query rewrite can then tell from the view's
 * key and filters which rows it has (cql/rewrite/query-rewrite.ts).
 */
export function isSimpleView(table: TableDescriptor): boolean {
  const { join, groups, ranking, unnest, parts, isStaged, computed = [] } = table.view as ViewDescriptor
  if ((join ?? ranking ?? unnest ?? parts ?? isStaged ?? groups?.having) !== undefined) return false
  // An aggregate view without GROUP BY has one computed column: its constant partition key.
  const allowed = groups?.isWhole === true ? 1 : 0
  return computed.filter((each) => wrappedColumnOf(each) === null).length <= allowed && conditionColumn(table) === null
}
