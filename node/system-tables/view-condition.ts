// The `where_clause` of system_schema.views. Drivers export a view as its columns, its first table, this text and its
// key. For most views that Cassandra lacks, that statement could be valid and mean something else, so their text ends
// in a syntax error.
import { viewOptions } from "../../cql/describe/create-text-options.ts"
import { hasCassandraQuery } from "../../cql/describe/create-text-views.ts"
import { DIALECTS } from "../../data/schema/dialect.ts"
import { lookupIn } from "../../data/views/stages.ts"
import type { TableSchema, ViewDescriptor, Schema } from "../../data/schema/schema.ts"
import { isCassandraView } from "../../cql/views/plan/cassandra-views.ts"

const INCOMPLETE = "INCOMPLETE 'export this view with DESCRIBE'"
import type { RetiredFlag } from "../../data/schema/view-descriptor.ts"

/** The properties that the exported statement reproduces. Any other, including a future one, makes it incomplete. */
const EXPORTED: ReadonlySet<string> = new Set<keyof ViewDescriptor | RetiredFlag>([
  "baseTable",
  "includeAllColumns",
  "whereClause",
  "keyColumns",
  "newKeyColumns",
  "selected",
  "context",
  "virtual",
  "witness",
  "filters",
  "absentColumns",
  "computed",
  "maintenance",
  "rules",
  "needsSqlViews",
  "hasAddedOperators",
  "canFail",
  "longKeys",
  "equalForms",
  "semantics",
  "nullsEmptyValues",
  "listed",
  "isRevised",
  "equatesZeros",
  "hasFullRanges",
  "zones",
])

export function exportedCondition(table: TableSchema, schema: Schema): string {
  const view = table.view as ViewDescriptor
  const { whereClause, queryText } = view
  const isPlain = Object.entries(view).every(([name, value]) => value === undefined || EXPORTED.has(name))
  // A statement without synchronous_updates creates the same rows.
  const hasOptions = viewOptions(table).some((option) => !option.startsWith("synchronous_updates"))
  if (isPlain && !hasOptions && keepsMeaning(table, schema)) return whereClause
  // The condition of a last stage is over columns that the compiler made up.
  const isOfUser = whereClause !== "" && (queryText === undefined || !whereClause.includes("$"))
  return isOfUser ? `${whereClause} AND ${INCOMPLETE}` : INCOMPLETE
}

/** The exported statement names no semantics. It gets Cassandra's if Cassandra accepts it, and otherwise SQL's. */
function keepsMeaning(table: TableSchema, schema: Schema): boolean {
  const { descriptor } = table
  const { semantics, maintenance: _, ...view } = descriptor.view as ViewDescriptor
  const filters = view.filters.filter(({ operator }) => operator !== "IS NOT NULL")
  // Cassandra ignores IS NOT NULL outside the key, which a view with `rules` applies.
  if (isCassandraView({ ...descriptor, view: { ...view, filters } }, lookupIn(schema)(view.baseTable)))
    return view.rules === undefined
  // Cassandra 6 also accepts conditions that are no filters, such as `!=`.
  return semantics === "sql" || hasCassandraQuery(table, lookupIn(schema), DIALECTS["cassandra-6"])
}
