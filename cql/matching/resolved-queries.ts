// Resolves queries and the definitions of views against the current schema, into normal form.
import { isHidden } from "../../data/schema/logical-schema.ts"
import { memoized } from "../../data/schema/schema-changes.ts"
import { descriptorOf } from "../../data/schema/resolve-schema.ts"
import type { ColumnSchema, KeyspaceSchema, Schema, TableSchema } from "../../data/schema/schema.ts"
import { shownTable } from "../../data/schema/shown-table.ts"
import { lookupIn } from "../../data/views/stages.ts"
import { maintenanceOf } from "../../data/views/view-maintenance.ts"
import { viewQueryText } from "../describe/create-text-views.ts"
import { InvalidRequestError, type RequestError, orRefusal } from "../errors.ts"
import type { CreateViewStatement } from "../language/ast-schema.ts"
import { parseStored } from "../language/parse.ts"
import { replaceSyntax } from "../language/query-tree.ts"
import { findTable } from "../terms/find-table.ts"
import { Expansions } from "../views/limits.ts"
import { Scan } from "../views/plan/scan.ts"
import { type Select, type Table, isIn, isReference } from "../views/query/query.ts"
import { AS_WRITTEN, translation } from "../views/translate/translate.ts"
import { DefinitionResolver } from "../views/resolve/resolve.ts"
import { columnListText } from "../views/stored/from-text.ts"
import { comparesWithNow } from "./past-now.ts"
import type { ViewQuery } from "./match.ts"
import { normalForm, withoutLimit } from "./normal-form.ts"
import type { Selectable } from "../language/ast-terms.ts"
import { ignoredColumns } from "../views/stored/not-null-conditions.ts"
import type { Output } from "../views/plan/operator.ts"
import { isAmong } from "./identity.ts"
import { typeName } from "../../data/types/type-name.ts"
import { keyFormOf } from "../../data/types/key-form.ts"
import { rewriteOrderOf } from "../../data/views/rewrite-order.ts"
import { withWorkBudget } from "../language/work-budget.ts"

const viewQueries = memoized((_: Schema) => new Map<TableSchema, ViewQuery | RequestError>())

/** Returns the views that have `query_rewrite`, in the order in which they got it, and then by name. */
export const rewritingViews: (schema: Schema) => readonly TableSchema[] = memoized((schema: Schema) =>
  [...schema.keyspaces.values()]
    .flatMap(({ tables }) => [...tables.values()])
    .filter((table) => maintenanceOf(table).rewritesQueries === true && !isHidden(table))
    // After ALTER, a view may ignore IS NOT NULL until it has been rebuilt.
    .filter(
      ({ descriptor, view }) => ignoredColumns(descriptor, lookupIn(schema)(view?.baseTable as number)).length === 0,
    )
    .sort((a, b) => rewriteOrderOf(a) - rewriteOrderOf(b) || (a.name < b.name ? -1 : 1)),
)

/** Resolves a query in the keyspace and with the semantics of `view`. Throws RequestError. */
export function resolvedQuery(statement: CreateViewStatement, view: TableSchema, schema: Schema): Select {
  const tableOf = (name: string): TableSchema =>
    shownTable(findTable({ keyspace: null, name }, { schema, keyspace: view.keyspace }))
  const resolver = new DefinitionResolver(statement, {
    expansions: new Expansions(),
    named: (name) => new Scan(tableOf(name)),
    viewOf: ({ table }) => table.view,
  })
  const { query, columnNames = [] } = statement
  const { rows, names } = resolver.resolve(query, [], { isPositional: columnNames.length > 0, isOutermost: true })
  const select = replaceSyntax(normalForm(rows, resolver.context), (part, field) =>
    field === "rows" && "table" in part ? { ...part, key: nonNullKeyOf(tableOf((part as Table).table.name)) } : part,
  )
  return {
    ...select,
    columns: select.columns.map(({ node }, at) => ({ name: columnNames[at] ?? names[at] ?? "", node })),
  }
}

/** Resolves the query that DESCRIBE prints. That can fail, for example if an added column has made a name ambiguous. */
export function queryOfView(view: TableSchema, schema: Schema): ViewQuery | RequestError {
  // The result is shared, so it must not depend on how much work the statement has left.
  const query = viewQueries(schema).get(view) ?? orRefusal(() => withWorkBudget(() => resolvedView(view, schema)))
  viewQueries(schema).set(view, query)
  return query
}

/** Whether equal values of the column can differ, as 1.5 and 1.50 do. */
export function hasEqualForms({ type }: ColumnSchema): boolean {
  return keyFormOf(type) !== null && typeName(type) !== "boolean"
}

function resolvedView(view: TableSchema, schema: Schema): ViewQuery {
  const stored = viewQueryText(view, lookupIn(schema))
  // The translation also states which nulls the view leaves out.
  const query =
    view.semantics === "sql"
      ? stored
      : translation(stored, view.descriptor, descriptorOf(schema.keyspaces.get(view.keyspace) as KeyspaceSchema))
  const text = `CREATE MATERIALIZED VIEW v${columnListText(view.view)} AS ${query}`
  const statement = parseStored(text) as CreateViewStatement
  const select = withoutLimit(resolvedQuery(statement, view, schema))
  if (comparesWithNow(select, (within, node) => columnOf(within, node, view, schema)))
    throw new InvalidRequestError("Its 'now' is the time of its creation")
  const byName = Map.groupBy(select.columns, ({ name }) => name)
  const columns = select.columns
    .filter(({ name }) => byName.get(name)?.length === 1)
    .map(({ name, node }) => ({
      name: view.semantics === "sql" ? name : name.replace(new RegExp(`${AS_WRITTEN}$`), ""),
      node,
    }))
    .filter(({ name }) => shownTable(view).columnByName.has(name))
  return {
    select,
    columns: [...columns, ...joinedColumns(select, columns, view, schema)],
    withEqualForms: new Set(shownTable(view).columns.flatMap((each) => (hasEqualForms(each) ? each.name : []))),
    isOrdered: view.view?.order !== undefined || view.view?.ranking?.isWhole === true,
  }
}

/** A selected column also has the values of one that an inner join equates with it, if equal values have equal bytes. */
function joinedColumns(select: Select, columns: readonly Output[], view: TableSchema, schema: Schema): Output[] {
  return select.where.flatMap((condition) => {
    if (condition.kind !== "sql" || condition.operator !== "=") return []
    const { operands } = condition
    const [a, b] = operands.map((node) => columnOf(select, node, view, schema))
    const name = columns.find(({ node }) => isAmong(node, operands))?.name
    if (a === undefined || b === undefined || name === undefined) return []
    return typeName(a.type) === typeName(b.type) && keyFormOf(a.type) === null
      ? operands.map((node) => ({ name, node }))
      : []
  })
}

function columnOf(
  { from }: Select,
  node: Selectable,
  { keyspace }: TableSchema,
  schema: Schema,
): ColumnSchema | undefined {
  if (!isReference(node)) return undefined
  const rows = from.find((source) => isIn(node, [source]))?.rows
  return rows && "table" in rows
    ? shownTable(findTable(rows.table, { schema, keyspace })).columnByName.get(node.field)
    : undefined
}

/** An outer join has nulls in its clustering columns. */
function nonNullKeyOf({ partitionKey, clustering, view }: TableSchema): string[] {
  const hasNulls = [view?.join, ...(view?.join?.further ?? [])].some((join) => join?.isOuter === true)
  return [...partitionKey, ...(hasNulls ? [] : clustering)].map(({ name }) => name)
}
