// Collects the samples of the metrics that a node exports on /metrics. metric-definitions.ts describes them.
import type { AilingPeer } from "../../data/ring/health-reports.ts"
import type { IncompleteReplica } from "../../coordinator/damage/damage-report.ts"
import type { DeadDataRow } from "../../coordinator/purging/dead-data.ts"
import type { HeldBytes } from "../../coordinator/purging/held-tombstones.ts"
import type { LatencyHistogram } from "../../coordinator/requests/latency-histogram.ts"
import { ERROR_CODE, type ErrorCode } from "../../cql/errors.ts"
import type { TableSchema } from "../../data/schema/schema.ts"
import { cachesWithHitsRows, storedTablesOf, threadPoolsRows } from "../system-tables/stats-rows.ts"
import { droppedMessagesRows } from "../system-tables/internode-rows.ts"
import type { NodeActivity, SystemSource } from "../system-tables/system-source.ts"
import type { SystemRow } from "../system-tables/virtual-rows.ts"
import { type Family, MICROS_PER_SECOND, type Sample, metricsPieces, one, summary } from "./exposition.ts"
import { type NODE_LABELS, family } from "./metric-definitions.ts"
import { OPERATIONS, tableFamilies } from "./table-metrics.ts"
import { viewStatusFamilies } from "./view-metrics.ts"
import { formatEndpoint } from "../../runtime/endpoint.ts"
import { transactionFamilies } from "./transaction-metrics.ts"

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
  ailmentOf(node: number): Omit<AilingPeer, "endpoint"> | null
  readonly incomplete: readonly IncompleteReplica[]
  readonly deadData: readonly DeadDataRow[]
  readonly heldTombstones: readonly HeldBytes[]
  readonly refusedDelayedWrites: number
}

/** Returns the text of /metrics in pieces. Per-table percentiles are computed lazily, as the pieces are consumed. */
export function nodeMetrics(parts: MetricsParts): Iterable<string> {
  const { system } = parts
  const snapshot = system.snapshot()
  const self = snapshot.nodes.get(system.self)
  const shared: Record<keyof typeof NODE_LABELS, string> = {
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
    ...requestFamilies(parts, system.activity, tables),
    ...statementFamilies(system.activity),
    ...tableFamilies(system, system.activity, tables),
    ...workFamilies(system.activity),
    ...viewFamilies(system, system.activity),
  ]
  return metricsPieces(families, shared)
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
    family("cassandra_storage_exceptions_total", one(unexpectedExceptions)),
    family("cassandra_storage_hints_bytes", one(pendingHintBytes)),
    family("belvedere_client_connections", one(connections)),
    family("belvedere_event_loop_delay_seconds", summary({}, [eventLoopDelay], MICROS_PER_SECOND)),
    family("belvedere_uptime_seconds", one(Math.floor(process.uptime()))),
    family("belvedere_start_time_seconds", one(system.generation)),
    family("belvedere_memory_bytes", [
      ...one(memory.rss, { kind: "resident" }),
      ...one(memory.heapUsed, { kind: "heap" }),
      ...one(memory.external, { kind: "external" }),
    ]),
    family("belvedere_cpu_seconds_total", one((user + kernel) / MICROS_PER_SECOND)),
  ]
}

function incompleteFamilies({ incomplete }: MetricsParts): Family[] {
  return [
    family(
      "belvedere_incomplete_tables",
      one(new Set(incomplete.map(({ keyspace, table }) => `${keyspace}.${table}`)).size),
    ),
    family(
      "belvedere_incomplete_ring_ratio",
      incomplete.map(({ keyspace, table, cause, fraction }) => ({
        labels: { keyspace, table, cause },
        value: fraction,
      })),
    ),
  ]
}

