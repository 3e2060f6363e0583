// Reads a cluster's schema from system_schema, which Cassandra has since 3.0, as do ScyllaDB and Belvedere. DESCRIBE is
// missing from older servers, so it is used only for what those tables do not hold in a usable form: column masks,
// transactional modes, and the definitions of Belvedere's views.
import { isBuiltInKeyspace } from "../../data/schema/built-in-keyspaces.ts"
import { type TextMap, displayName, qualified, quoted, stringLiteral } from "./cql-text.ts"
import { readMasks } from "./masks.ts"
import { type Reader, nullIfRejected } from "./session.ts"
import { quoteIdentifier } from "../../data/types/type-name.ts"

export interface ColumnRow {
  readonly table_name: string
  readonly column_name: string
  readonly kind: "partition_key" | "clustering" | "static" | "regular"
  readonly position: number
  readonly clustering_order: string
  readonly type: string
}

export interface TypeRow {
  readonly type_name: string
  readonly field_names: readonly string[]
  readonly field_types: readonly string[]
}

export interface FunctionRow {
  readonly function_name: string
  readonly argument_names: readonly string[] | null
  readonly argument_types: readonly string[] | null
  readonly called_on_null_input: boolean
  readonly return_type: string
  readonly language: string
  readonly body: string
}

export interface AggregateRow {
  readonly aggregate_name: string
  readonly argument_types: readonly string[] | null
  readonly state_func: string
  readonly state_type: string
  readonly final_func: string | null
  readonly initcond: string | null
}

export interface IndexRow {
  readonly table_name: string
  readonly index_name: string
  readonly kind: string
  readonly options: TextMap
}

/** A row of system_schema.tables or system_schema.views. Most of its columns are table options. */
export type OptionsRow = Readonly<Record<string, unknown>>

export interface Table {
  readonly keyspace: string
  readonly name: string
  /** The columns that CQL shows: the partition key, the clustering columns, and then the others. */
  readonly columns: readonly ColumnRow[]
  readonly isCompact: boolean
  readonly isTransactional?: boolean
  /** The MASKED WITH clauses, by column name. */
  readonly masks: ReadonlyMap<string, string>
  readonly row: OptionsRow
}

export interface Keyspace {
  readonly name: string
  readonly replication: TextMap
  readonly hasDurableWrites: boolean
  readonly types: readonly TypeRow[]
  readonly functions: readonly FunctionRow[]
  readonly aggregates: readonly AggregateRow[]
  readonly tables: readonly Table[]
  readonly indexes: readonly IndexRow[]
  readonly views: readonly Table[]
  /** For a Belvedere cluster, the views and their indexes as DESCRIBE prints them, each after what it needs. */
  readonly describedViews: readonly { readonly name: string; readonly create_statement: string }[] | null
  /** Describes each element that is not imported. */
  readonly omissions: readonly string[]
}

/** The internal keyspaces of ScyllaDB, DataStax Enterprise and Cassandra after 5.0. */
const OTHER_INTERNAL_KEYSPACES =
  /^(system_(distributed_everywhere|replicated_keys|auth_v2|backups|cluster_metadata|accord)|dse_(system|system_local|security|perf|leases|analytics|insights|insights_local)|solr_admin)$/
const KIND_ORDER = ["partition_key", "clustering", "static", "regular"]

export async function isBelvedere(reader: Reader): Promise<boolean> {
  return (await reader.prepare("SELECT * FROM system_views.view_status").catch(nullIfRejected)) !== null
}

/** Returns the qualified names of the keyspace's views that follow SQL, or null if the server does not tell. */
export async function sqlViews(reader: Reader, keyspace: string): Promise<ReadonlySet<string> | null> {
  const query = `SELECT * FROM system_views.view_status WHERE keyspace_name = ${stringLiteral(keyspace)}`
  const rows = await reader.objects<{ view_name: string; semantics?: string }>(query).catch(nullIfRejected)
  const names = rows?.filter(({ semantics }) => semantics === "sql").map((row) => displayName(keyspace, row.view_name))
  return names === undefined ? null : new Set(names)
}

/** Returns the names of the keyspaces that users created. */
export async function userKeyspaces(reader: Reader): Promise<string[]> {
  const rows = await reader.objects<{ keyspace_name: string }>("SELECT keyspace_name FROM system_schema.keyspaces")
  return rows
    .map((row) => row.keyspace_name)
    .filter(isUserKeyspace)
    .sort()
}

export function isUserKeyspace(name: string): boolean {
  return !isBuiltInKeyspace(name) && !OTHER_INTERNAL_KEYSPACES.test(name)
}

