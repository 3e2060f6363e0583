// The metrics that a node exports on /metrics. Names and labels follow cassandra-exporter (for example
// cassandra_client_request_latency_seconds), so that existing dashboards work. Metrics specific to Belvedere begin with
// belvedere_.
import type { IncompleteReplica } from "../../coordinator/damage/damage-report.ts"
import type { DeadDataRow } from "../../coordinator/purging/dead-data.ts"
import type { HeldBytes } from "../../coordinator/purging/held-tombstones.ts"
import type { LatencyHistogram } from "../../coordinator/requests/latency-histogram.ts"
import { OPERATION, type OperationHistograms } from "../../coordinator/requests/request-latencies.ts"
import { ERROR_CODE, type ErrorCode } from "../../cql/errors.ts"
import { pushAll } from "../../data/arrays.ts"
import type { TableSchema } from "../../data/schema.ts"
import { cachesWithHitsRows, storedTablesOf, threadPoolsRows } from "../system-tables/stats-rows.ts"
import { droppedMessagesRows } from "../system-tables/internode-rows.ts"
import type { NodeActivity, SystemSource } from "../system-tables/system-source.ts"
import type { SystemRow } from "../system-tables/virtual-rows.ts"
import { type Family, type Labels, type Sample, metricsPieces, summary } from "./exposition.ts"
import { viewStatusFamilies } from "./view-metrics.ts"
import { formatEndpoint } from "../../runtime/endpoint.ts"
import { transactionFamilies } from "./transaction-metrics.ts"

const MICROS_PER_SECOND = 1_000_000
const OPERATIONS = [
  ["read", OPERATION.read],
  ["range_slice", OPERATION.scan],
  ["write", OPERATION.write],
] as const

export interface MetricsParts {
  readonly system: SystemSource
  readonly errors: ReadonlyMap<ErrorCode, number>
  readonly connections: number
  /** How late timers fired, in microseconds. This shows how long the event loop was busy. */
  readonly eventLoopDelay: LatencyHistogram
  readonly unexpectedExceptions: number
  readonly pendingHintBytes: number
  phi(node: number): number
  /** A peer's clock minus this node's clock, or null if it has not been measured. */
  skewMs(node: number): number | null
  absentSeconds(node: number): number
  readonly incomplete: readonly IncompleteReplica[]
  readonly deadData: readonly DeadDataRow[]
  readonly heldTombstones: readonly HeldBytes[]
  readonly refusedDelayedWrites: number
}

/** A table with its metric labels and storage statistics. */
interface LabelledTable {
  readonly table: TableSchema
  readonly labels: Labels
  readonly stats: ReturnType<SystemSource["stats"]>
}

/** Returns the text of /metrics in pieces. Per-table percentiles are computed lazily, as the pieces are consumed. */
export function nodeMetrics(parts: MetricsParts): Iterable<string> {
  const { system } = parts
  const snapshot = system.snapshot()
  const self = snapshot.nodes.get(system.self)
  const shared = {
    cassandra_cluster: snapshot.clusterName,
    cassandra_datacenter: self?.dataCenter ?? "",
    cassandra_rack: self?.rack ?? "",
    cassandra_node: self?.hostId ?? "",
  }
  const tables = storedTablesOf([...snapshot.schema.keyspaces.values()])
  const families = [
    ...nodeFamilies(parts),
    ...clusterFamilies(parts),
    ...incompleteFamilies(parts),
    ...viewStatusFamilies(system),
    ...transactionFamilies(system),
  ]
  if (system.activity !== null) {
    pushAll(families, [
      ...requestFamilies(parts, system.activity, tables),
      ...statementFamilies(system.activity),
      ...tableFamilies(system, system.activity, tables),
      ...workFamilies(system.activity),
      ...viewFamilies(system, system.activity),
    ])
  }
  return metricsPieces(families, shared)
}

function one(value: number, labels: Labels = {}): Sample[] {
  return [{ labels, value }]
}

function* lazySamples<T>(items: readonly T[], samplesOf: (item: T) => Sample[]): Generator<Sample> {
  for (const item of items) yield* samplesOf(item)
}

