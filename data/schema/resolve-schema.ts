// Builds the resolved schema that code works with from the descriptors in the cluster metadata. Every node runs this on
// the event loop for each schema change, so it reuses whatever is unchanged (schema-changes.ts). A table and its views
// are reused only together, because caches that are keyed by a view also depend on its base table.
import { assert, md5, md5Text } from "../../runtime/pure.ts"
import { annotationsDigest } from "./annotations.ts"
import { canonicalJson } from "../support/canonical-json.ts"
import { clusteringComparator } from "./comparator.ts"
import { droppedCells } from "../rows/dropped-cells.ts"
import { indexAnalyzer, indexTableDescriptor, indexTermType, isStorageAttached } from "../indexes/index-table.ts"
import type {
  ColumnSchema,
  IndexDescriptor,
  IndexSchema,
  KeyspaceDescriptor,
  KeyspaceSchema,
  Schema,
  SchemaDescriptor,
  TableDescriptor,
  TableId,
  TableSchema,
  TypeDescriptor,
} from "./schema.ts"
import { changedTables, memoized, unshared } from "./schema-changes.ts"
import { equalFormsOf, keyFormsOf } from "./key-forms.ts"
import { SASI_CLASS, sasiIndex } from "../indexes/sasi-index.ts"
import { formatUuid } from "../types/uuids.ts"
import { isImmediate } from "../views/view-maintenance.ts"
import { storesRows } from "../views/view-forms.ts"

/** Compiles the expression of a view's computed column. It is null if the schema only serves to store rows. */
type EvaluatorOf = TableSchema["evaluatorOf"]

/** What a later schema needs in order to reuse an earlier one. */
const keyspaceDescriptors = new WeakMap<KeyspaceSchema, KeyspaceDescriptor>()
const tablesById = new WeakMap<Schema, ReadonlyMap<TableId, TableSchema>>()

/**
 * Resolves one table or view. `views` are the resolved views of a base table. `virtual` marks a table without storage.
 */
export function resolveTable(
  descriptor: TableDescriptor,
  views: readonly TableSchema[] = [],
  virtual = false,
  evaluatorOf: EvaluatorOf = null,
): TableSchema {
  const { columns } = descriptor
  const byPosition = (kind: ColumnSchema["kind"]): ColumnSchema[] =>
    columns.filter((column) => column.kind === kind).toSorted((a, b) => a.position - b.position)
  const byName = (kind: ColumnSchema["kind"]): ColumnSchema[] =>
    columns
      .filter((column) => column.kind === kind && column.hidden === null)
      .toSorted((a, b) => (a.name < b.name ? -1 : 1))
  const partitionKey = byPosition("partition_key")
  const clustering = byPosition("clustering")
  assert(partitionKey.length > 0, `table ${descriptor.keyspace}.${descriptor.name} has a partition key`)
  const statics = byName("static")
  const regulars = byName("regular")
  const visible = [...partitionKey, ...clustering.filter((column) => column.hidden === null), ...statics, ...regulars]
  const columnById = new Array<ColumnSchema | null>(descriptor.nextColumnId).fill(null)
  for (const column of columns) {
    assert(
      column.id < descriptor.nextColumnId && columnById[column.id] === null,
      `column id ${column.id} is used once and below the next`,
    )
    columnById[column.id] = column
  }
  const definedViews = views.toSorted((a, b) => (a.name < b.name ? -1 : 1))
  const sortedViews = definedViews.filter(storesRows)
  return {
    descriptor,
    id: descriptor.id,
    keyspace: descriptor.keyspace,
    name: descriptor.name,
    kind:
      descriptor.view !== null ? "view" : descriptor.indexOf !== undefined ? "index" : virtual ? "virtual" : "table",
    partitionKey,
    clustering,
    statics,
    regulars,
    hidden: columns.filter((column) => column.hidden !== null),
    columns: visible,
    columnByName: new Map(visible.map((column) => [column.name, column])),
    columnById,
    dropped: droppedCells(descriptor.droppedColumns, columns),
    view: descriptor.view,
    semantics: descriptor.view?.semantics ?? "cql",
    views: sortedViews,
    definedViews,
    // The views that every write updates, synchronously or not. The others are updated only by a refresh.
    immediateViews: sortedViews.filter(isImmediate),
    indexes: (descriptor.indexes ?? []).map((index) => resolveIndex(descriptor, index)),
    options: descriptor.options,
    // `equalForms` lists a view's key columns that treat equal values such as 1.5 and 1.50 specially (key-forms.ts).
    compareClustering: clusteringComparator(clustering, equalFormsOf(descriptor), descriptor.stage?.nullable),
    keyForms: keyFormsOf(partitionKey, clustering, equalFormsOf(descriptor)),
    evaluatorOf,
  }
}