function clusterFamilies({
  system,
  phi,
  skewMs,
  absentSeconds,
  ailmentOf,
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
    family(
      "cassandra_endpoint_active",
      labelled.map(({ node, labels }) => ({ labels, value: system.liveness.isAlive(node.node) ? 1 : 0 })),
    ),
    family(
      "cassandra_endpoint_phi",
      labelled.flatMap(({ node, labels }) => (Number.isFinite(phi(node.node)) ? one(phi(node.node), labels) : [])),
    ),
    family(
      "belvedere_endpoint_clock_skew_seconds",
      labelled.flatMap(({ node, labels }) => [skewMs(node.node) ?? []].flat().flatMap((ms) => one(ms / 1000, labels))),
    ),
    family(
      "belvedere_endpoint_absent_seconds",
      labelled.flatMap(({ node, labels }) => one(Math.floor(absentSeconds(node.node)), labels)),
    ),
    family(
      "belvedere_endpoint_ailing_seconds",
      labelled.flatMap(({ node, labels }) => {
        const ailment = ailmentOf(node.node)
        return ailment === null ? [] : one(ailment.seconds, { ...labels, cause: ailment.cause })
      }),
    ),
    family(
      "belvedere_held_tombstone_bytes",
      heldTombstones.map(({ endpoint, reason, bytes }) => ({ labels: { endpoint, reason }, value: bytes })),
    ),
    deadDataMetric(deadData),
    family("belvedere_delayed_writes_refused_total", one(refusedDelayedWrites)),
    family("belvedere_metadata_epoch", one(snapshot.epoch)),
  ]
}

function deadDataMetric(deadData: readonly DeadDataRow[]): Family {
  return family(
    "belvedere_dead_data_bytes",
    deadData.map(({ keyspace, table, cause, bytes }) => ({
      labels: { keyspace, table, cause },
      value: bytes,
    })),
  )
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
    family(
      "cassandra_client_request_latency_seconds",
      byOperation.flatMap(({ operation, histograms }) => summary({ operation }, histograms, MICROS_PER_SECOND)),
    ),
    family(
      "cassandra_client_request_timeouts_total",
      errorsOf([
        ["read", ERROR_CODE.readTimeout],
        ["write", ERROR_CODE.writeTimeout],
      ]),
    ),
    family(
      "cassandra_client_request_failures_total",
      errorsOf([
        ["read", ERROR_CODE.readFailure],
        ["write", ERROR_CODE.writeFailure],
      ]),
    ),
    family("cassandra_client_request_unavailable_exceptions_total", one(errors.get(ERROR_CODE.unavailable) ?? 0)),
    family(
      "belvedere_client_request_errors_total",
      [...errors].map(([code, value]) => ({
        labels: { code: `0x${code.toString(16).padStart(4, "0")}` },
        value,
      })),
    ),
  ]
}

function statementFamilies({ statements }: NodeActivity): Family[] {
  const { preparedCount, preparedEvicted, preparedExecuted, regularExecuted, subscriptions, subscriptionCacheBytes } =
    statements()
  return [
    family("cassandra_cql_statements_executed_total", [
      ...one(regularExecuted, { statement: "regular" }),
      ...one(preparedExecuted, { statement: "prepared" }),
    ]),
    family("cassandra_cql_prepared_statements", one(preparedCount)),
    family("cassandra_cql_prepared_statements_evicted_total", one(preparedEvicted)),
    family("belvedere_subscriptions", one(subscriptions)),
    family("belvedere_subscription_cache_bytes", one(subscriptionCacheBytes)),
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
    family("cassandra_thread_pool_active_tasks", of(pools, "pool", "name", "active_tasks")),
    family("cassandra_thread_pool_pending_tasks", of(pools, "pool", "name", "pending_tasks")),
    family("cassandra_thread_pool_completed_tasks_total", of(pools, "pool", "name", "completed_tasks")),
    family("cassandra_dropped_messages_total", of(dropped, "message_type", "message_type", "dropped")),
    family("cassandra_cache_size_bytes", of(caches, "cache", "name", "size_bytes")),
    family("cassandra_cache_capacity_bytes", of(caches, "cache", "name", "capacity_bytes")),
    family("cassandra_cache_hits_total", of(caches, "cache", "name", "hit_count")),
    family("cassandra_cache_requests_total", of(caches, "cache", "name", "request_count")),
  ]
}

function viewFamilies(system: SystemSource, { views }: NodeActivity): Family[] {
  const { schema, viewBuilds } = system.snapshot()
  const { byView, inLog } = views.pendingByView()
  const all = storedTablesOf([...schema.keyspaces.values()])
    .filter(({ kind }) => kind === "view")
    .map((view) => ({ view, labels: { keyspace: view.keyspace, view: view.name } }))
  return [
    family(
      "belvedere_view_pending_updates",
      all.map(({ view, labels }) => ({ labels, value: byView.get(view.id) ?? 0 })),
    ),
    family(
      "belvedere_view_built",
      all.map(({ view, labels }) => ({
        labels,
        value: viewBuilds.get(view.id)?.get(system.self) === "SUCCESS" ? 1 : 0,
      })),
    ),
    family("belvedere_view_pending_log_updates", one(inLog)),
  ]
}