function nodeFamilies({
  system,
  connections,
  eventLoopDelay,
  unexpectedExceptions,
  pendingHintBytes,
}: MetricsParts): Family[] {
  const memory = process.memoryUsage()
  const { user, system: kernel } = process.cpuUsage()
  return [
    {
      name: "cassandra_storage_exceptions_total",
      type: "counter",
      help: "Unexpected exceptions.",
      samples: one(unexpectedExceptions),
    },
    {
      name: "cassandra_storage_hints_bytes",
      type: "gauge",
      help: "Size of the hints stored for other nodes.",
      samples: one(pendingHintBytes),
    },
    {
      name: "belvedere_client_connections",
      type: "gauge",
      help: "Open client connections.",
      samples: one(connections),
    },
    {
      name: "belvedere_event_loop_delay_seconds",
      type: "summary",
      help: "Event loop delay, measured as how late timers fired.",
      samples: summary({}, [eventLoopDelay], MICROS_PER_SECOND),
    },
    {
      name: "belvedere_uptime_seconds",
      type: "gauge",
      help: "Time since the process started.",
      samples: one(Math.floor(process.uptime())),
    },
    {
      name: "belvedere_start_time_seconds",
      type: "gauge",
      help: "Start time of the node, in seconds since the Unix epoch.",
      samples: one(system.generation),
    },
    {
      name: "belvedere_memory_bytes",
      type: "gauge",
      help: "Process memory by kind: resident set, JavaScript heap, and external buffers.",
      samples: [
        ...one(memory.rss, { kind: "resident" }),
        ...one(memory.heapUsed, { kind: "heap" }),
        ...one(memory.external, { kind: "external" }),
      ],
    },
    {
      name: "belvedere_cpu_seconds_total",
      type: "counter",
      help: "CPU time of the process, including its worker threads.",
      samples: one((user + kernel) / MICROS_PER_SECOND),
    },
  ]
}

function incompleteFamilies({ incomplete }: MetricsParts): Family[] {
  return [
    {
      name: "belvedere_incomplete_tables",
      type: "gauge",
      help: "The number of tables in which this node has incomplete ranges.",
      samples: one(new Set(incomplete.map(({ keyspace, table }) => `${keyspace}.${table}`)).size),
    },
    {
      name: "belvedere_incomplete_ring_ratio",
      type: "gauge",
      help: "The share of the ring in which this node's replica of the table is incomplete. nodetool refill heals it.",
      samples: incomplete.map(({ keyspace, table, cause, fraction }) => ({
        labels: { keyspace, table, cause },
        value: fraction,
      })),
    },
  ]
}

function clusterFamilies({
  system,
  phi,
  skewMs,
  absentSeconds,
  heldTombstones,
  deadData,
  refusedDelayedWrites,
}: MetricsParts): Family[] {
  const snapshot = system.snapshot()
  const others = [...snapshot.nodes.values()].filter(({ node }) => node !== system.self)
  const labelled = others.map((node) => ({
    node,
    labels: {
      endpoint: formatEndpoint(node.listenAddress, node.listenPort),
      endpoint_datacenter: node.dataCenter,
      endpoint_rack: node.rack,
    },
  }))
  return [
    {
      name: "cassandra_endpoint_active",
      type: "gauge",
      help: "Whether this node considers the peer up.",
      samples: labelled.map(({ node, labels }) => ({ labels, value: system.liveness.isAlive(node.node) ? 1 : 0 })),
    },
    {
      name: "cassandra_endpoint_phi",
      type: "gauge",
      help: "The failure detector's suspicion level (phi) for the peer.",
      samples: labelled.flatMap(({ node, labels }) =>
        Number.isFinite(phi(node.node)) ? one(phi(node.node), labels) : [],
      ),
    },
    {
      name: "belvedere_endpoint_clock_skew_seconds",
      type: "gauge",
      help: "The peer's clock minus this node's clock.",
      samples: labelled.flatMap(({ node, labels }) =>
        [skewMs(node.node) ?? []].flat().flatMap((ms) => one(ms / 1000, labels)),
      ),
    },
    {
      name: "belvedere_endpoint_absent_seconds",
      type: "gauge",
      help: "How long this node has seen the peer as down, or 0 if it is up.",
      samples: labelled.flatMap(({ node, labels }) => one(Math.floor(absentSeconds(node.node)), labels)),
    },
    {
      name: "belvedere_held_tombstone_bytes",
      type: "gauge",
      help: "Estimated bytes of tombstones kept beyond gc_grace_seconds, by the node that they wait for.",
      samples: heldTombstones.map(({ endpoint, reason, bytes }) => ({ labels: { endpoint, reason }, value: bytes })),
    },
    deadDataMetric(deadData),
    {
      name: "belvedere_delayed_writes_refused_total",
      type: "counter",
      help: "Writes refused because they began before their table's purge mark.",
      samples: one(refusedDelayedWrites),
    },
    {
      name: "belvedere_metadata_epoch",
      type: "gauge",
      help: "Epoch of the last schema or topology change that this node has applied.",
      samples: one(snapshot.epoch),
    },
  ]
}

