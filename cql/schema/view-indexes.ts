// CREATE INDEX and DROP INDEX on a view. An index is a hidden view of all its columns, partitioned by the first indexed
// column and clustered by the others. cql/rewrite/view-indexes.ts makes reads use it.
import { resolveTable } from "../../data/schema/resolve-schema.ts"
import type {
  KeyspaceDescriptor,
  SchemaDescriptor,
  TableDescriptor,
  TableSchema,
  ViewDescriptor,
} from "../../data/schema/schema.ts"
import { shownTable } from "../../data/schema/shown-table.ts"
import { quoteIdentifier } from "../../data/types/type-name.ts"
import type { ViewIndex } from "../../data/schema/view-descriptor.ts"
import { weakensGuarantee, maintenanceOf } from "../../data/views/view-maintenance.ts"
import { changed, findKeyspace, findTable, unchanged, withKeyspace, withTables } from "../catalog/edit.ts"
import { ConfigurationError, InvalidRequestError, problemOf } from "../errors.ts"
import type { CreateIndexStatement, CreateViewStatement } from "../language/ast-schema.ts"
import { parseStatement } from "../language/parse.ts"
import type { SchemaOutcome } from "../plan.ts"
import { undefinedColumn } from "../terms/find-table.ts"
import { choosePlan } from "../views/choose-plan.ts"
import { ViewDraft, withFields } from "../views/draft.ts"
import { takeName } from "../views/plan/selection.ts"
import { storedParts, tableWithId, versionOf } from "../views/stored/dependencies.ts"
import { withCurrentRules } from "../views/stored/rules.ts"
import { withInnerOptions, withoutUnusedStages } from "../views/stored/stage-changes.ts"
import { withReplaced } from "../views/stored/versions.ts"
import { isProvablyUnique } from "../views/unique-keys.ts"
import { type DdlContext, resolvedFor } from "./ddl-context.ts"
import { rowKeyOf } from "../views/stored/source.ts"
import { keyFormOf } from "../../data/types/key-form.ts"
import { withPartitionKeyByValue } from "../views/stored/keys-by-value.ts"
import { nullableKey } from "../views/plan/nullable-keys.ts"
import { columnNode, expressionCql } from "../terms/expression-tree.ts"
import { isCassandraView } from "../views/plan/cassandra-views.ts"
import { isHidden } from "../../data/schema/logical-schema.ts"
import { withStamps } from "../views/stored/stamps.ts"

/** REQUIRES: no index has the name. Throws RequestError. */
export function createViewIndex(
  statement: CreateIndexStatement,
  { descriptor, view, name }: { descriptor: SchemaDescriptor; view: TableDescriptor; name: string },
  context: DdlContext,
): SchemaOutcome {
  const { targets, isUnique, method = "btree" } = statement
  const isPlain = targets.length > 0 && targets.every(({ kind }) => kind === "simple") && !statement.custom
  if (!isPlain || (statement.className ?? statement.partitionKey) !== undefined || !["btree", "hash"].includes(method))
    throw new InvalidRequestError(
      `An index on a materialized view lists whole columns, and has no class: write CREATE INDEX ON ${view.name} (a, b), or create a view with UNNEST`,
    )
  if (!/^\w+$/.test(name)) throw new ConfigurationError(`Illegal index name ${name}`)
  const columns = targets.map(({ column, isDescending }) => ({ name: column, ...(isDescending && { isDescending }) }))
  const same = view.view?.indexes?.find(
    (each) => JSON.stringify(each.columns) === JSON.stringify(columns) && each.isUnique === isUnique,
  )
  if (same !== undefined && statement.ifNotExists) return unchanged(descriptor)
  if (same !== undefined) throw new InvalidRequestError(`Index ${name} is a duplicate of existing index ${same.name}`)
  const next = withViewIndex(descriptor, view, { name, columns, ...(isUnique && { isUnique }) }, context)
  const stored = findTable(findKeyspace(next, view.keyspace), storedName(view, name))
  const unused = `Reads do not use index ${name} while ${view.name} is synchronous, because it could lack acknowledged writes`
  const warnings = stored !== null && weakensGuarantee(stored, view) ? [unused] : []
  return changed(next, "UPDATED", "TABLE", view.keyspace, view.name, warnings)
}

