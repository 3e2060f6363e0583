// Connects each virtual system table to the function that computes its rows. A table that is listed neither here nor in
// auth-rows.ts is empty, either because Belvedere has nothing equivalent to report or because no client needs it yet.
import { dialectOf } from "../../data/schema/dialect.ts"
import type { HostKey } from "../../data/ring/topology.ts"
import type { VirtualTable } from "../../cql/virtual-table.ts"
import { OPERATION, type Operation } from "../../coordinator/requests/request-latencies.ts"
import { copyReadCommand } from "../../data/store/read-command.ts"
import type { KeyspaceSchema, TableId, TableSchema } from "../../data/schema/schema.ts"
import { driversTable } from "../../data/schema/logical-columns.ts"
import { declaredClusteringOf } from "../../cql/views/plan/shown-key.ts"
import { annotationRows } from "./annotation-tables.ts"
import { AUTH_ROWS } from "./auth-rows.ts"
import { EstimateTable } from "./estimate-table.ts"
import { builtIndexesRows, storageAttachedIndexesRows } from "./index-rows.ts"
import { activityRows, clientsRows, diskUsageRows, settingsRows, sstableTasksRows } from "./activity-rows.ts"
import {
  builtViewsRows,
  gossipRows,
  localRows,
  peersRows,
  peersV2Rows,
  viewBuildStatusRows,
  viewBuildsInProgressRows,
} from "./node-rows.ts"
import {
  type SchemaRows,
  type TableRows,
  aggregatesRows,
  columnsRows,
  columnMasksRows,
  droppedColumnsRows,
  functionsRows,
  indexesRows,
  keyspacesRows,
  tablesRows,
  typesRows,
  viewsRows,
  virtualKeyspacesRows,
  virtualTablesRows,
} from "./schema-rows.ts"
import {
  batchMetricsRows,
  cachesRows,
  cqlMetricsRows,
  maxSSTableDurationRows,
  maxSSTableSizeRows,
  pendingHintsRows,
  refusedHintsRows,
  slowQueriesRows,
  snapshotsRows,
  threadPoolsRows,
  viewUpdatesRows,
} from "./stats-rows.ts"
import { droppedMessagesRows, inboundRows, outboundRows } from "./internode-rows.ts"
import { maxPartitionSizeRows, topPartitionsRows } from "./partition-sizes.ts"
import { distributionRows, latencyRows } from "./latency-rows.ts"
import { systemKeyspaces } from "./system-keyspaces.ts"
import type { SystemSource } from "./system-source.ts"
import { TableDefinitions } from "./table-definitions.ts"
import { type SystemRow, VirtualRows, type VirtualRowsSource } from "./virtual-rows.ts"
import { directoryRows, localMemberRows, peerMemberRows } from "./member-rows.ts"
import { blockedTransactionsRows } from "./transaction-rows.ts"
import { damageRows } from "./damage-table.ts"
import { deadDataRows } from "./dead-data-table.ts"
import { queriesRows, statementTotalsRows } from "./statement-tables.ts"

type NodeRows = (source: SystemSource, hostKey?: HostKey) => SystemRow[]

