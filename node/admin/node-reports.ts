// Operations that report on this node (nodetool info, version, tpstats, clientstats, viewbuildstatus) or read and
// change its runtime settings: the native transport, timeouts, tracing and the activity log.
import { MAX_ACTIVITY } from "../../coordinator/statements/activity-log.ts"
import { getHeapStatistics } from "node:v8"
import { allTimeouts } from "../../coordinator/requests/coordinator-deps.ts"
import { storedTables } from "../../coordinator/cluster/schema-follower.ts"
import { cachesWithHitsRows, threadPoolsRows } from "../system-tables/stats-rows.ts"
import { droppedMessagesRows } from "../system-tables/internode-rows.ts"
import type { SystemRow } from "../system-tables/virtual-rows.ts"
import { UsageError } from "./member-operations.ts"
import { ownVersion } from "../support/own-version.ts"
import { type ReportHandler, type NodeControls, type Report, type ReportParts } from "./report-parts.ts"
import { buildStatus } from "../../coordinator/cluster/build-status.ts"

const BYTES_PER_MEBIBYTE = 1024 * 1024
/** Maps nodetool's timeout names to the coordinator's. Cassandra's timeouts that have no equivalent are left out. */
const TIMEOUTS: Readonly<Record<string, keyof NodeControls["timeouts"]>> = {
  read: "readMs",
  range: "rangeMs",
  write: "writeMs",
  counterwrite: "counterWriteMs",
  cascontention: "casContentionMs",
  truncate: "truncateMs",
}
const MAX_TIMEOUT_MS = 3_600_000

export const NODE_REPORTS: Readonly<Record<string, ReportHandler>> = {
  version: ({ system }) => ({ releaseVersion: system.releaseVersion, belvedereVersion: ownVersion() }),
  info,
  tpstats: ({ system: { activity } }) => ({
    pools: threadPoolsRows(activity).map(toJsonRow),
    dropped: droppedMessagesRows(activity).map(toJsonRow),
  }),
  clientstats: ({ system }) => ({
    clients: [...system.clients()].map(
      ({ remote, role, version, driverName, driverVersion, keyspace, requestCount }) => ({
        address: remote,
        user: role ?? "anonymous",
        protocolVersion: version,
        driverName,
        driverVersion,
        keyspace,
        requests: requestCount ?? null,
      }),
    ),
  }),
  viewbuildstatus: ({ system }, parameters) => {
    const { schema, viewBuilds, nodes } = system.snapshot()
    const keyspace = parameters.get("keyspace") ?? ""
    const name = parameters.get("view") ?? ""
    const view = schema.keyspaces.get(keyspace)?.tables.get(name)
    const statusOf = (node: number): string | null =>
      view?.kind === "view" ? buildStatus({ schema, viewBuilds }, view, node) : null
    const hosts = [...nodes.values()].map((node) => ({
      address: node.listenAddress,
      status: statusOf(node.node) ?? "UNKNOWN",
    }))
    return { keyspace, view: name, isBuilt: hosts.every(({ status }) => status === "SUCCESS"), hosts }
  },
  statusbinary: ({ controls }) => ({ isRunning: controls.isBinaryOpen() }),
  enablebinary: async ({ controls }) => {
    await controls.openBinary()
    return {}
  },
  disablebinary: async ({ controls }) => {
    await controls.closeBinary()
    return {}
  },
  setactivitylog: ({ system }, parameters) => {
    const text = parameters.get("count") ?? ""
    if (!/^\d+$/.test(text) || Number(text) > MAX_ACTIVITY)
      throw new UsageError(`count must be a number from 0 to ${MAX_ACTIVITY}`)
    system.activityLog?.().resize(Number(text))
    return {}
  },
  gettraceprobability: ({ controls }) => ({ probability: controls.traceProbability }),
  settraceprobability: ({ controls }, parameters) => {
    const text = parameters.get("probability") ?? ""
    const probability = text.trim() === "" ? NaN : Number(text)
    if (Number.isNaN(probability)) throw new UsageError(`trace_probability: can not convert "${text}" to a Double`)
    if (probability < 0 || probability > 1) throw new UsageError("Trace probability must be between 0 and 1")
    controls.traceProbability = probability
    return { probability }
  },
  gettimeout: ({ controls }, parameters) => ({
    type: parameters.get("type"),
    timeoutMs: allTimeouts(controls.timeouts)[timeoutOf(parameters)],
  }),
  settimeout: ({ controls }, parameters) => {
    const type = timeoutOf(parameters)
    const text = parameters.get("timeout") ?? ""
    const timeoutMs = Number(text)
    if (!/^\d+$/.test(text) || timeoutMs < 1 || timeoutMs > MAX_TIMEOUT_MS)
      throw new UsageError(`timeout must be a whole number of milliseconds from 1 to ${MAX_TIMEOUT_MS}`)
    controls.timeouts[type] = timeoutMs
    return { type: parameters.get("type"), timeoutMs }
  },
}

function timeoutOf(parameters: URLSearchParams): keyof NodeControls["timeouts"] {
  const type = TIMEOUTS[parameters.get("type") ?? ""]
  if (typeof type !== "string")
    throw new UsageError(`Timeout type requires one of (${Object.keys(TIMEOUTS).join(", ")})`)
  return type
}

function info(parts: ReportParts): Report {
  const { system, storage, clock, controls } = parts
  const snapshot = system.snapshot()
  const node = snapshot.nodes.get(system.self)
  const tables = storedTables(snapshot)
  const sstables = tables.flatMap(({ id }) => storage.sstableStats(id))
  const memtableBytes = tables.reduce((sum, { id }) => sum + system.stats(id).memtableBytes, 0)
  const memory = process.memoryUsage()
  return {
    hostId: node?.hostId ?? null,
    isGossipActive: controls.isGossipActive(),
    isNativeActive: controls.isBinaryOpen(),
    loadBytes: sstables.reduce((sum, { bytes }) => sum + bytes, memtableBytes),
    plainBytes: sstables.reduce((sum, { plainBytes }) => sum + plainBytes, memtableBytes),
    generation: system.generation,
    uptimeSeconds: Math.floor(clock.nowMicros() / 1e6) - system.generation,
    heapMebibytes: memory.heapUsed / BYTES_PER_MEBIBYTE,
    heapLimitMebibytes: getHeapStatistics().heap_size_limit / BYTES_PER_MEBIBYTE,
    offHeapMebibytes: memory.external / BYTES_PER_MEBIBYTE,
    dataCenter: node?.dataCenter ?? null,
    rack: node?.rack ?? null,
    unexpectedExceptions: parts.unexpectedExceptions(),
    caches: cachesWithHitsRows(system.activity).map((row) => ({
      ...toJsonRow(row),
      hit_ratio: Number.isNaN(row["hit_ratio"]) ? 0 : row["hit_ratio"],
    })),
    tokens: node?.tokens ?? [],
    state: node?.state ?? "joining",
  }
}

/** Converts a system table row for JSON, which has no bigint. */
function toJsonRow(row: SystemRow): Report {
  return Object.fromEntries(
    Object.entries(row).map(([name, value]) => [name, typeof value === "bigint" ? Number(value) : value]),
  )
}
