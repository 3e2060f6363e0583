// A view stores more than its result: key columns that it does not select, the times of cells, and the groups that HAVING
// rejects. A grant on a view with `security = 'definer'` covers only the queries that can observe none of that.
import type { TableSchema } from "../../data/schema.ts"
import { shownTable } from "../../data/shown-table.ts"
import type { SelectStatement } from "../language/ast-dml.ts"
import type { Selectable, SqlOperator } from "../language/ast-terms.ts"
import { columnsIn, columnsTestedBy, nodesIn } from "../terms/expression-tree.ts"

const CONNECTIVES: readonly SqlOperator[] = ["and", "or", "not", "isNull", "isTrue", "isFalse"]
const COMPARISONS: readonly SqlOperator[] = ["=", "!=", "<", "<=", ">", ">=", "between", "in", "inList"]

/** Names what the query asks for beyond the view's result, or returns null. */
export function excessOf(query: SelectStatement, view: TableSchema): string | null {
  if (query.isChecked === true) return "WITH CHECK"
  const nodes = nodesIn(query as unknown as Selectable)
  if (nodes.some(({ kind }) => kind === "cellAttribute")) return "writetime() and ttl()"
  const named = [
    ...nodes.flatMap((node) => (node.kind === "column" ? node.name : [])),
    ...query.where.flatMap(columnsTestedBy),
    ...query.orderBy.map(({ column }) => column),
    ...(query.perPartitionLimit === null ? [] : shownTable(view).partitionKey.map(({ name }) => name)),
  ]
  const unselected = named.find((name) => isUnselected(name, shownTable(view)))
  if (unselected !== undefined) return `the column ${unselected}, which the view does not select`
  // Conditions are evaluated before HAVING, so their errors would reveal the groups that it rejects.
  // The query's own HAVING can name its selectors, so those then count too.
  const tests = query.having === undefined ? nodesIn(query.where as unknown as Selectable) : nodes.slice(1)
  return view.view?.groups?.having !== undefined && tests.some(computes)
    ? "conditions that compute with columns, because the view has HAVING"
    : null
}

function isUnselected(name: string, { view, columnByName }: TableSchema): boolean {
  const column = columnByName.get(name)
  if (column === undefined || view?.listed === undefined) return false
  if (column.kind === "partition_key" && (view.groups ?? view.ranking)?.isWhole === true) return false
  const value = view.wrappedColumns?.find(({ key }) => key === name)?.column
  return !view.listed.some((each) => each === name || each === value)
}

function computes(node: Selectable): boolean {
  if (columnsIn(node).length === 0 || ["column", "tuple", "predicate"].includes(node.kind)) return false
  if (node.kind !== "sql") return true
  return !CONNECTIVES.includes(node.operator) && !COMPARISONS.includes(node.operator)
}
