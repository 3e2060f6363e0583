// Finds the side of a join whose cached aggregates are those of the joined groups, as `orders` is in
//
//   SELECT p.id, p.name, sum(o.amount) FROM orders o JOIN products p ON o.product = p.id GROUP BY p.id
//
// That holds if every other side has at most one row in a partition, and no condition tests single joined rows.
//
// INVARIANT: the result depends only on the descriptors, because coordinators and replicas must agree on the aggregates
// and their order. Changing it for an existing view must wait for the upgrade gate.
import { joinSides, sideIndex } from "../../../data/views/join-sides.ts"
import type { ColumnSchema, Schema, TableSchema } from "../../../data/schema/schema.ts"
import { rowsTable } from "../../../data/schema/shown-table.ts"
import { quoteIdentifier } from "../../../data/types/type-name.ts"
import { groupDepth, showsWrittenKey } from "../../../data/views/view-groups.ts"
import { conditionColumn } from "../../../data/entries/view-shape.ts"
import { assert } from "../../../runtime/pure.ts"
import type { Selectable } from "../../language/ast-terms.ts"
import { isListCall } from "../../language/parse-aggregate-calls.ts"
import { columnsIn, expressionCql, nodesIn } from "../../terms/expression-tree.ts"
import { bareColumns, isNativeAggregate } from "./select-having.ts"

export const ONE_ROW = "each group has only one row, which is as fast to read"

export interface SummarizedSide {
  readonly side: number
  readonly table: TableSchema
  /** The aggregates that read this side. The view's others have the same result over any one row of a group. */
  readonly calls: readonly Selectable[]
}

/**
 * Returns the side, or why there is none, with advice. `expressions` are the view's columns and the operands of its
 * HAVING. REQUIRES: it has groups and a join.
 */
export function findSummarizedSide(
  view: TableSchema,
  expressions: readonly Selectable[],
  schema: Schema,
): SummarizedSide | string {
  const rows = rowsTable(view)
  const sides = joinSides(view)
  const tables = sides.map(({ table }) => schema.tableById(table) as TableSchema)
  // The compiler numbers the aliases that it takes from subqueries.
  const aliases = sides.map((each) => quoteIdentifier(each.alias.replace(/\$\d+$/, "")))
  const [side, other] = tables.flatMap(({ clustering }, index) => (clustering.length > 0 ? index : []))
  if (side === undefined) return ONE_ROW
  const [table, alias] = [tables[side] as TableSchema, aliases[side] as string]
  const inSubquery = `aggregate ${alias} in a subquery`
  if (other !== undefined)
    return `both ${alias} and ${aliases[other]} are keyed by more than the join key: aggregate one of them in a subquery, or exclude a null join key in WHERE`
  // Replicas cache the aggregates of views only, and a hidden side has its partitions as groups.
  if (table.view === null)
    return `${alias} is read directly, and only views cache aggregates: name it first if the join is an inner join, or ${inSubquery}`
  if (groupDepth(table) !== groupDepth(view))
    return `${alias} is grouped by more than the join key: name it first if the join is an inner join, or ${inSubquery}`
  if (conditionColumn(view.descriptor) !== null)
    return `a read condition is tested on each joined row: remove it, or ${inSubquery}`
  if (view.view?.join?.matches !== undefined)
    return `the ON of a LEFT JOIN is tested on each pair of rows: keep only the join key in it, or ${inSubquery}`
  if (rows.keyForms.partition !== null || showsWrittenKey(rows))
    return "equal keys can have several encodings, as 1.5 and 1.50 do: join and group by values of another type"
  const key = [...rows.partitionKey, ...rows.clustering.slice(0, groupDepth(view))].map(({ name }) => name)
  const isFixed = (name: string): boolean => key.includes(name) || sideOf(name, rows) !== side
  // Replicas compile the calls against the side, whose columns have the same names unless an alias has taken them.
  const isOwn = (name: string): boolean => !isFixed(name) && table.columnByName.has(name)
  const isOfAnyRow = (call: Selectable): boolean =>
    call.kind === "function" && ["min", "max"].includes(call.name.name) && columnsIn(call).every(isFixed)
  const nodes = expressions.flatMap(nodesIn)
  const calls = nodes.filter((node) => isNativeAggregate(node) && !isOfAnyRow(node))
  const uncached = nodes.find(needsJoinedRows)
  if (uncached !== undefined) return `${expressionCql(uncached)} needs each row: move it to another view`
  const bare = expressions.flatMap(bareColumns).find((name) => !isFixed(name))
  if (bare !== undefined) return `${bare} is selected outside an aggregate: aggregate it, or leave it out`
  const foreign = calls.flatMap(columnsIn).find((name) => !isOwn(name))
  if (foreign === undefined) return { side, table, calls }
  return isFixed(foreign)
    ? `an aggregate reads ${foreign}, which has one value in a group: use it outside the aggregates, or in a min() or max() that reads nothing of ${alias}`
    : "a column of the view has the name of an aggregated column: rename it"
}

/** REQUIRES: the joined rows' column is a column of one side, as all are that follow the key of the groups. */
function sideOf(name: string, { columnByName, view }: TableSchema): number {
  const { id, computed } = columnByName.get(name) as ColumnSchema
  const origin = view?.join?.origins.find(({ shown }) => shown === (computed?.sources[0] ?? id))
  assert(origin !== undefined, "a column of joined rows comes from a side")
  return sideIndex(origin.side)
}

function needsJoinedRows(node: Selectable): boolean {
  return node.kind === "cellAttribute" || (node.kind === "function" && node.name.name === "token") || isListCall(node)
}
