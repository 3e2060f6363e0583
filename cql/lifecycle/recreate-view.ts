// Creates a stored view again from the statement that DESCRIBE prints for it, with the same meaning. An extended view with
// the semantics 'cql' is translated to SQL on the way.
import { resolveTable } from "../../data/schema/resolve-schema.ts"
import type { KeyspaceDescriptor, SchemaDescriptor, TableDescriptor } from "../../data/schema/schema.ts"
import { isImmediate, maintenanceOf } from "../../data/views/view-maintenance.ts"
import { Buffer } from "../../runtime/pure.ts"
import { findKeyspace, findTable, withKeyspace, withTables } from "../catalog/edit.ts"
import { INDENT } from "../describe/create-text-tables.ts"
import { createViewText, viewQueryText } from "../describe/create-text-views.ts"
import { InvalidRequestError } from "../errors.ts"
import type { CreateViewStatement, Property } from "../language/ast-schema.ts"
import { parseStored } from "../language/parse.ts"
import { type DdlContext, resolvedFor } from "../schema/ddl-context.ts"
import { createView } from "../schema/view.ts"
import { withFields } from "../views/draft.ts"
import { lookupOf, storedParts, versionOf } from "../views/stored/dependencies.ts"
import { MAINTENANCE_OPTIONS } from "../views/stored/maintenance.ts"
import { LISTED_COLUMNS, listedColumnsText, listedNamesOf } from "../views/stored/listed-columns.ts"
import { needsTranslation } from "../views/stored/outdated-views.ts"
import { translation } from "../views/translate/translate.ts"
import { withInnerOptions } from "../views/stored/stage-changes.ts"
import { withSameBindings } from "./same-bindings.ts"

/** No view is older than 2026, the year of the first release. */
const FIRST_RELEASE_MS = 1_767_225_600_000

/** `view` is one of `keyspace`, and its name is free in `descriptor`. Throws RequestError. */
export function withRecreated(
  descriptor: SchemaDescriptor,
  view: TableDescriptor,
  keyspace: KeyspaceDescriptor,
  context: DdlContext,
): SchemaDescriptor {
  const stored = viewQueryText(resolveTable(view), lookupOf(keyspace), INDENT)
  const listed = listedNamesOf(view)
  const create = (query: string, columns?: readonly string[]): SchemaDescriptor =>
    withCompiled(descriptor, view, keyspace, context, { stored, query, columns })
  if (!needsTranslation(keyspace, view)) return create(stored, view.view?.hasListedColumns && listed)
  const query = translation(stored, view, keyspace)
  const plain = unlessInvalid(() => create(query))
  const isSame = plain !== null && listedColumnsText(listedNamesOf(viewIn(plain, view))) === listedColumnsText(listed)
  return isSame ? plain : create(query, listed)
}

interface Definition {
  /** The query that DESCRIBE prints, and the one to compile in its place. */
  readonly stored: string
  readonly query: string
  /** The option `listed_columns`. */
  readonly columns: readonly string[] | undefined
}

function withCompiled(
  descriptor: SchemaDescriptor,
  view: TableDescriptor,
  keyspace: KeyspaceDescriptor,
  context: DdlContext,
  { stored, query, columns }: Definition,
): SchemaDescriptor {
  const schema = resolvedFor(descriptor, keyspace.name, context)
  const [table, byId] = [resolveTable(view), lookupOf(keyspace)]
  const text = createViewText(table, byId, false).replace(stored, () =>
    withSameBindings(table, query, context.schema, schema),
  )
  const described = parseStored(text) as CreateViewStatement
  const options = described.properties.filter(({ name }) => MAINTENANCE_OPTIONS.has(name))
  const properties = [
    ...(table.semantics === "sql" || needsTranslation(keyspace, view) ? [option("semantics", "sql")] : []),
    ...(columns === undefined ? [] : [option(LISTED_COLUMNS, listedColumnsText(columns))]),
    ...(options.length === 0 && view.view?.maintenance !== undefined ? [option("refresh", "immediate")] : options),
  ]
  const compile = (clusteringOrder: CreateViewStatement["clusteringOrder"], atMicros: number): SchemaDescriptor => {
    const transform = createView({ ...described, properties, clusteringOrder }, keyspace.name, context.functions)
    return transform(schema, descriptor, atMicros, context.newUuid).next
  }
  // DESCRIBE prints an order also if the view has derived its own, and a derived order can differ in the hidden key columns.
  const compileAt = (atMicros: number): SchemaDescriptor => {
    const [printed, derived] = [() => compile(described.clusteringOrder, atMicros), () => compile([], atMicros)]
    const hasStoredOrder = (next: SchemaDescriptor | null): next is SchemaDescriptor =>
      next !== null && orderOf(viewIn(next, view)) === orderOf(view)
    const asPrinted = unlessInvalid(printed)
    if (hasStoredOrder(asPrinted)) return asPrinted
    const asDerived = unlessInvalid(derived)
    if (hasStoredOrder(asDerived)) return asDerived
    // oxlint-disable-next-line typescript/no-unnecessary-condition -- A definition may fail the type guard.
    return asPrinted ?? (described.primaryKey.partitionKey.length > 0 ? printed() : derived())
  }
  const next = /now/i.test(query) ? atTimeOfCreate(keyspace, view, compileAt, context) : compileAt(context.nowMicros)
  return withStorageOf(view, next, context)
}