/** Returns the table as a definition with these semantics sees it. */
export function underSemantics(table: TableSchema, semantics: TableSchema["semantics"]): TableSchema {
  return table.semantics === semantics ? table : { ...table, semantics }
}

function resolveIndex(base: TableDescriptor, descriptor: IndexDescriptor): IndexSchema {
  const column = base.columns.find(({ id }) => id === descriptor.column)
  assert(column !== undefined, `index ${descriptor.name} has its column`)
  const { options } = descriptor
  const sasi = options["class_name"] === SASI_CLASS ? sasiIndex(options, column.type, column.reversed) : null
  return {
    descriptor,
    name: descriptor.name,
    column,
    termType: indexTermType(column, descriptor.part),
    table: resolveTable(indexTableDescriptor(base, descriptor)),
    isStorageAttached: isStorageAttached(descriptor),
    sasi,
    analyzer: sasi === null ? indexAnalyzer(descriptor) : null,
  }
}

/** Resolves a keyspace and attaches its views to their base tables. */
export function resolveKeyspace(
  descriptor: KeyspaceDescriptor,
  virtual = false,
  evaluatorOf: EvaluatorOf = null,
  previous: Schema | null = null,
): KeyspaceSchema {
  const old = previous?.keyspaces.get(descriptor.name)
  const before = old && keyspaceDescriptors.get(old)
  if (old !== undefined && before === descriptor) return old
  const { removed, added } = unshared(before?.tables ?? [], descriptor.tables)
  const known = before ? [...old.tables.values()] : []
  const changedBases = new Set([...removed, ...added].map(baseIdOf))
  const outdated = new Set(
    [...(before ? changedBases : [])]
      .flatMap((id) => previous?.tableById(id) ?? [])
      .flatMap((base) => [base, ...base.definedViews]),
  )
  const unresolved = new Set([
    ...added,
    ...known.filter((table) => outdated.has(table)).map((table) => table.descriptor),
  ])
  for (const table of removed) unresolved.delete(table)
  const all = known.filter((table) => !outdated.has(table)).concat(resolveTables(unresolved, virtual, evaluatorOf))
  const tables = new Map<string, TableSchema>()
  for (const table of all.sort(byName)) tables.set(table.name, table)
  const keyspace: KeyspaceSchema = {
    name: descriptor.name,
    durableWrites: descriptor.durableWrites,
    ...(descriptor.annotations && { annotations: descriptor.annotations }),
    ...(descriptor.fastPath && { fastPath: descriptor.fastPath }),
    ...(descriptor.scylla && { scylla: descriptor.scylla }),
    replication: descriptor.replication,
    tables,
    types: new Map(descriptor.types.map((type): [string, TypeDescriptor] => [type.name, type])),
    functions: descriptor.functions ?? [],
    aggregates: descriptor.aggregates ?? [],
    virtual,
  }
  keyspaceDescriptors.set(keyspace, descriptor)
  return keyspace
}