function deadDataMetric(deadData: readonly DeadDataRow[]): Family {
  return {
    name: "belvedere_dead_data_bytes",
    type: "gauge",
    help: "Estimated bytes of tombstones and expired cells in SSTables, by what keeps them.",
    samples: deadData.map(({ keyspace, table, cause, bytes }) => ({
      labels: { keyspace, table, cause },
      value: bytes,
    })),
  }
}

function requestFamilies(
  { errors }: MetricsParts,
  { requests }: NodeActivity,
  tables: readonly TableSchema[],
): Family[] {
  const byOperation: { operation: string; histograms: LatencyHistogram[] }[] = OPERATIONS.map(([operation, index]) => ({
    operation,
    histograms: tables.flatMap(({ id }) => requests().of(id)?.[index] ?? []),
  }))
  byOperation.push({ operation: "cas_write", histograms: [requests().conditional] })
  const errorsOf = (codes: readonly (readonly [string, ErrorCode])[]): Sample[] =>
    codes.map(([operation, code]) => ({ labels: { operation }, value: errors.get(code) ?? 0 }))
  return [
    {
      name: "cassandra_client_request_latency_seconds",
      type: "summary",
      help: "Latency of the client requests that this node coordinated.",
      samples: byOperation.flatMap(({ operation, histograms }) =>
        summary({ operation }, histograms, MICROS_PER_SECOND),
      ),
    },
    {
      name: "cassandra_client_request_timeouts_total",
      type: "counter",
      help: "Requests that timed out because too few replicas responded.",
      samples: errorsOf([
        ["read", ERROR_CODE.readTimeout],
        ["write", ERROR_CODE.writeTimeout],
      ]),
    },
    {
      name: "cassandra_client_request_failures_total",
      type: "counter",
      help: "Requests that failed because replicas rejected them.",
      samples: errorsOf([
        ["read", ERROR_CODE.readFailure],
        ["write", ERROR_CODE.writeFailure],
      ]),
    },
    {
      name: "cassandra_client_request_unavailable_exceptions_total",
      type: "counter",
      help: "Requests for which too few replicas were up.",
      samples: one(errors.get(ERROR_CODE.unavailable) ?? 0),
    },
    {
      name: "belvedere_client_request_errors_total",
      type: "counter",
      help: "Errors returned to clients, by native protocol error code.",
      samples: [...errors].map(([code, value]) => ({
        labels: { code: `0x${code.toString(16).padStart(4, "0")}` },
        value,
      })),
    },
  ]
}