/** Adds an index to the view that has the name of `named`. Throws InvalidRequestError. */
export function withViewIndex(
  descriptor: SchemaDescriptor,
  named: TableDescriptor,
  { name, columns, isUnique }: ViewIndex,
  context: DdlContext,
): SchemaDescriptor {
  const keyspace = findKeyspace(descriptor, named.keyspace) as KeyspaceDescriptor
  const view = findTable(keyspace, named.name) as TableDescriptor
  const index = { name, columns, ...(isUnique && { isUnique }) }
  checkIndex(keyspace, view, index)
  const next = isServedByKey(view, index) ? descriptor : withIndexView(descriptor, view, index, context)
  const compiled = findKeyspace(next, keyspace.name) as KeyspaceDescriptor
  const stored = findTable(compiled, storedName(view, name))
  const added: ViewIndex = stored === null ? index : { ...index, table: stored.id, isBuilding: true }
  const indexed = withFields(view, { indexes: [...(view.view?.indexes ?? []), added] })
  return withKeyspace(next, withInnerOptions(withTables(compiled, indexed), indexed))
}

export function withoutViewIndex(
  keyspace: KeyspaceDescriptor,
  table: TableDescriptor,
  name: string,
): KeyspaceDescriptor {
  const { indexes: all = [], ...view } = table.view as ViewDescriptor
  const indexes = all.filter((each) => each.name !== name)
  return withoutUnusedStages(withTables(keyspace, { ...table, view: indexes.length > 0 ? { ...view, indexes } : view }))
}

/** Builds the indexes again of those views of `before` that have gained columns. */
export function withCoveringIndexes(
  descriptor: SchemaDescriptor,
  before: KeyspaceDescriptor,
  context: DdlContext,
): SchemaDescriptor {
  let next = descriptor
  for (const old of before.tables.filter((table) => !isHidden(table))) {
    const [keyspace, indexes] = [findKeyspace(next, before.name) as KeyspaceDescriptor, old.view?.indexes]
    if (indexes === undefined || namesOf(tableWithId(keyspace, old.id)).length === namesOf(old).length) continue
    const bare = indexes.reduce((all, { name }) => withoutViewIndex(all, tableWithId(all, old.id), name), keyspace)
    next = indexes.reduce((all, index) => withViewIndex(all, old, index, context), withKeyspace(next, bare))
  }
  return next
}

function storedName(view: TableDescriptor, index: string): string {
  return `${view.name}$index$${index}`
}

function namesOf(view: TableDescriptor): readonly string[] {
  return view.view?.listed ?? shownTable(resolveTable(view)).columns.map(({ name }) => name)
}

function checkIndex(keyspace: KeyspaceDescriptor, view: TableDescriptor, { columns, isUnique }: ViewIndex): void {
  const names = columns.map(({ name }) => name)
  for (const [at, name] of names.entries()) {
    if (!namesOf(view).includes(name)) throw undefinedColumn(name, view)
    if (names.indexOf(name) < at) throw new InvalidRequestError(`Duplicate column '${name}' in index target list`)
  }
  if (isCassandraView(view, tableWithId(keyspace, view.view?.baseTable ?? 0)))
    throw new InvalidRequestError("Secondary indexes on materialized views aren't supported")
  if (withCurrentRules(keyspace, view)[0] !== view)
    throw new InvalidRequestError(`Materialized view ${view.name} is being rebuilt: use WAIT FOR VIEW first`)
  if (isUnique === true && !isProvablyUnique(keyspace, view, names))
    throw new InvalidRequestError(
      `The query of materialized view ${view.name} does not prove that (${names.map(quoteIdentifier).join(", ")}) is ` +
        "unique, and a view cannot reject a write: omit UNIQUE",
    )
}

/** Whether the view's own key begins like that of the index would. */
function isServedByKey(view: TableDescriptor, { columns }: ViewIndex): boolean {
  const { partitionKey, clustering } = shownTable(resolveTable(view))
  const key = [...partitionKey, ...clustering].map(
    ({ name }) => view.view?.wrappedColumns?.find((each) => each.key === name)?.column ?? name,
  )
  return partitionKey.length === 1 && columns.every(({ name }, at) => name === (key[at] ?? name))
}

