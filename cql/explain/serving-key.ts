// Finds the key that would serve a read of a view without a scan. As in try-schema.ts, a suggestion is compiled on a
// private copy of the schema before it is given.
import { userColumns } from "../../data/schema/logical-columns.ts"
import type { Schema, SchemaDescriptor, TableSchema } from "../../data/schema/schema.ts"
import { lookupIn } from "../../data/views/stages.ts"
import { quoteIdentifier } from "../../data/types/type-name.ts"
import { belongsToTotalsView } from "../../data/views/view-forms.ts"
import { viewQueryText } from "../describe/create-text-views.ts"
import { RequestError } from "../errors.ts"
import type { FunctionContext } from "../functions/context.ts"
import type { SelectStatement } from "../language/ast-dml.ts"
import type {
  ClusteringOrder,
  CreateViewStatement,
  PrimaryKeyDefinition,
  SchemaStatement,
} from "../language/ast-schema.ts"
import { parseStatement } from "../language/parse.ts"
import { withWorkBudget } from "../language/work-budget.ts"
import { isEquality } from "../rewrite/query-on-view.ts"
import { compileSchemaStatement } from "../schema/schema-statement.ts"
import { takeName } from "../views/plan/selection.ts"
import { columnListText } from "../views/stored/from-text.ts"
import { keyText, shownKeyOf } from "../views/plan/shown-key.ts"
import { qualifiedName } from "./explain-rows.ts"
import { PLACEHOLDER_UUID } from "./try-schema.ts"
import { testsNull } from "../select/wrapped-columns.ts"

export interface Catalog {
  readonly schema: Schema
  readonly descriptor: SchemaDescriptor
  readonly functions: FunctionContext
}

/** The warning for a query that is a `SelectDefinition.restrictedScan`. */
export function scanWarning(query: SelectStatement, view: TableSchema, catalog: Catalog): string {
  const { partitionKey } = shownKeyOf(view)
  const cause =
    partitionKey.length === 0
      ? "is not partitioned by any of its columns"
      : `is partitioned by (${partitionKey.map(quoteIdentifier).join(", ")})`
  return `This read scans materialized view ${qualifiedName(view)}, which ${cause}. ${keyAdvice(query, view, catalog)}`
}

/** The warning for a query that is a `SelectDefinition.limitedSort`, or null if no key has its order. */
export function sortWarning(query: SelectStatement, view: TableSchema, catalog: Catalog): string | null {
  const wanted = wantedKey(query, view)
  const order = orderOf(query)
  const isInOrder = order.length > 0 && order.every(({ column }, at) => wanted.clustering[at] === column)
  const key = isInOrder && !belongsToTotalsView(view) ? acceptedKey(query, view, wanted, catalog) : null
  return (
    key &&
    `This read sorts a whole partition of materialized view ${qualifiedName(view)} for its first rows. A view of the same query with ${key} would serve it`
  )
}

/** Names a primary key or an index for the query's conditions, or says why there is none. */
export function keyAdvice(query: SelectStatement, { id }: TableSchema, catalog: Catalog): string {
  const view = catalog.schema.tableById(id) as TableSchema
  if (belongsToTotalsView(view)) return "A view with totals has no key that would make the read cheaper"
  const own = shownKeyOf(view)
  const ownNames = [...own.partitionKey, ...own.clustering]
  const { partitionKey, clustering } = wantedKey(query, view)
  if (partitionKey.length === 0) return "No key serves it, because it restricts no selected column by = or IN"
  const wanted = [...partitionKey, ...clustering]
  const isOwn =
    own.partitionKey.length > 0 &&
    own.partitionKey.every((name) => partitionKey.includes(name)) &&
    wanted.every((name) => ownNames.slice(0, wanted.length).includes(name))
  if (isOwn) return "No other key serves more of its conditions"
  const key = acceptedKey(query, view, { partitionKey, clustering }, catalog)
  if (key !== null) return `A view of the same query with ${key} would serve it`
  const indexed = view.view?.indexes?.find(({ columns }) => partitionKey.includes(columns[0]?.name as string))
  if (indexed !== undefined) return `Its index ${indexed.name} cannot serve this read`
  const index = `CREATE INDEX ON ${qualifiedName(view)} (${wanted.map(quoteIdentifier).join(", ")})`
  return accepts(() => parseStatement(index, () => true) as SchemaStatement, view, catalog)
    ? `No PRIMARY KEY of its columns serves it, but an index can: ${index}`
    : "Neither a PRIMARY KEY nor an index serves it"
}