function statementFamilies({ statements }: NodeActivity): Family[] {
  const { preparedCount, preparedEvicted, preparedExecuted, regularExecuted, subscriptions, subscriptionCacheBytes } =
    statements()
  return [
    {
      name: "cassandra_cql_statements_executed_total",
      type: "counter",
      help: "Statements executed, excluding those in batches.",
      samples: [...one(regularExecuted, { statement: "regular" }), ...one(preparedExecuted, { statement: "prepared" })],
    },
    {
      name: "cassandra_cql_prepared_statements",
      type: "gauge",
      help: "Prepared statements in the cache.",
      samples: one(preparedCount),
    },
    {
      name: "cassandra_cql_prepared_statements_evicted_total",
      type: "counter",
      help: "Prepared statements evicted from the cache.",
      samples: one(preparedEvicted),
    },
    {
      name: "belvedere_subscriptions",
      type: "gauge",
      help: "SUBSCRIBE requests that are waiting for their next page.",
      samples: one(subscriptions),
    },
    {
      name: "belvedere_subscription_cache_bytes",
      type: "gauge",
      help: "Memory used by live queries and their recent results.",
      samples: one(subscriptionCacheBytes),
    },
  ]
}

function tableFamilies(
  system: SystemSource,
  { local, requests, storage }: NodeActivity,
  tables: readonly TableSchema[],
): Family[] {
  const labelled = tables.map((table) => ({
    table,
    labels: { keyspace: table.keyspace, table: table.name },
    stats: system.stats(table.id),
  }))
  const spreads = (of: "rows" | "tombstones" | "sstables"): Iterable<Sample> =>
    lazySamples(labelled, ({ table, labels }) => {
      const tableStats = local.of(table.id)
      return tableStats === null ? [] : summary(labels, [tableStats[of]], 1)
    })
  return [
    {
      name: "cassandra_storage_load_bytes",
      type: "gauge",
      help: "Size of the SSTables of all tables.",
      samples: one(labelled.reduce((sum, { stats }) => sum + stats.diskBytes, 0)),
    },
    {
      name: "belvedere_rows_merged_total",
      type: "counter",
      help: "Stored rows, live or dead, examined by reads, scans and reads before writes.",
      samples: one(local.rowsMerged()),
    },
    {
      name: "cassandra_table_operation_latency_seconds",
      type: "summary",
      help: "Latency of local reads and writes of the table.",
      samples: tableLatencies(labelled, (id) => local.of(id)?.latencies),
    },
    {
      name: "cassandra_table_coordinator_latency_seconds",
      type: "summary",
      help: "Latency of the client requests that this node coordinated.",
      samples: tableLatencies(labelled, (id) => requests().of(id)),
    },
    ...tableGauges(labelled, storage),
    {
      name: "cassandra_table_sstables_per_read",
      type: "summary",
      help: "SSTables accessed per read.",
      samples: spreads("sstables"),
    },
    {
      name: "cassandra_table_tombstones_scanned",
      type: "summary",
      help: "Tombstones scanned per read.",
      samples: spreads("tombstones"),
    },
    {
      name: "cassandra_table_live_rows_scanned",
      type: "summary",
      help: "Live rows scanned per read.",
      samples: spreads("rows"),
    },
  ]
}

function tableLatencies(
  labelled: readonly LabelledTable[],
  of: (id: number) => OperationHistograms | null | undefined,
): Iterable<Sample> {
  const histograms = labelled.flatMap(({ table, labels }) =>
    OPERATIONS.flatMap(([operation, index]) => {
      const histogram = of(table.id)?.[index]
      return histogram === undefined || histogram.count === 0 ? [] : [{ labels: { ...labels, operation }, histogram }]
    }),
  )
  return lazySamples(histograms, ({ labels, histogram }) => summary(labels, [histogram], MICROS_PER_SECOND))
}