function withIndexView(
  descriptor: SchemaDescriptor,
  view: TableDescriptor,
  index: ViewIndex,
  context: DdlContext,
): SchemaDescriptor {
  const { nowMicros, functions, newUuid } = context
  const keyspace = findKeyspace(descriptor, view.keyspace) as KeyspaceDescriptor
  const name = takeName(index.name, "index", new Set(keyspace.tables.map((each) => each.name)))
  const schema = resolvedFor(descriptor, keyspace.name, context)
  const storageOf = (): Pick<TableDescriptor, "options" | "uuid"> => ({ options: view.options, uuid: newUuid() })
  const request = {
    semantics: "sql" as const,
    isSynchronous: maintenanceOf(view).isSynchronous,
    nowMicros,
    functions,
    storageOf,
  }
  try {
    const input = { schema, keyspace, firstId: descriptor.nextTableId, newUuid, indexed: view.id }
    const source = resolveTable(new ViewDraft(input).source(view.name))
    const { stored, nextId } = choosePlan(input, { ...request, statement: indexStatement(name, view, source, index) })
    const keyed = withLookupKey(stored, findTable(stored, name) as TableDescriptor, index)
    const own = versionOf(keyed, findTable(keyed, name) as TableDescriptor)
    const hidden = own.map((each, at) => ({
      ...(at === 0 ? withFields(each, { innerOf: view.id }) : each),
      name: storedName(view, index.name) + each.name.slice(name.length),
    }))
    const stamped = withStamps(withReplaced(keyed, own, hidden), input.firstId, functions, view)
    return { ...withKeyspace(descriptor, stamped), nextTableId: nextId }
  } catch (error) {
    if (!(error instanceof InvalidRequestError)) throw error
    throw new InvalidRequestError(
      `Cannot create index ${index.name}, which is a view of ${view.name}: ${problemOf(error)}`,
    )
  }
}

/** Makes a condition on an indexed column reach the start of the key, and compare by value there, as a filter does. */
function withLookupKey(
  keyspace: KeyspaceDescriptor,
  root: TableDescriptor,
  { columns }: ViewIndex,
): KeyspaceDescriptor {
  const start = root.columns.slice(0, columns.length)
  const wrappedColumns = (root.view?.wrappedColumns ?? []).filter(
    ({ column, key }) => start.some(({ name }) => name === key) || !columns.some(({ name }) => name === column),
  )
  const byValue = start.slice(0, 1).flatMap(({ id, type }) => (keyFormOf(type) === null ? [] : id))
  const parts = storedParts(keyspace, withFields(root, { wrappedColumns }))
  return withTables(
    keyspace,
    parts.map((part) => withPartitionKeyByValue(part, byValue)),
  )
}

/** `source` is the view or its result table. Its key completes that of the index. */
function indexStatement(
  name: string,
  view: TableDescriptor,
  source: TableSchema,
  index: ViewIndex,
): CreateViewStatement {
  const list = (names: Iterable<string>): string => [...names].map((each) => `"${each.replaceAll('"', '""')}"`).join()
  // 1.5 and 1.50 need one key, but must be returned as they are. So the key has a copy of such a column.
  const copied = source.columns.flatMap((each) =>
    keyFormOf(each.type) !== null && index.columns.some((column) => column.name === each.name) ? each.name : [],
  )
  const keyName = (column: string): string => (copied.includes(column) ? `${column}$index` : column)
  const copies = copied.map((each) => `${expressionCql(nullableKey(columnNode(each)))} AS ${list([keyName(each)])}`)
  const key = new Map(index.columns.map((each) => [keyName(each.name), each.isDescending === true]))
  const rest = rowKeyOf(source).flatMap((each) => source.columnByName.get(each) ?? [])
  for (const column of rest) if (!key.has(column.name)) key.set(column.name, column.reversed)
  const text =
    `CREATE MATERIALIZED VIEW ${list([name])} AS SELECT ${[...copies, list(new Set([...namesOf(view), ...rest.map((each) => each.name)]))].join()} ` +
    `FROM ${list([view.name])} AS v WHERE ${list([index.columns[0]?.name ?? ""])} IS NOT NULL PRIMARY KEY (${list(key.keys())})`
  const clusteringOrder = [...key].slice(1).map(([column, descending]) => ({ column, descending }))
  return { ...(parseStatement(text, () => true) as CreateViewStatement), clusteringOrder }
}
