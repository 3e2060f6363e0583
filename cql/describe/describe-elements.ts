// The schema elements that DESCRIBE lists and prints, and the order in which it does so.
import { isHidden, userTables, userViews } from "../../data/schema/logical-schema.ts"
import type { Dialect } from "../../data/schema/dialect.ts"
import type {
  AggregateDescriptor,
  FunctionDescriptor,
  KeyspaceSchema,
  TableDescriptor,
  TableSchema,
  TypeDescriptor,
} from "../../data/schema/schema.ts"
import { inDependencyOrder, lookupInKeyspace, rootTables, upstreamOf, sourceIdsOf } from "../../data/views/stages.ts"
import { quoteIdentifier } from "../../data/types/type-name.ts"
import { keyspaceAnnotationsText, tableAnnotationsText, typeAnnotationsText } from "./annotation-text.ts"
import { createAggregateText, createFunctionText, functionName } from "./create-text-functions.ts"
import { createIndexText } from "../schema/create-text-indexes.ts"
import { createKeyspaceText, createTypeText } from "./create-text-keyspaces.ts"
import { createTableText } from "./create-text-tables.ts"
import { createViewIndexText, createViewText } from "./create-text-views.ts"
import { referencesUserType } from "../values/types.ts"
import { hasParts, hiddenPartIds } from "../../data/views/view-parts.ts"
import { rewriteOrderOf } from "../../data/views/rewrite-order.ts"
import { isFillingView } from "../../data/views/fills.ts"
import { isSimpleView } from "../../data/views/simple-views.ts"
import { memoized } from "../../data/schema/schema-changes.ts"
import { isImmediate, maintenanceOf } from "../../data/views/view-maintenance.ts"

export interface SchemaElement {
  readonly keyspace: string
  readonly type: "keyspace" | "type" | "function" | "aggregate" | "table" | "index" | "materialized_view"
  /** The name as written in CQL, quoted if necessary. */
  readonly name: string
  /** The view itself, or the table or view of an index. */
  readonly table?: TableDescriptor
  text(withInternals: boolean, dialect?: Dialect): string
}

/** Sorts by name, ignoring case, as Cassandra's DESCRIBE does. */
export function byName<T extends { readonly name: string }>(items: Iterable<T>): T[] {
  const folded = (item: T): string => item.name.toLowerCase()
  return [...items].sort((a, b) => (folded(a) < folded(b) || (folded(a) === folded(b) && a.name < b.name) ? -1 : 1))
}

export function keyspaceElement(keyspace: KeyspaceSchema): SchemaElement {
  return {
    keyspace: keyspace.name,
    type: "keyspace",
    name: quoteIdentifier(keyspace.name),
    text: (_withInternals, dialect) => createKeyspaceText(keyspace, dialect) + keyspaceAnnotationsText(keyspace),
  }
}

export function typeElement(keyspace: KeyspaceSchema, type: TypeDescriptor): SchemaElement {
  return {
    keyspace: keyspace.name,
    type: "type",
    name: quoteIdentifier(type.name),
    text: () => createTypeText(keyspace.name, type) + typeAnnotationsText(keyspace, type),
  }
}

export function functionElement(keyspace: KeyspaceSchema, descriptor: FunctionDescriptor): SchemaElement {
  return {
    keyspace: keyspace.name,
    type: "function",
    name: functionName(descriptor),
    text: () => createFunctionText(keyspace.name, descriptor),
  }
}

export function aggregateElement(keyspace: KeyspaceSchema, descriptor: AggregateDescriptor): SchemaElement {
  return {
    keyspace: keyspace.name,
    type: "aggregate",
    name: functionName(descriptor),
    text: () => createAggregateText(keyspace.name, descriptor),
  }
}

export function tableElement(keyspace: KeyspaceSchema, table: TableSchema): SchemaElement {
  if (table.view === null) {
    return {
      keyspace: keyspace.name,
      type: "table",
      name: quoteIdentifier(table.name),
      text: (withInternals, dialect) =>
        createTableText(keyspace, table, withInternals, dialect) + tableAnnotationsText(keyspace, table, dialect),
    }
  }
  return {
    keyspace: keyspace.name,
    type: "materialized_view",
    table: table.descriptor,
    name: quoteIdentifier(table.name),
    text: (withInternals) => createViewText(table, lookupInKeyspace(keyspace), withInternals),
  }
}