/** Completes the start of a key, and returns its clauses. Returns null if no view of the same query can have it. */
function acceptedKey(
  query: SelectStatement,
  view: TableSchema,
  start: PrimaryKeyDefinition,
  catalog: Catalog,
): string | null {
  const own = shownKeyOf(view)
  const { partitionKey, clustering } = start
  const rest = [...own.partitionKey, ...own.clustering].filter(
    (name) => ![...partitionKey, ...clustering].includes(name),
  )
  const order = clustering.map((column) => ({
    column,
    descending: orderOf(query).some((each) => each.column === column && each.descending),
  }))
  const clusteringOrder = order.some(({ descending }) => descending) ? order : []
  // The rest of a join's key often determines its partition key.
  const key = [rest.filter((name) => own.clustering.includes(name)), rest]
    .map((others) => ({ partitionKey, clustering: [...clustering, ...others] }))
    .find((each) =>
      accepts(
        () => ({ ...rekeyed(view, each, catalog.schema), clusteringOrder: orderFor(each, clusteringOrder) }),
        view,
        catalog,
      ),
    )
  if (key === undefined) return null
  const terms = orderFor(key, clusteringOrder).map(
    ({ column, descending }) => `${quoteIdentifier(column)} ${descending ? "DESC" : "ASC"}`,
  )
  return keyText(key) + (terms.length === 0 ? "" : ` WITH CLUSTERING ORDER BY (${terms.join(", ")})`)
}

/** A view's CLUSTERING ORDER BY names all clustering columns or none. */
function orderFor({ clustering }: PrimaryKeyDefinition, first: readonly ClusteringOrder[]): ClusteringOrder[] {
  return first.length === 0 ? [] : clustering.map((column, at) => first[at] ?? { column, descending: false })
}

/** Returns the query's order, which may be the view's own, or nothing if it sorts by an expression. */
function orderOf({ orderBy, sortBy }: SelectStatement): readonly ClusteringOrder[] {
  const columns = (sortBy ?? []).flatMap(({ expression, descending }) =>
    expression.kind === "column" ? { column: expression.name, descending } : [],
  )
  return sortBy === undefined ? orderBy : columns.length === sortBy.length ? columns : []
}

/** Returns the start of a key: the columns that are compared by = or IN, and then a range or else the order. */
function wantedKey(query: SelectStatement, view: TableSchema): PrimaryKeyDefinition {
  const selected = userColumns(view).map(({ name }) => name)
  const namesIn = (parts: readonly object[]): string[] =>
    parts.flatMap((each) => selected.find((name) => "column" in each && each.column === name) ?? [])
  const nulls = selected.filter((name) => query.where.some((each) => testsNull(each, name)))
  const equal = [...namesIn(query.where.filter(isEquality)), ...nulls]
  const listed = namesIn(query.where.filter(({ kind }) => kind === "in"))
  const ranges = namesIn(query.where.filter((each) => each.kind === "comparison" && /[<>]/.test(each.operator)))
  const ordered = namesIn(orderOf(query))
  const partitionKey = [...new Set(equal.length > 0 ? equal : listed.slice(0, 1))]
  const others = new Set([...listed, ...ranges.slice(0, 1), ...ordered])
  return { partitionKey, clustering: [...others].filter((name) => !partitionKey.includes(name)) }
}

function rekeyed(view: TableSchema, primaryKey: PrimaryKeyDefinition, schema: Schema): CreateViewStatement {
  const name = takeName("rekeyed", "view", new Set(schema.keyspaces.get(view.keyspace)?.tables.keys()))
  const query = viewQueryText(view, lookupIn(schema))
  const text = `CREATE MATERIALIZED VIEW ${name}${columnListText(view.view)} AS ${query} WITH semantics = 'sql'`
  return { ...(parseStatement(text, () => true) as CreateViewStatement), primaryKey, qualifiedKeys: [] }
}

function accepts(statement: () => SchemaStatement, { keyspace }: TableSchema, catalog: Catalog): boolean {
  const { schema, descriptor, functions } = catalog
  try {
    withWorkBudget(() => {
      const { transform } = compileSchemaStatement(statement(), keyspace, functions)
      transform(schema, descriptor, functions.nowMicros(), () => PLACEHOLDER_UUID)
    })
    return true
  } catch (error) {
    if (error instanceof RequestError) return false
    throw error
  }
}