const NODE_ROWS: Readonly<Record<string, NodeRows>> = {
  "system.local": localRows,
  "system.peers": peersRows,
  "system.peers_v2": peersV2Rows,
  "system.built_views": builtViewsRows,
  "system.view_builds_in_progress": viewBuildsInProgressRows,
  "system_distributed.view_build_status": viewBuildStatusRows,
  "system_views.activity": activityRows,
  "system_views.blocked_transactions": blockedTransactionsRows,
  "system_views.clients": clientsRows,
  "system_views.disk_usage": (source) => diskUsageRows(source, allKeyspaces(source)),
  "system_views.gossip_info": gossipRows,
  "system_views.incomplete_ranges": damageRows,
  "system_views.dead_data": deadDataRows,
  "system_views.local": localMemberRows,
  "system_views.peers": peerMemberRows,
  "system_views.cluster_metadata_directory": directoryRows,
  "system_views.queries": queriesRows,
  "system_views.statement_totals": statementTotalsRows,
  "system_views.settings": settingsRows,
  "system_views.sstable_tasks": (source) => sstableTasksRows(source, allKeyspaces(source)),
  "system_views.batch_metrics": ({ activity }) => batchMetricsRows(activity),
  "system_views.caches": ({ activity }) => cachesRows(activity),
  "system_views.coordinator_read_latency": (source) => requestRows(source, OPERATION.read),
  "system_views.coordinator_scan_latency": (source) => requestRows(source, OPERATION.scan),
  "system_views.coordinator_write_latency": (source) => requestRows(source, OPERATION.write),
  "system_views.cql_metrics": ({ activity }) => cqlMetricsRows(activity),
  "system_views.internode_inbound": (source) => inboundRows(source.activity, source.snapshot()),
  "system_views.internode_outbound": (source) => outboundRows(source.activity, source.snapshot()),
  "system_views.local_read_latency": (source) => operationRows(source, OPERATION.read),
  "system_views.local_scan_latency": (source) => operationRows(source, OPERATION.scan),
  "system_views.local_write_latency": (source) => operationRows(source, OPERATION.write),
  "system.top_partitions": (source) => topPartitionsRows(source.activity, source.snapshot().schema),
  "system_views.max_partition_size": (source) => maxPartitionSizeRows(source.activity, source.snapshot().schema),
  "system_views.max_sstable_duration": (source) => maxSSTableDurationRows(source.activity, allKeyspaces(source)),
  "system_views.max_sstable_size": (source) => maxSSTableSizeRows(source.activity, allKeyspaces(source)),
  "system_views.dropped_messages": ({ activity }) => droppedMessagesRows(activity),
  "system_views.pending_hints": (source) => pendingHintsRows(source.activity, source),
  "system_views.refused_hints": (source) => refusedHintsRows(source.activity, source),
  "system_views.rows_per_read": (source) =>
    distributionRows((table) => source.activity.local.of(table)?.rows ?? null, allKeyspaces(source)),
  "system_views.slow_queries": (source) => slowQueriesRows(source.activity, source),
  "system_views.snapshots": ({ activity }) => snapshotsRows(activity),
  "system_views.thread_pools": ({ activity }) => threadPoolsRows(activity),
  "system_views.tombstones_per_read": (source) =>
    distributionRows((table) => source.activity.local.of(table)?.tombstones ?? null, allKeyspaces(source)),
  "system_views.view_updates": (source) => viewUpdatesRows(source.activity, source),
  "system.IndexInfo": builtIndexesRows,
  "system_views.sai_column_indexes": storageAttachedIndexesRows,
}

/** The tables whose rows are gathered from all nodes of the cluster. */
const CLUSTER_ROWS: Readonly<Record<string, (source: SystemSource) => Promise<SystemRow[] | undefined> | undefined>> = {
  "system_views.view_status": ({ views }) => views?.().viewJobs.viewStatuses(),
  "system_views.view_jobs": async ({ views }) => (await views?.().viewJobs.jobStatuses())?.map((job) => ({ ...job })),
  "system_views.listed_intervals": ({ views }) => views?.().viewJobs.listedIntervals(),
  "system_views.operations": ({ operations }) => operations?.(),
}

const ESTIMATE_TABLES: ReadonlySet<string> = new Set(["system.size_estimates", "system.table_estimates"])

const STORED_SCHEMA_ROWS: Readonly<Record<string, SchemaRows>> = {
  "system_schema.keyspaces": keyspacesRows,
  "system_schema.types": typesRows,
  "system_schema.functions": functionsRows,
  "system_schema.aggregates": aggregatesRows,
  "system_views.schema_comments": annotationRows("comment"),
  "system_views.schema_security_labels": annotationRows("security label"),
}

