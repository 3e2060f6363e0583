// Lists the system tables of every dialect in Markdown, and the columns of those that Cassandra lacks.
import { DIALECTS } from "../../data/schema/dialect.ts"
import type { TableDescriptor } from "../../data/schema/schema.ts"
import { typeName } from "../../data/types/type-name.ts"
import { ANNOTATION_TABLES } from "../../node/system-tables/annotation-tables.ts"
import { MEMBER_TABLES } from "../../node/system-tables/cassandra-6-tables.ts"
import {
  AUTH_DEFINITIONS,
  DISTRIBUTED_DEFINITIONS,
  TRACES_DEFINITIONS,
} from "../../node/system-tables/distributed-keyspaces.ts"
import { SCHEMA_DEFINITIONS } from "../../node/system-tables/schema-keyspace.ts"
import { SYSTEM_DEFINITIONS } from "../../node/system-tables/system-keyspace.ts"
import { systemKeyspaces } from "../../node/system-tables/system-keyspaces.ts"
import { VIEWS_DEFINITIONS, VIRTUAL_SCHEMA_DEFINITIONS } from "../../node/system-tables/virtual-keyspaces.ts"
import { codeList, table } from "./markdown.ts"

interface DescribedTable extends Pick<TableDescriptor, "keyspace" | "name" | "columns"> {
  readonly description: string
  /** By the name of the column. */
  readonly columnTexts: ReadonlyMap<string, string>
  /** The dialects that have the table. */
  readonly dialects: readonly string[]
}

const DEFINITIONS = [
  ...SYSTEM_DEFINITIONS,
  ...SCHEMA_DEFINITIONS,
  ...AUTH_DEFINITIONS,
  ...DISTRIBUTED_DEFINITIONS,
  ...TRACES_DEFINITIONS,
  ...VIRTUAL_SCHEMA_DEFINITIONS,
  ...VIEWS_DEFINITIONS,
  ...MEMBER_TABLES,
  ...ANNOTATION_TABLES,
]

/** The tables of system_views that follow Cassandra 5.0 or 6.0, as all tables of the other keyspaces do. */
const CASSANDRAS_VIEWS = `batch_metrics caches cidr_filtering_metrics_counts cidr_filtering_metrics_latencies clients
  cluster_metadata_directory coordinator_read_latency coordinator_scan_latency coordinator_write_latency cql_metrics
  credentials_cache_keys disk_usage gossip_info internode_inbound internode_outbound jmx_permissions_cache_keys local
  local_read_latency local_scan_latency local_write_latency max_partition_size max_sstable_duration max_sstable_size
  network_permissions_cache_keys peers pending_hints permissions_cache_keys repair_jobs repair_participates
  repair_sessions repair_validations repairs roles_cache_keys rows_per_read sai_column_indexes
  sai_sstable_index_segments sai_sstable_indexes schema_comments schema_security_labels settings snapshots sstable_tasks
  streaming system_logs system_properties thread_pools tombstones_per_read`.split(/\s+/)

/** A key column with one of these descriptions needs no row, because its name says the same. */
const OBVIOUS = ["The keyspace.", "The table.", "The view."]

/** Returns the paragraphs of the page. system_views comes first, because operators look for its tables. */
export function systemTableReference(): string[] {
  const tables = describedTables().toSorted((a, b) => (a.name.toLowerCase() < b.name.toLowerCase() ? -1 : 1))
  const keyspaces = new Set(["system_views", ...systemKeyspaces().map(({ name }) => name)])
  return [...keyspaces].flatMap((keyspace) => {
    const own = tables.filter((each) => each.keyspace === keyspace)
    return [
      `## ${keyspace}`,
      ...table(
        ["Table", "Content"],
        own.map((each) => tableRow(each, own)),
      ),
      ...own.flatMap(columnSection),
    ]
  })
}

/** Returns the tables without a description, and such columns of the tables that Cassandra lacks. */
export function undescribedTables(): string[] {
  return describedTables().flatMap(({ keyspace, name, description, columns, columnTexts }) => {
    const isOwn = keyspace === "system_views" && !CASSANDRAS_VIEWS.includes(name)
    const bare = isOwn ? columns.filter((column) => !columnTexts.get(column.name)) : []
    const path = `${keyspace}.${name}`
    return [...(description === "" ? [path] : []), ...bare.map((column) => `${path}.${column.name}`)]
  })
}

/** Starts from the keyspaces that a node serves, so that no table can be missed. */
function describedTables(): DescribedTable[] {
  const served = Object.values(DIALECTS).flatMap((dialect) =>
    systemKeyspaces(dialect).flatMap(({ tables }) =>
      [...tables.values()].map(({ descriptor }) => ({ descriptor, dialect: dialect.name })),
    ),
  )
  return [...Map.groupBy(served, ({ descriptor }) => descriptor.id)].map(([id, versions]) => {
    const definition = DEFINITIONS.find((each) => each.id === id)
    const columns = Object.entries({ ...definition?.partitionKey, ...definition?.clustering, ...definition?.regular })
    return {
      ...versions[0]!.descriptor,
      description: definition?.description ?? "",
      columnTexts: new Map(columns.flatMap(([name, column]) => ("kind" in column ? [] : [[name, column[1]] as const]))),
      dialects: versions.map(({ dialect }) => dialect),
    }
  })
}

function tableRow(described: DescribedTable, all: readonly DescribedTable[]): string[] {
  const { keyspace, name, description, columnTexts, dialects } = described
  const first = all.find((each) => each.description === description)!
  const repeatsReason = first !== described && description.startsWith("Always empty. ")
  const content = repeatsReason ? `Always empty, like \`${first.name}\`.` : description
  const only = dialects.length < Object.keys(DIALECTS).length ? ` Only in the dialect ${codeList(dialects)}.` : ""
  return [columnTexts.size === 0 ? `\`${name}\`` : `[\`${name}\`](#${keyspace}${name})`, content + only]
}

function columnSection({ keyspace, name, columns, columnTexts }: DescribedTable): string[] {
  if (columnTexts.size === 0) return []
  const namesOf = (kind: string): string[] => columns.filter((each) => each.kind === kind).map((each) => each.name)
  const partitionKey = namesOf("partition_key").join(", ")
  const key = [partitionKey.includes(",") ? `(${partitionKey})` : partitionKey, ...namesOf("clustering")].join(", ")
  const rows = columns
    .filter((column) => columnTexts.has(column.name))
    .filter((column) => column.kind === "regular" || !OBVIOUS.includes(columnTexts.get(column.name)!))
    .map((column) => [`\`${column.name}\``, `\`${typeName(column.type)}\``, columnTexts.get(column.name)!])
  return [`### ${keyspace}.${name}`, `\`PRIMARY KEY (${key})\``, ...table(["Column", "Type", "Meaning"], rows)]
}
