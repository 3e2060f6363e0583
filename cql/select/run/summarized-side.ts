// Finds the side of a join whose cached aggregates are those of the joined groups, as `orders` is in
//
//   SELECT p.id, p.name, sum(o.amount) FROM orders o JOIN products p ON o.product = p.id GROUP BY p.id
//
// That holds if every other side has at most one row in a partition, and no condition tests single joined rows.
//
// INVARIANT: the result depends only on the descriptors, because coordinators and replicas must agree on the aggregates
// and their order. Changing it for an existing view needs a feature level.
import { joinSides, sideIndex } from "../../../data/join-sides.ts"
import type { ColumnSchema, Schema, TableSchema } from "../../../data/schema.ts"
import { rowsTable } from "../../../data/shown-table.ts"
import { groupDepth, showsWrittenKey } from "../../../data/view-groups.ts"
import { conditionColumn } from "../../../data/view-shape.ts"
import { assert } from "../../../runtime/pure.ts"
import type { Selectable } from "../../language/ast-terms.ts"
import { isListCall } from "../../language/parse-aggregate-calls.ts"
import { columnsIn, nodesIn } from "../../terms/expression-tree.ts"
import { bareColumns, isNativeAggregate } from "./select-having.ts"

export interface SummarizedSide {
  readonly side: number
  readonly table: TableSchema
  /** The aggregates that read this side. The view's others have the same result over any one row of a group. */
  readonly calls: readonly Selectable[]
}

/** `expressions` are the view's columns and the operands of its HAVING. REQUIRES: it has groups and a join. */
export function findSummarizedSide(
  view: TableSchema,
  expressions: readonly Selectable[],
  schema: Schema,
): SummarizedSide | null {
  const rows = rowsTable(view)
  const tables = joinSides(view).map(({ table }) => schema.tableById(table) as TableSchema)
  const [table, other] = tables.filter(({ clustering }) => clustering.length > 0)
  // Replicas cache the aggregates of views only, and a hidden side has its partitions as groups.
  if (table === undefined || other !== undefined || table.view === null || groupDepth(table) !== groupDepth(view))
    return null
  if (conditionColumn(view.descriptor) !== null || view.view?.join?.matches !== undefined) return null
  if (rows.keyForms.partition !== null || showsWrittenKey(rows)) return null
  const side = tables.indexOf(table)
  const key = [...rows.partitionKey, ...rows.clustering.slice(0, groupDepth(view))].map(({ name }) => name)
  const isFixed = (name: string): boolean => key.includes(name) || sideOf(name, rows) !== side
  // Replicas compile the calls against the side, whose columns have the same names unless an alias has taken them.
  const isOwn = (name: string): boolean => !isFixed(name) && table.columnByName.has(name)
  const isOfAnyRow = (call: Selectable): boolean =>
    call.kind === "function" && ["min", "max"].includes(call.name.name) && columnsIn(call).every(isFixed)
  const nodes = expressions.flatMap(nodesIn)
  const calls = nodes.filter((node) => isNativeAggregate(node) && !isOfAnyRow(node))
  if (nodes.some(needsJoinedRows) || !expressions.flatMap(bareColumns).every(isFixed)) return null
  return calls.flatMap(columnsIn).every(isOwn) ? { side, table, calls } : null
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