const VIRTUAL_SCHEMA_ROWS: Readonly<Record<string, SchemaRows>> = {
  "system_virtual_schema.keyspaces": virtualKeyspacesRows,
}

const TABLE_ROWS: Readonly<Record<string, TableRows>> = {
  "system_schema.tables": tablesRows,
  "system_schema.columns": columnsRows,
  "system_schema.dropped_columns": droppedColumnsRows,
  "system_schema.column_masks": columnMasksRows,
  "system_schema.views": viewsRows,
  "system_schema.indexes": indexesRows,
  "system_virtual_schema.tables": virtualTablesRows,
  "system_virtual_schema.columns": columnsRows,
}

function requestRows(source: SystemSource, operation: Operation): SystemRow[] {
  return latencyRows((table) => source.activity.requests().of(table), operation, allKeyspaces(source))
}

function operationRows(source: SystemSource, operation: Operation): SystemRow[] {
  return latencyRows((table) => source.activity.local.of(table)?.latencies ?? null, operation, allKeyspaces(source))
}

/** Creates every virtual table of `systemKeyspaces()`, keyed by table id. */
export function createVirtualTables(source: SystemSource): ReadonlyMap<TableId, VirtualTable> {
  const tables = new Map<TableId, VirtualTable>()
  for (const keyspace of systemKeyspaces(source.dialect)) {
    for (const table of keyspace.tables.values()) {
      if (table.kind === "virtual") tables.set(table.id, virtualTable(table, source))
    }
  }
  return tables
}

function virtualTable(schema: TableSchema, source: SystemSource): VirtualTable {
  const name = `${schema.keyspace}.${schema.name}`
  if (ESTIMATE_TABLES.has(name)) return new EstimateTable(schema, source, source.estimator)
  const tableRows = TABLE_ROWS[name]
  if (tableRows !== undefined) {
    const isVirtual = schema.keyspace === "system_virtual_schema"
    return new TableDefinitions(
      schema,
      () => allKeyspaces(source).filter(({ virtual }) => virtual === isVirtual),
      (table) => tableRows(driversTable(table, declaredClusteringOf(table)), source.snapshot().schema),
    )
  }
  const [gather, { views }] = [CLUSTER_ROWS[name], source]
  if (gather === undefined || views === undefined) return new VirtualRows(schema, rowsOf(name, source))
  const read: VirtualTable["read"] = async (given, sink) => {
    const command = copyReadCommand(given)
    const rows = (await gather(source)) ?? []
    new VirtualRows(schema, { rows: () => rows }).read(command, sink)
  }
  return { schema, read }
}

function rowsOf(name: string, source: SystemSource): VirtualRowsSource {
  const stored = STORED_SCHEMA_ROWS[name]
  if (stored !== undefined)
    return schemaRows(source, (keyspaces) =>
      stored(
        keyspaces.filter((keyspace) => !keyspace.virtual),
        dialectOf(source),
      ),
    )
  const virtual = VIRTUAL_SCHEMA_ROWS[name]
  if (virtual !== undefined)
    return schemaRows(source, (keyspaces) =>
      virtual(
        keyspaces.filter((keyspace) => keyspace.virtual),
        dialectOf(source),
      ),
    )
  const auth = AUTH_ROWS[name]
  if (auth !== undefined) return { rows: () => auth(source.snapshot().roles), version: () => source.snapshot().roles }
  const rows = NODE_ROWS[name]
  return { rows: (hostKey) => rows?.(source, hostKey) ?? [] }
}

function schemaRows(source: SystemSource, rows: SchemaRows): VirtualRowsSource {
  return { rows: () => rows(allKeyspaces(source), dialectOf(source)), version: () => source.snapshot().schema }
}

function allKeyspaces(source: SystemSource): readonly KeyspaceSchema[] {
  const byName = new Map(systemKeyspaces(source.dialect).map((keyspace) => [keyspace.name, keyspace]))
  for (const keyspace of source.snapshot().schema.keyspaces.values()) byName.set(keyspace.name, keyspace)
  return [...byName.values()]
}
