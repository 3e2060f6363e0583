// Translates the query of a stored extended view with the semantics 'cql', which releases up to 0.8.0 created by default, into
// SQL with the same column names, types and rows. It needs the stored text and descriptors, and no compiler for 'cql'.
import type { KeyspaceDescriptor, TableDescriptor } from "../../../data/schema/schema.ts"
import type { Selector } from "../../language/ast-dml.ts"
import type { CreateViewStatement } from "../../language/ast-schema.ts"
import type { Selectable } from "../../language/ast-terms.ts"
import type { SelectQuery, ViewQuery } from "../../language/ast-view-query.ts"
import { parseStored } from "../../language/parse.ts"
import { selectorsOf, starsOf } from "../../language/query-tree.ts"
import { type Span, spanOf } from "../../language/source-spans.ts"
import { hasAggregate } from "../../select/run/select-having.ts"
import { columnNode } from "../../terms/expression-tree.ts"
import { reference } from "../query/query.ts"
import { listedNamesOf } from "../stored/listed-columns.ts"
import { leavesOutNulls } from "./null-keys.ts"
import { nodeText, queryText } from "./print-query.ts"
import { SqlQuery } from "./sql-query.ts"

/** Ends the name of a column that only query rewrite uses. The rest is the name of the column that replaces it for readers. */
export const AS_WRITTEN = "_as_written"
const SEPARATOR = "\n    "

/**
 * `text` is what DESCRIBE prints after AS for `view`, which is one of `keyspace`. The select list of the result can differ from
 * the view's `SELECT *`, which the option `listed_columns` then has to name. Throws RequestError.
 */
export function translation(text: string, view: TableDescriptor, keyspace: KeyspaceDescriptor): string {
  const statement = parseStored(`CREATE MATERIALIZED VIEW v AS ${text}`) as CreateViewStatement
  const { columnNames = [], queryText: usersText, maintenance, fills } = view.view ?? {}
  const written = statement.query
  const use = { key: keyOf(statement, columnNames), columnNames, isOutermost: true }
  const { query, columns } = new SqlQuery(view, keyspace, leavesOutNulls(written)).query(written, [], use)
  const names = columns.filter(({ isUnlisted }) => isUnlisted !== true).map(({ name }, at) => columnNames[at] ?? name)
  const isMatched = maintenance?.rewritesQueries === true && fills === undefined
  const ordered = usersText === undefined && !isMatched ? inOrder(query, names, listedNamesOf(view)) : query
  const { start, end } = spanOf(written) as Span
  const clauses = queryText(isMatched ? withWrittenColumns(query, names, written) : ordered, SEPARATOR)
  return [clauses, statement.queryText.slice(end - start).trim()].filter(Boolean).join(SEPARATOR)
}

function keyOf(
  { primaryKey, qualifiedKeys }: CreateViewStatement,
  columnNames: readonly string[],
): (Selectable | number)[] {
  return [...primaryKey.partitionKey, ...primaryKey.clustering].map((name) => {
    const qualified = qualifiedKeys.find((each) => each.name === name)
    if (qualified !== undefined) return reference(qualified.table, qualified.column)
    return columnNames.includes(name) ? columnNames.indexOf(name) : columnNode(name)
  })
}

/** Sorts the select list. REQUIRES: the text was printed from a descriptor, so that no selector refers to another. */
function inOrder(query: ViewQuery, names: readonly string[], listed: readonly string[]): ViewQuery {
  const selects = ("branches" in query ? query.branches : [query]) as readonly SelectQuery[]
  const hasPositions = ({ groupBy }: SelectQuery): boolean => groupBy.some(({ kind }) => kind === "constant")
  if (selects.some((each) => starsOf(each).length > 0 || hasPositions(each))) return query
  const order = names.toSorted((a, b) => listed.indexOf(a) - listed.indexOf(b))
  const branches = selects.map((each) => ({
    ...each,
    selectors: order.map((name) => each.selectors[names.indexOf(name)] as Selector),
  }))
  return "branches" in query ? { ...query, branches } : (branches[0] as SelectQuery)
}

/** Query rewrite finds an expression only as it was written, so the view selects that too. */
function withWrittenColumns(query: ViewQuery, names: readonly string[], written: ViewQuery): ViewQuery {
  if (!("from" in query && "from" in written) || query.isDistinct === true || starsOf(written).length > 0) return query
  const added = selectorsOf(written).flatMap(({ selectable }, at) => {
    const isChanged = nodeText(selectable) !== nodeText((query.selectors[at] as Selector).selectable)
    const isGroupTerm = query.groupBy.length > 0 && !hasAggregate(selectable)
    return isChanged && !isGroupTerm ? { selectable, alias: names[at] + AS_WRITTEN, text: "" } : []
  })
  return { ...query, selectors: [...query.selectors, ...added] }
}