function resolveTables(tables: Iterable<TableDescriptor>, virtual: boolean, evaluatorOf: EvaluatorOf): TableSchema[] {
  return [...Map.groupBy(tables, baseIdOf).values()].flatMap((group) => {
    const views = group
      .filter(({ view }) => view !== null)
      .map((view) => resolveTable(view))
      .sort(byName)
    const bases = group.filter(({ view }) => view === null)
    return [...bases.map((base) => resolveTable(base, views, virtual, evaluatorOf)), ...views]
  })
}

function byName(a: TableSchema, b: TableSchema): number {
  return a.name < b.name ? -1 : 1
}

/** Returns the descriptor from which a user's keyspace was resolved. */
export function descriptorOf(keyspace: KeyspaceSchema): KeyspaceDescriptor {
  return keyspaceDescriptors.get(keyspace) as KeyspaceDescriptor
}

function baseIdOf({ id, view }: TableDescriptor): TableId {
  return view?.baseTable ?? id
}

/**
 * Resolves the user keyspaces and combines them with the system keyspaces, which are built into each release. If a
 * system keyspace was altered, `descriptor` supplies its replication settings. REQUIRES: `previous` was resolved with
 * the same `evaluatorOf`.
 */
export function resolveSchema(
  descriptor: SchemaDescriptor,
  system: readonly KeyspaceSchema[],
  evaluatorOf: EvaluatorOf = null,
  previous: Schema | null = null,
): Schema {
  const keyspaces = new Map<string, KeyspaceSchema>()
  for (const keyspace of system) keyspaces.set(keyspace.name, keyspace)
  for (const keyspace of descriptor.keyspaces) {
    const systemKeyspace = keyspaces.get(keyspace.name)
    assert(
      systemKeyspace === undefined || (system.includes(systemKeyspace) && keyspace.tables.length === 0),
      `keyspace ${keyspace.name} appears only once`,
    )
    const { replication, durableWrites } = keyspace
    keyspaces.set(
      keyspace.name,
      systemKeyspace === undefined
        ? resolveKeyspace(keyspace, false, evaluatorOf, previous)
        : { ...systemKeyspace, replication, durableWrites },
    )
  }
  const byId = indexById(keyspaces, previous)
  let version: string | undefined
  const schema: Schema = {
    keyspaces,
    // Computed lazily, because a node that catches up on the metadata log never uses most versions.
    get version() {
      return (version ??= schemaVersion(descriptor))
    },
    tableById: (id) => byId.get(id) ?? null,
    table: (keyspace, name) => keyspaces.get(keyspace)?.tables.get(name) ?? null,
  }
  tablesById.set(schema, byId)
  return schema
}

function indexById(keyspaces: Schema["keyspaces"], previous: Schema | null): Map<TableId, TableSchema> {
  const known = previous && tablesById.get(previous)
  const byId = new Map(known)
  const { removed, added } = changedTables(known ? previous.keyspaces : new Map(), keyspaces)
  for (const { id } of removed) byId.delete(id)
  for (const table of added) {
    assert(!byId.has(table.id), `table id ${table.id} is used once`)
    byId.set(table.id, table)
  }
  return byId
}

/** Computes the schema version: a digest of the descriptors, formatted as a version 3 UUID as in Cassandra. */
export function schemaVersion(descriptor: SchemaDescriptor): string {
  const keyspaces = descriptor.keyspaces.toSorted((a, b) => (a.name < b.name ? -1 : 1))
  const digest = md5(keyspaces.map(keyspaceText).join(""))
  digest[6] = ((digest[6] as number) & 0x0f) | 0x30
  digest[8] = ((digest[8] as number) & 0x3f) | 0x80
  return formatUuid(digest)
}

const tableDigest = memoized((table: TableDescriptor) => md5Text(canonicalJson(table)))

const keyspaceText = memoized(({ tables, annotations, ...rest }: KeyspaceDescriptor) => {
  const own = canonicalJson({ ...rest, annotations: annotations && annotationsDigest(annotations) })
  return `${own}${tables.length} ${tables.map(tableDigest).join("")}`
})