function option(name: string, text: string): Property {
  return { name, value: { kind: "text", text } }
}

function viewIn(schema: SchemaDescriptor, { keyspace, name }: TableDescriptor): TableDescriptor {
  return findTable(findKeyspace(schema, keyspace) as KeyspaceDescriptor, name) as TableDescriptor
}

function orderOf(view: TableDescriptor): string {
  return JSON.stringify(resolveTable(view).clustering.map(({ name, reversed }) => [name, reversed]))
}

export function unlessInvalid<Result>(compile: () => Result): Result | null {
  try {
    return compile()
  } catch (error) {
    if (error instanceof InvalidRequestError) return null
    throw error
  }
}

/**
 * In a filter, the literal 'now' is the time of CREATE. If a stored text has kept the literal (views/clock/fixed-time.ts), only
 * the operands of the stored filters have that time.
 */
function atTimeOfCreate(
  keyspace: KeyspaceDescriptor,
  view: TableDescriptor,
  compileAt: (atMicros: number) => SchemaDescriptor,
  { nowMicros }: DdlContext,
): SchemaDescriptor {
  const operandsIn = (schema: SchemaDescriptor): string[] =>
    operandsOf(findKeyspace(schema, keyspace.name) as KeyspaceDescriptor, viewIn(schema, view))
  const [present, later] = [compileAt(nowMicros), operandsIn(compileAt(nowMicros + 1e6))]
  const constants = operandsIn(present).filter((operand) => later.includes(operand))
  if (constants.length === later.length) return present
  const stored = operandsOf(keyspace, view)
  for (const atMs of stored.flatMap((operand) => (constants.includes(operand) ? [] : timesIn(operand)))) {
    const next = compileAt(atMs * 1000)
    if (operandsIn(next).every((operand) => constants.includes(operand) || stored.includes(operand))) return next
  }
  throw new InvalidRequestError("its filter has 'now', and the time that this stood for is unknown")
}

function operandsOf(keyspace: KeyspaceDescriptor, view: TableDescriptor): string[] {
  return versionOf(keyspace, view).flatMap((table) => table.view?.filters.map(({ value }) => value) ?? [])
}

/** The operand may be a list or a tuple, so a time can begin at any of its bytes. */
function timesIn(operand: string): number[] {
  const bytes = Buffer.from(operand, "base64")
  const all = Array.from({ length: Math.max(0, bytes.length - 7) }, (_, at) => Number(bytes.readBigInt64BE(at)))
  return all.filter((ms) => ms >= FIRST_RELEASE_MS && ms < 2 * FIRST_RELEASE_MS)
}

/** Gives the new view the storage options of `old`, and the present as the time of its first refresh. */
function withStorageOf(old: TableDescriptor, next: SchemaDescriptor, { nowMicros }: DdlContext): SchemaDescriptor {
  const compiled = findKeyspace(next, old.keyspace) as KeyspaceDescriptor
  const parts = storedParts(compiled, findTable(compiled, old.name) as TableDescriptor).map((part) => {
    const maintenance = { ...maintenanceOf(part), sinceSeconds: Math.floor(nowMicros / 1e6) }
    const isRefreshed = !isImmediate(part) && maintenance.refresh !== "immediate"
    return { ...(isRefreshed ? withFields(part, { maintenance }) : part), options: old.options }
  })
  return withKeyspace(next, withInnerOptions(withTables(compiled, parts), parts[0] as TableDescriptor))
}