/** Returns null if the keyspace does not exist. */
export async function readKeyspace(reader: Reader, name: string): Promise<Keyspace | null> {
  const rowsOf = <T>(table: string): Promise<T[]> =>
    reader.objects<T>(`SELECT * FROM system_schema.${table} WHERE keyspace_name = ${stringLiteral(name)}`)
  const [keyspace] = await rowsOf<{ replication: TextMap; durable_writes: boolean }>("keyspaces")
  if (keyspace === undefined) return null
  const columns = await rowsOf<ColumnRow>("columns")
  const masked = (await rowsOf<ColumnRow>("column_masks").catch(nullIfRejected)) ?? []
  const triggers = (await rowsOf<{ trigger_name: string }>("triggers").catch(nullIfRejected)) ?? []
  const omissions = triggers.map((row) => `trigger ${displayName(name, row.trigger_name)}: triggers are not supported`)
  const tables: Table[] = []
  for (const row of await rowsOf<OptionsRow>("tables")) {
    const table = tableOf(name, row["table_name"] as string, row, columns)
    const isMasked = masked.some((mask) => mask.table_name === table.name)
    if (isScyllaInternal(table)) omissions.push(`table ${displayName(name, table.name)}: it is internal to ScyllaDB`)
    else tables.push(isMasked ? { ...table, masks: await readMasks(reader, qualified(name, table.name)) } : table)
  }
  const indexes = await rowsOf<IndexRow>("indexes")
  type Described = { type: string; name: string; create_statement: string }
  const isOwn = await isBelvedere(reader)
  const described = await reader
    .objects<Described>(`DESCRIBE KEYSPACE ${quoted(name)}`)
    .catch(isOwn ? null : nullIfRejected)
  const transactional = (described ?? [])
    .filter(
      (each) => each.type === "table" && /AND transactional_mode = '(full|mixed_reads)'/.test(each.create_statement),
    )
    // DESCRIBE quotes a name if CQL requires it.
    .map((each) => each.name.replaceAll('"', ""))
  for (const table of transactional)
    omissions.push(`transactional_mode of ${displayName(name, table)}: such a table cannot keep the rows' timestamps`)
  const views = (await rowsOf<OptionsRow>("views")).map((row) =>
    tableOf(name, row["view_name"] as string, row, columns),
  )
  const tableIndexes = new Set(indexes.map((index) => quoteIdentifier(index.index_name)))
  return {
    name,
    replication: keyspace.replication,
    hasDurableWrites: keyspace.durable_writes,
    types: await rowsOf("types"),
    functions: await rowsOf("functions"),
    aggregates: await rowsOf("aggregates"),
    tables: tables.map((table) => ({ ...table, isTransactional: transactional.includes(table.name) })),
    indexes,
    // ScyllaDB stores an index as a view with this name.
    views: views.filter((view) => !indexes.some((index) => view.name === `${index.index_name}_index`)),
    describedViews:
      isOwn && described !== null
        ? described.filter(
            ({ type, name }) => type === "materialized_view" || (type === "index" && !tableIndexes.has(name)),
          )
        : null,
    omissions,
  }
}

export function tableOf(keyspace: string, name: string, row: OptionsRow, allColumns: readonly ColumnRow[]): Table {
  // A view has no `flags` column. An empty set may arrive as null.
  const flags = "flags" in row ? ((row["flags"] as string[] | null) ?? []) : ["compound"]
  const isDense = flags.includes("dense")
  const isCompact = isDense || !flags.includes("compound")
  let columns = allColumns.filter((column) => column.table_name === name && !(isDense && column.type === "empty"))
  // Without clustering columns, a compact table stores its values as static columns, beside two hidden columns.
  if (isCompact && !isDense && columns.some(({ kind }) => kind === "static")) {
    columns = columns
      .filter(({ kind }) => kind === "partition_key" || kind === "static")
      .map((column) => (column.kind === "static" ? { ...column, kind: "regular" } : column))
  }
  columns.sort((a, b) => KIND_ORDER.indexOf(a.kind) - KIND_ORDER.indexOf(b.kind) || a.position - b.position)
  return { keyspace, name, columns, isCompact, masks: new Map(), row }
}

/** True for ScyllaDB's change logs and Paxos tables, which it keeps in the user's keyspace. */
function isScyllaInternal({ name, columns }: Table): boolean {
  const isChangeLog = name.endsWith("_scylla_cdc_log") && columns[0]?.column_name === "cdc$stream_id"
  return isChangeLog || name.endsWith("$paxos")
}
