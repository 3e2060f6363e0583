// Finds a way to run a query without ALLOW FILTERING: an existing view, else a new view, else storage-attached indexes.
import { isAddedKey } from "../../data/schema/logical-columns.ts"
import { isHidden } from "../../data/schema/logical-schema.ts"
import { isMultiCell } from "../../data/types/cql-type.ts"
import type { TableSchema, ViewDescriptor } from "../../data/schema/schema.ts"
import { isBuiltInKeyspace } from "../../data/schema/built-in-keyspaces.ts"
import { quoteIdentifier } from "../../data/types/type-name.ts"
import { isImmediate } from "../../data/views/view-maintenance.ts"
import { RequestError, problemOf } from "../errors.ts"
import type { ExplainRow } from "../plan.ts"
import { bareColumns } from "../select/run/select-having.ts"
import { type Searchable, indexesFor } from "../where/select-index.ts"
import { columnList, explainRow, qualifiedName } from "./explain-rows.ts"
import { type FilteredQuery, trySchema } from "./try-schema.ts"
import { changesEquality, restrictionsOf, viewCandidates, viewObstacle } from "./view-candidates.ts"
import { isExtendedView } from "../select/sql-reads.ts"
import { conditionColumn } from "../../data/entries/view-shape.ts"
import { needsResult } from "../views/stored/result-table.ts"
import { keyAdvice } from "./serving-key.ts"

/** Bounds the schema changes that one EXPLAIN tries. */
const MAX_INDEXES = 10
const FOLLOWS_SQL = "The view follows SQL, so its types, aggregates and comparisons may differ from the table's"
const INDEX_TARGETS = { contains: "VALUES", containsKey: "KEYS", element: "ENTRIES" } as const

export function filteringRemedies(filtered: FilteredQuery): ExplainRow[] {
  const { query, context, descriptor } = filtered
  const { table, where, restrictedScan } = filtered.definition
  if (isBuiltInKeyspace(table.keyspace))
    return [explainRow("advice", table, "System tables cannot have views or indexes: use ALLOW FILTERING")]
  // A view on this one would have to name the key columns that the compiler made up.
  const isDerived = needsResult(table.descriptor) || table.columns.some(isAddedKey)
  // The rows for a scan already name the key that would serve it.
  if (restrictedScan !== null && (isDerived || where.predicate !== null)) return []
  if (where.predicate !== null)
    return [
      explainRow(
        "advice",
        table,
        isExtendedView(table, filtered.context.schema)
          ? "No key or index serves a SQL condition: preferably filter within one partition"
          : "No key or index serves a SQL condition: use ALLOW FILTERING, preferably within one partition",
      ),
    ]
  if (isDerived) return [explainRow("advice", table, keyAdvice(query, table, { ...context, descriptor }))]
  const found = viewObstacle(filtered) ?? existingView(filtered) ?? newView(filtered)
  if (typeof found !== "string") return found
  return [explainRow("advice", table, `No view can serve this query as written: ${found}`), ...withoutView(filtered)]
}

/** Looks for a view that has every matching row, with the table's column names. */
function existingView(filtered: FilteredQuery): ExplainRow[] | null {
  const { table, where } = filtered.definition
  const restricted = restrictionsOf(where).flatMap(({ columns }) => columns.map(({ id }) => id))
  const found = table.views.find((each) => {
    const { view } = each
    if (view === null || (view.groups ?? view.join) !== undefined || !onlyHasColumns(each)) return false
    if (isHidden(each) || !isImmediate(each) || view.filters.length > 0) return false
    if (conditionColumn(each.descriptor) !== null) return false
    if (!view.newKeyColumns.every((id) => restricted.includes(id) || view.nullableKeyColumns?.includes(id)))
      return false
    if (filtered.query.selectors === null && (view.listed ?? each.columns).length < table.columns.length) return false
    return !(trySchema(filtered, [], each.name) instanceof RequestError)
  })
  if (found === undefined) return null
  return [
    explainRow("advice", found, "Select from this existing view, without ALLOW FILTERING"),
    ...differences(filtered, found),
  ]
}

/** Whether the view selects columns of its table under their own names, apart from the wrappers of its key. */
function onlyHasColumns({ view }: TableSchema): boolean {
  const { written, ranking, unnest, union, wrappedColumns = [] } = view as ViewDescriptor
  if (written === undefined) return true
  const isPlain = ({ name, text }: (typeof written.selectors)[number]): boolean =>
    text === quoteIdentifier(name) || wrappedColumns.some(({ key }) => key === name)
  return (
    (ranking ?? unnest ?? union) === undefined && written.from === view?.baseTable && written.selectors.every(isPlain)
  )
}

