// Rows of the system_views tables that show statistics on storage, statements, hints and views.
import type { KeyspaceSchema, TableSchema } from "../../data/schema/schema.ts"
import type { PoolStats } from "../../runtime/jobs.ts"
import { type CacheUsage, MEMORY_USES } from "./memory-uses.ts"
import type { NodeActivity, SystemSource } from "./system-source.ts"
import type { SystemRow } from "./virtual-rows.ts"

const BYTES_PER_MEBIBYTE = 1024 * 1024

/** Rows of system_views.caches. What a cache does not count is null, and so are the rates, which are not sampled. */
export function cachesRows(activity: NodeActivity): SystemRow[] {
  const all = MEMORY_USES.flatMap(({ caches = {} }) => Object.entries(caches))
  return all.map(([name, usage]) => cacheRow(name, usage(activity)))
}

/** The rows of the caches that count their hits, for nodetool and the metrics. */
export function cachesWithHitsRows(activity: NodeActivity): SystemRow[] {
  return cachesRows(activity).filter((row) => "hit_count" in row)
}

function cacheRow(name: string, { capacityBytes, bytes, entries, hits, requests }: CacheUsage): SystemRow {
  return {
    name,
    capacity_bytes: BigInt(capacityBytes),
    entry_count: entries ?? null,
    ...(hits === undefined || requests === undefined
      ? {}
      : { hit_count: BigInt(hits), hit_ratio: hits / requests, request_count: BigInt(requests) }),
    size_bytes: BigInt(Math.round(bytes)),
  }
}

export function cqlMetricsRows({ statements }: NodeActivity): SystemRow[] {
  const { preparedCount, preparedEvicted, preparedExecuted, regularExecuted } = statements()
  const executed = preparedExecuted + regularExecuted
  return Object.entries({
    prepared_statements_count: preparedCount,
    prepared_statements_evicted: preparedEvicted,
    prepared_statements_executed: preparedExecuted,
    prepared_statements_ratio: executed === 0 ? 0 : preparedExecuted / executed,
    regular_statements_executed: regularExecuted,
  }).map(([name, value]) => ({ name, value }))
}

/** Rows of system_views.batch_metrics: the distribution of partitions per batch, for each type of batch. */
export function batchMetricsRows({ batchSizes }: NodeActivity): SystemRow[] {
  return Object.entries(batchSizes()).map(([type, sizes]) => {
    const { max, median, percentile99, percentile999 } = sizes.distribution()
    return {
      name: `partitions_per_${type.toLowerCase()}_batch`,
      max: BigInt(max),
      p50th: median,
      p99th: percentile99,
      p999th: percentile999,
    }
  })
}

/**
 * Rows of system_views.thread_pools, for the two pools that run worker jobs. Compactions share theirs with verification
 * and repair digests, as they do in Cassandra. The other pool runs flushes and the ingestion of streamed files.
 */
export function threadPoolsRows({ jobs }: NodeActivity): SystemRow[] {
  const { foreground, background } = jobs.stats()
  const rows = [poolRow("MemtableFlushWriter", foreground)]
  if (background !== null) rows.push(poolRow("CompactionExecutor", background))
  return rows
}

function poolRow(name: string, { active, limit, pending, completed }: PoolStats): SystemRow {
  return {
    name,
    active_tasks: active,
    active_tasks_limit: limit,
    blocked_tasks: 0n,
    blocked_tasks_all_time: 0n,
    completed_tasks: BigInt(completed),
    core_pool_size: limit,
    max_pool_size: limit,
    pending_tasks: pending,
  }
}

export function snapshotsRows({ storage }: NodeActivity): SystemRow[] {
  return storage.listSnapshots().map((info) => ({
    name: info.name,
    keyspace_name: info.table.keyspace,
    table_name: info.table.name,
    created_at: BigInt(Math.floor(info.createdAtMicros / 1000)),
    ephemeral: false,
    size_on_disk: BigInt(info.sstables.reduce((sum, { bytes }) => sum + bytes, 0)),
    true_size: BigInt(storage.trueSize(info)),
  }))
}