/** Returns the indexes of a table or view. */
export function indexElements(table: TableSchema): SchemaElement[] {
  return byName([...table.indexes, ...(table.view?.indexes ?? [])]).map((index) => ({
    keyspace: table.keyspace,
    type: "index",
    table: table.descriptor,
    name: quoteIdentifier(index.name),
    text: (_withInternals, dialect) =>
      "columns" in index ? createViewIndexText(table, index) : createIndexText(table, index, dialect),
  }))
}

/**
 * Returns the elements for a table: the table, its indexes, and those of `views` that depend on it. For a view, the
 * result is the view and its indexes.
 */
export function tableElements(
  keyspace: KeyspaceSchema,
  table: TableSchema,
  views = table.definedViews,
): SchemaElement[] {
  return [
    tableElement(keyspace, table),
    ...indexElements(table),
    ...viewsOn(table, views).flatMap((each) => tableElements(keyspace, each)),
  ]
}

/**
 * Returns those of `views` that select from the given table or view, each followed by the views that select from it.
 * Hidden views (the stored right side of a join, or the copies made by a rebuild) are omitted.
 */
function viewsOn({ id }: TableSchema, views: readonly TableSchema[]): TableSchema[] {
  const direct = views.filter((each) => !isHidden(each) && (each.view?.written?.from ?? each.view?.baseTable) === id)
  return byName(direct).flatMap((view) => [view, ...viewsOn(view, views)])
}

/** Returns a table with the views that drivers list under it, which include those that read stored results. */
export function tableAndAllViews(keyspace: KeyspaceSchema, table: TableSchema): SchemaElement[] {
  const byId = lookupInKeyspace(keyspace)
  const staged = stagedViews(keyspace).filter(({ descriptor }) => rootTables(descriptor, byId)[0]?.id === table.id)
  const direct = table.definedViews.filter((view) => !staged.includes(view))
  return inRewriteOrder(keyspace, [
    ...tableElements(keyspace, table, direct),
    ...staged.flatMap((view) => tableElements(keyspace, view)),
  ])
}

/** Returns the visible views that read stored results, each after its sources. Those on a pending version are left out. */
function stagedViews(keyspace: KeyspaceSchema): TableSchema[] {
  const isProvisional = (table: TableDescriptor): boolean =>
    table.isFilling === true &&
    upstreamOf(table, lookupInKeyspace(keyspace)).some(({ view }) => view?.copy !== undefined)
  const staged = userViews(keyspace).flatMap(({ view, descriptor }) =>
    view?.isStaged && !isProvisional(descriptor) ? descriptor : [],
  )
  return inDependencyOrder(staged, lookupInKeyspace(keyspace)).map(
    ({ name }) => keyspace.tables.get(name) as TableSchema,
  )
}

export function tablesOf(keyspace: KeyspaceSchema): TableSchema[] {
  return byName(userTables(keyspace))
}

/**
 * Returns all elements of a keyspace, each after those it depends on: the keyspace, its types, functions and
 * aggregates, each table with its indexes and views, and finally the views that may need several tables.
 */
export function keyspaceElements(keyspace: KeyspaceSchema): SchemaElement[] {
  const all = userViews(keyspace)
  const combined = all.filter((each) => hasParts(each.view) && each.view?.isStaged !== true)
  const roots = combined.filter(({ view }) => !combined.some(({ id }) => id === view?.written?.from))
  const staged = stagedViews(keyspace)
  const last = roots
    .flatMap((view) => [view, ...viewsOn(view, all)])
    .filter((view) => !staged.includes(view))
    .concat(staged)
  const elements = [
    keyspaceElement(keyspace),
    ...typesInOrder(keyspace).map((type) => typeElement(keyspace, type)),
    ...byName(keyspace.functions).map((each) => functionElement(keyspace, each)),
    ...byName(keyspace.aggregates).map((each) => aggregateElement(keyspace, each)),
    ...tablesOf(keyspace).flatMap((table) =>
      tableElements(
        keyspace,
        table,
        table.definedViews.filter((view) => !last.includes(view)),
      ),
    ),
    ...last.flatMap((view) => tableElements(keyspace, view)),
  ]
  return withFilledFirst(keyspace, inRewriteOrder(keyspace, elements))
}