/** Returns the rows that suggest a view, or the reason why there is none. */
function newView(filtered: FilteredQuery): ExplainRow[] | string {
  const { query, context, definition } = filtered
  if (definition.table.view !== null && context.functions.hasViewExtensions !== true)
    return "a view on a view needs materialized_view_extensions_enabled"
  let reason = ""
  for (const { name, text, changesRules } of viewCandidates(filtered)) {
    const view = trySchema(filtered, [text], name)
    if (!(view instanceof RequestError))
      return [
        explainRow("suggestion", view, text),
        explainRow("advice", view, "Create the view, and select from it without ALLOW FILTERING"),
        ...differences(filtered, view),
        ...(changesRules ? [explainRow("warning", view, FOLLOWS_SQL)] : []),
      ]
    // The corrected statement that an error may end with has another key, so it would not serve the query.
    reason ||= problemOf(view)
  }
  if (reason.includes("more than one non-primary key column"))
    return `${reason} without materialized_view_extensions_enabled`
  const isOrderConflict =
    query.orderBy.length + query.groupBy.length > 0 && /cannot be restricted|declared order/.test(reason)
  return isOrderConflict ? "no key order serves both its restrictions and its ORDER BY or GROUP BY" : reason
}

/** Warns of each way in which the view's result can differ from the table's. */
function differences({ query, definition }: FilteredQuery, view: TableSchema): ExplainRow[] {
  const { table, where, selection, showsStaticOnly } = definition
  const warnings: string[] = []
  const restricted = restrictionsOf(where).flatMap(({ columns }) => columns)
  const kindInView = (name: string): string => view.columnByName.get(name)?.kind ?? "regular"
  const nullable = table.regulars.filter(
    (column) => kindInView(column.name) !== "regular" && !restricted.includes(column),
  )
  if (nullable.length > 0) warnings.push(`The view lacks rows with a null in ${columnList(nullable)}`)
  if (table.statics.length > 0 && showsStaticOnly)
    warnings.push("The view lacks partitions that have only static values")
  const unequal = restricted.filter((column) =>
    changesEquality(column, kindInView(column.name) === "partition_key", where),
  )
  if (unequal.length > 0)
    warnings.push(
      `A partition key compares bytes (1.5 is not 1.50), so the view may match other values of ${columnList(unequal)}`,
    )
  const isGrouped = selection.aggregates.length + query.groupBy.length > 0
  const grouped = query.groupBy.flatMap(bareColumns)
  const selected =
    query.selectors?.flatMap(({ selectable }) => bareColumns(selectable)) ?? table.columns.map(({ name }) => name)
  const showsFirstRow = isGrouped && selected.some((name) => !grouped.includes(name))
  if (showsFirstRow || (query.limit !== null && query.orderBy.length === 0))
    warnings.push("The result depends on the order of rows, which may differ in the view")
  return warnings.map((text) => explainRow("warning", view, text))
}

function withoutView(filtered: FilteredQuery): ExplainRow[] {
  const { table, where } = filtered.definition
  const unindexed = [...(where.keys === null ? where.clustering : []), ...where.filters, ...where.conditions].filter(
    (restriction) => !indexesFor(table, restriction).some(({ isStorageAttached }) => isStorageAttached),
  )
  const statements = [...new Set(unindexed.map(indexTarget))].map(
    (target) => `CREATE INDEX ON ${qualifiedName(table)} (${target}) USING 'sai'`,
  )
  if (statements.length > MAX_INDEXES || trySchema(filtered, statements, table.name) instanceof RequestError)
    return [
      explainRow(
        "advice",
        table,
        "Filter within one partition, or write the rows to another table with a key for this query",
      ),
    ]
  return [
    ...statements.map((text) => explainRow("suggestion", table, text)),
    explainRow(
      "advice",
      table,
      `Create the ${statements.length === 1 ? "index" : "indexes"}, and run the query without ALLOW FILTERING`,
    ),
  ]
}

function indexTarget(restriction: Searchable): string {
  if ("column" in restriction) return `${INDEX_TARGETS[restriction.kind]}(${quoteIdentifier(restriction.column.name)})`
  const { columns } = restriction
  const isFrozenCollection = columns.some(
    ({ type }) => ["list", "set", "map"].includes(type.kind) && !isMultiCell(type),
  )
  return isFrozenCollection ? `FULL(${columnList(columns)})` : columnList(columns)
}