function tableGauges(labelled: readonly LabelledTable[], storage: NodeActivity["storage"]): Family[] {
  const gauge = (name: string, help: string, value: (each: LabelledTable) => number): Family => ({
    name,
    type: "gauge",
    help,
    samples: labelled.map((each) => ({ labels: each.labels, value: value(each) })),
  })
  const snapshots = new Map<number, number>()
  for (const info of storage.listSnapshots())
    snapshots.set(info.table.id, (snapshots.get(info.table.id) ?? 0) + storage.trueSize(info))
  return [
    gauge("cassandra_table_live_sstables", "Number of SSTables of the table.", ({ stats }) => stats.sstables),
    gauge(
      "belvedere_table_sstables_behind",
      "Compaction backlog: SSTables overlapping one token, in excess of what compaction would leave.",
      ({ stats }) => stats.sstablesBehind,
    ),
    gauge("cassandra_table_live_disk_space_bytes", "Size of the table's SSTables.", ({ stats }) => stats.diskBytes),
    gauge("cassandra_table_memtable_live_bytes", "Size of the table's memtables.", ({ stats }) => stats.memtableBytes),
    gauge("cassandra_table_pending_flushes", "Memtables that are being flushed.", ({ stats }) => stats.flushing),
    gauge(
      "cassandra_table_snapshots_size_bytes_total",
      "Disk space used only by snapshots.",
      ({ table }) => snapshots.get(table.id) ?? 0,
    ),
  ]
}

function workFamilies(activity: NodeActivity): Family[] {
  const of = (rows: readonly SystemRow[], label: string, name: string, column: string): Sample[] =>
    rows.map((row) => ({ labels: { [label]: String(row[name]) }, value: Number(row[column]) }))
  const pools = threadPoolsRows(activity)
  const caches = cachesWithHitsRows(activity)
  const dropped = droppedMessagesRows(activity).map((row) => ({
    ...row,
    dropped: Number(row["expired"]) + Number(row["refused"]),
  }))
  return [
    {
      name: "cassandra_thread_pool_active_tasks",
      type: "gauge",
      help: "Tasks that are running.",
      samples: of(pools, "pool", "name", "active_tasks"),
    },
    {
      name: "cassandra_thread_pool_pending_tasks",
      type: "gauge",
      help: "Tasks that are queued.",
      samples: of(pools, "pool", "name", "pending_tasks"),
    },
    {
      name: "cassandra_thread_pool_completed_tasks_total",
      type: "counter",
      help: "Tasks that have completed.",
      samples: of(pools, "pool", "name", "completed_tasks"),
    },
    {
      name: "cassandra_dropped_messages_total",
      type: "counter",
      help: "Internode requests that expired in the queue, or were rejected because it was full.",
      samples: of(dropped, "message_type", "message_type", "dropped"),
    },
    {
      name: "cassandra_cache_size_bytes",
      type: "gauge",
      help: "Bytes in the cache.",
      samples: of(caches, "cache", "name", "size_bytes"),
    },
    {
      name: "cassandra_cache_capacity_bytes",
      type: "gauge",
      help: "Capacity of the cache.",
      samples: of(caches, "cache", "name", "capacity_bytes"),
    },
    {
      name: "cassandra_cache_hits_total",
      type: "counter",
      help: "Block lookups that hit the cache.",
      samples: of(caches, "cache", "name", "hit_count"),
    },
    {
      name: "cassandra_cache_requests_total",
      type: "counter",
      help: "Block lookups in the cache.",
      samples: of(caches, "cache", "name", "request_count"),
    },
  ]
}

function viewFamilies(system: SystemSource, { views }: NodeActivity): Family[] {
  const { schema, viewBuilds } = system.snapshot()
  const { byView, inLog } = views.pendingByView()
  const all = storedTablesOf([...schema.keyspaces.values()])
    .filter(({ kind }) => kind === "view")
    .map((view) => ({ view, labels: { keyspace: view.keyspace, view: view.name } }))
  return [
    {
      name: "belvedere_view_pending_updates",
      type: "gauge",
      help: "View updates that this node has yet to deliver.",
      samples: all.map(({ view, labels }) => ({ labels, value: byView.get(view.id) ?? 0 })),
    },
    {
      name: "belvedere_view_built",
      type: "gauge",
      help: "Whether this node has built its part of the view.",
      samples: all.map(({ view, labels }) => ({
        labels,
        value: viewBuilds.get(view.id)?.get(system.self) === "SUCCESS" ? 1 : 0,
      })),
    },
    {
      name: "belvedere_view_pending_log_updates",
      type: "gauge",
      help: "Pending updates of all views that are held only in the commit log.",
      samples: one(inLog),
    },
  ]
}