export function pendingHintsRows({ hints }: NodeActivity, source: SystemSource): SystemRow[] {
  const { nodes } = source.snapshot()
  return hints.pendingFiles().flatMap(({ node, files, oldestMicros, newestMicros }) => {
    const peer = nodes.get(node)
    if (peer === undefined) return []
    return {
      host_id: peer.hostId,
      address: peer.listenAddress,
      port: peer.listenPort,
      dc: peer.dataCenter,
      rack: peer.rack,
      files,
      total_size: BigInt(hints.pendingBytes(node)),
      oldest: BigInt(Math.floor(oldestMicros / 1000)),
      newest: BigInt(Math.floor(newestMicros / 1000)),
      status: source.liveness.isAlive(node) ? "UP" : "DOWN",
    }
  })
}

export function refusedHintsRows({ hints }: NodeActivity, source: SystemSource): SystemRow[] {
  const { nodes } = source.snapshot()
  return hints.refused().flatMap(({ node, count }) => {
    const peer = nodes.get(node)
    return peer === undefined
      ? []
      : [{ host_id: peer.hostId, address: peer.listenAddress, port: peer.listenPort, count: BigInt(count) }]
  })
}

export function maxSSTableSizeRows({ storage }: NodeActivity, keyspaces: readonly KeyspaceSchema[]): SystemRow[] {
  return storedTablesOf(keyspaces).map(({ id, keyspace, name }) => {
    const bytes = storage.sstableStats(id).reduce((largest, sstable) => Math.max(largest, sstable.bytes), 0)
    return { keyspace_name: keyspace, table_name: name, mebibytes: BigInt(Math.ceil(bytes / BYTES_PER_MEBIBYTE)) }
  })
}

/**
 * Rows of system_views.max_sstable_duration: each table's widest span of timestamps in one SSTable, in milliseconds.
 */
export function maxSSTableDurationRows({ storage }: NodeActivity, keyspaces: readonly KeyspaceSchema[]): SystemRow[] {
  return storedTablesOf(keyspaces).map(({ id, keyspace, name }) => {
    const micros = storage.sstableStats(id).reduce((longest, { spanMicros }) => Math.max(longest, spanMicros), 0)
    return { keyspace_name: keyspace, table_name: name, max_sstable_duration: BigInt(Math.floor(micros / 1000)) }
  })
}

/**
 * Rows of system_views.view_updates. `build_status` is this node's status as in system_distributed.view_build_status,
 * or null if its build has not started.
 */
export function viewUpdatesRows({ views }: NodeActivity, source: SystemSource): SystemRow[] {
  const { schema, viewBuilds } = source.snapshot()
  const { byView, inLog } = views.pendingByView()
  const rows: SystemRow[] = []
  for (const keyspace of schema.keyspaces.values()) {
    for (const view of keyspace.tables.values()) {
      if (view.kind !== "view") continue
      const base = view.view === null ? null : schema.tableById(view.view.baseTable)
      rows.push({
        keyspace_name: keyspace.name,
        view_name: view.name,
        base_table_name: base?.name ?? null,
        build_status: viewBuilds.get(view.id)?.get(source.self) ?? null,
        pending_updates: BigInt(byView.get(view.id) ?? 0),
        pending_updates_of_all_views_in_log: BigInt(inLog),
      })
    }
  }
  return rows
}

/**
 * Rows of system_views.slow_queries, for the requests that this node coordinated. `cross_node` is always false: in
 * Cassandra it marks reads served as a replica, which are not recorded here.
 */
export function slowQueriesRows({ requests }: NodeActivity, source: SystemSource): SystemRow[] {
  const { schema } = source.snapshot()
  return [...requests().slow.all()].flatMap(({ table: id, query, atMicros, times, minMs, maxMs, sumMs }) => {
    const table = schema.tableById(id)
    if (table === null) return []
    return {
      keyspace_name: table.keyspace,
      table_name: table.name,
      timestamp: BigInt(Math.floor(atMicros / 1000)),
      query,
      times_reported: times,
      cross_node: false,
      min_ms: BigInt(Math.round(minMs)),
      max_ms: BigInt(Math.round(maxMs)),
      avg_ms: BigInt(Math.round(sumMs / times)),
    }
  })
}

export function storedTablesOf(keyspaces: readonly KeyspaceSchema[]): TableSchema[] {
  return keyspaces.flatMap(({ tables }) => [...tables.values()].filter(({ kind }) => kind !== "virtual"))
}