/** Moves the table of a filling view before it, and also the views that fill its sources, from which it takes its bucket. */
function withFilledFirst(keyspace: KeyspaceSchema, elements: SchemaElement[]): SchemaElement[] {
  const filling = userViews(keyspace).filter(isFillingView)
  if (filling.length === 0) return elements
  const stored = elements.filter(({ type }) => type === "table" || type === "materialized_view")
  const [named, byId] = [new Map(stored.map((each) => [each.name, each])), lookupInKeyspace(keyspace)]
  const needsOf = (view: TableDescriptor): string[] => {
    const [roots, table] = [rootTables(view, byId).map(({ name }) => name), view.view?.fills?.table]
    const below = filling.filter((each) => table !== undefined && roots.includes(each.view.fills.table))
    return [...roots, ...[...upstreamOf(view, byId), ...below].map(({ name }) => name), table ?? ""]
  }
  const [seen, ordered] = [new Set<SchemaElement>(), [] as SchemaElement[]]
  const add = (element: SchemaElement | undefined): void => {
    if (element === undefined || seen.size === seen.add(element).size) return
    if (element.type === "materialized_view")
      for (const name of needsOf(element.table as TableDescriptor)) add(named.get(quoteIdentifier(name)))
    ordered.push(element)
  }
  for (const element of elements) add(element)
  return ordered
}

/** Moves views to the end, each with those that depend on it, so that running the statements gives queries the same meaning. */
function inRewriteOrder(keyspace: KeyspaceSchema, elements: SchemaElement[]): SchemaElement[] {
  const views = elements.flatMap(({ type, table }) => (type === "materialized_view" ? (table ?? []) : []))
  const ranked = views.filter((view) => maintenanceOf(view).rewritesQueries).sort(byPrecedence)
  if (ranked.length < 2) return elements
  const byId = lookupInKeyspace(keyspace)
  const bits = new Map(ranked.map(({ id }, rank) => [id, 1n << BigInt(rank)]))
  // A place has the bits of the view and of all its sources, so views that follow one late source keep their own order.
  const placeOf: (table: TableDescriptor) => bigint = memoized((table: TableDescriptor) =>
    [...sourceIdsOf(table), ...hiddenPartIds(table.view)].reduce(
      (place, id) => place | placeOf(byId(id)),
      bits.get(table.id) ?? 0n,
    ),
  )
  const keyOf = ({ table }: SchemaElement): bigint => (table === undefined ? 0n : placeOf(table))
  return elements.toSorted((a, b) => Number(keyOf(a) - keyOf(b)))
}

/** Views without a recorded order are ranked as queries rank them, as far as that does not depend on the query. */
function byPrecedence(a: TableDescriptor, b: TableDescriptor): number {
  const currencyOf = (view: TableDescriptor): number =>
    Number(isImmediate(view)) + Number(maintenanceOf(view).isSynchronous || view.unstored !== undefined)
  return (
    rewriteOrderOf(a) - rewriteOrderOf(b) ||
    Number(isSimpleView(b)) - Number(isSimpleView(a)) ||
    currencyOf(b) - currencyOf(a) ||
    (a.name < b.name ? -1 : 1)
  )
}

function typesInOrder(keyspace: KeyspaceSchema): TypeDescriptor[] {
  const ordered: TypeDescriptor[] = []
  const remaining = new Map(byName(keyspace.types.values()).map((type) => [type.name, type]))
  const add = (type: TypeDescriptor): void => {
    if (!remaining.delete(type.name)) return
    for (const other of remaining.values()) {
      if (type.fields.some((field) => referencesUserType(field.type, keyspace.name, other.name))) add(other)
    }
    ordered.push(type)
  }
  for (const type of remaining.values()) add(type)
  return ordered
}
