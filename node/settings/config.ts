// One cluster node's settings, resolved: what the command line, the environment and the defaults say.

import type { InternalSizes } from "../../data/internal-sizes.ts"
import type { FigureSizes } from "../../data/view-groups.ts"
import { type CoordinatorTimeouts, DEFAULT_TIMEOUTS } from "../../coordinator/requests/coordinator-deps.ts"
import { DEFAULT_SLOW_QUERY_MS } from "../../coordinator/requests/slow-queries.ts"
import type { GuardrailSettings } from "../../coordinator/guardrails/guardrail-settings.ts"
import { DEFAULT_SCRIPT_LIMITS, type ScriptLimits } from "../../cql/scripts/script-host.ts"
import { availableMemory } from "./memory.ts"
import { ownVersion } from "../support/own-version.ts"
import { OPEN, type SecuritySettings, securitySettingRows } from "./security-settings.ts"
import { DEFAULT_STORAGE_SETTINGS, type StorageSettings, storageSettingRows } from "./storage-settings.ts"

export interface NodeConfig {
  readonly clusterName: string
  /** Everything the node keeps is below it. */
  readonly dataDirectory: string
  /** Address for clients and for other nodes. */
  readonly address: string
  /** What others are told, when it differs from what is bound (containers). */
  readonly broadcastAddress: string
  /** What the client port is bound to when it is not the address; with 0.0.0.0, all there are, clients are told the broadcast address. */
  readonly nativeAddress?: string
  readonly nativePort: number
  /** What clients are told instead, where the port is mapped to another place. */
  readonly broadcastNativeAddress?: string | undefined
  readonly broadcastNativePort?: number | undefined
  readonly listenPort: number
  /** Admin HTTP binds to loopback, or to `adminAddress`. */
  readonly adminAddress: string
  readonly adminPort: number
  /** "address:port" of internode listeners; a new cluster begins at the first when all are empty. */
  readonly seeds: readonly string[]
  /** Begins a cluster at once if the data directory is empty. */
  readonly begin?: boolean
  /** Address or host id of a dead node whose place this one takes, if its data directory is empty. */
  readonly replace?: string
  /**
   * The operator's answer if the cluster refuses the data directory. replace: move it aside and stream the data again.
   * keep: serve from an old copy, or after too long an absence. Unset: the node replaces itself only where that is safe.
   */
  readonly onStaleData?: "replace" | "keep" | undefined
  /** Set by a start that has moved stale data aside: `replace` is the former host id, which may be a member no more. */
  readonly isSuperseded?: boolean
  /** The number that the node would like to have when it joins. */
  readonly wishedNumber?: number
  readonly dataCenter: string
  readonly rack: string
  readonly tokensPerNode: number
  /** False: a node with an empty data directory takes no tokens, and only coordinates (join_ring); absent: it takes them. */
  readonly joinRing?: boolean
  /** Of the coordinator; absent: the usual ones. */
  readonly timeouts?: CoordinatorTimeouts
  /** Absent: none. */
  readonly guardrails?: GuardrailSettings
  /** From when on a request is a slow query; 0: never; absent: as usual. */
  readonly slowQueryMs?: number
  /** Statements that system_views.activity keeps; absent: none. */
  readonly activityLogSize?: number
  /** Names out of a cassandra.yaml that change nothing: for one warning. */
  readonly ignoredSettings?: string
  /** Takes faults on the admin port. */
  readonly testing: boolean
  /** Those that it starts with, if it takes any: faults/node-faults.ts. */
  readonly faults?: string
  readonly logLevel: "DEBUG" | "INFO" | "WARN" | "ERROR"
  readonly memtableSpaceBytes: number
  readonly storage: StorageSettings
  /** Takes a snapshot of a table before it is truncated or dropped. */
  readonly autoSnapshot: boolean
  /** Replicas are repaired by themselves, at a low rate; absent: yes. */
  readonly autoRepair?: boolean
  /** For tests: repairs every table so often, whatever its gc_grace_seconds. */
  readonly repairEverySeconds?: number
  /** Limits of user-defined functions; absent: the usual ones; null: there are no functions (user_defined_functions_enabled: false). */
  readonly userDefinedFunctions?: ScriptLimits | null
  /**
   * The release of Cassandra that clients are told, whose behaviour they may expect: drivers choose their queries by it, and cqlsh warns
   * unless it is exactly the one it was packed with. Every node tells its own of all. Absent: the one imitated.
   */
  readonly releaseVersion?: string
  /** Absent: everybody may do everything. */
  readonly security?: SecuritySettings
  /** Columns may be masked (dynamic_data_masking_enabled); absent: no. */
  readonly hasColumnMasks?: boolean
  /** Views may have more than Cassandra's (materialized_view_extensions_enabled); absent: yes. */
  readonly hasViewExtensions?: boolean
  /** View entries owed to others that are kept in memory, not in the log alone; absent: as many as usual. */
  readonly maxOwedViewEntries?: number
  /** Bytes of writes that one replica may leave unanswered before it gets hints instead; absent: as many as usual. */
  readonly maxUnansweredBytes?: number
  /** Bytes of answers that reads in flight may keep before the next ones have to wait; absent: as many as usual. */
  readonly maxHeldAnswerBytes?: number
  /** Of the figures that are kept of groups; absent: as usual. */
  readonly figureSizes?: FigureSizes
  /** Of internal pages, chunks and batches; absent: DEFAULT_SIZES. Only simulations set them. */
  readonly sizes?: InternalSizes
}

const MEBIBYTE = 1024 * 1024

/**
 * A 64th of the memory, between 64 and 256 MiB: twice that is used while memtables are flushed, and three nodes on one machine must not take
 * it over. Where there is little memory, as in a small container, a 16th of it.
 */
export function memtableSpaceFor(memoryBytes: number): number {
  const mebibytes = Math.floor(memoryBytes / MEBIBYTE)
  return (
    Math.max(1, Math.min(256, Math.max(Math.floor(mebibytes / 64), Math.min(64, Math.floor(mebibytes / 16))))) *
    MEBIBYTE
  )
}

export const DEFAULTS = {
  releaseVersion: "5.0.6",
  clusterName: "Test Cluster",
  nativePort: 9042,
  listenPort: 7000,
  adminPort: 7199,
  dataCenter: "datacenter1",
  rack: "rack1",
  tokensPerNode: 16,
  memtableSpaceBytes: memtableSpaceFor(availableMemory()),
  storage: DEFAULT_STORAGE_SETTINGS,
} as const

/** Splits "address:port"; the port may be missing. Throws an Error that names the text. */
export function parseEndpoint(text: string, defaultPort: number): { address: string; port: number } {
  const match = /^(.*?)(?::(\d+))?$/.exec(text)
  const address = match?.[1] ?? ""
  const port = match?.[2] === undefined ? defaultPort : Number(match[2])
  if (address === "" || !(port > 0 && port < 65536)) throw new Error(`not an address with an optional port: "${text}"`)
  return { address, port }
}

/** The configuration as system_views.settings shows it, by cassandra.yaml's names. */
export function settingRows(config: NodeConfig): [string, string][] {
  const { userDefinedFunctions: functions = DEFAULT_SCRIPT_LIMITS, timeouts = DEFAULT_TIMEOUTS } = config
  return [
    ["belvedere_version", ownVersion()],
    ["cluster_name", config.clusterName],
    ["listen_address", config.address],
    ["storage_port", String(config.listenPort)],
    ["rpc_address", config.nativeAddress ?? config.address],
    ["native_transport_port", String(config.nativePort)],
    ["num_tokens", String(config.tokensPerNode)],
    ["read_request_timeout", `${timeouts.readMs}ms`],
    ["range_request_timeout", `${timeouts.rangeMs}ms`],
    ["write_request_timeout", `${timeouts.writeMs}ms`],
    ["join_ring", String(config.joinRing !== false)],
    ["slow_query_log_timeout", `${config.slowQueryMs ?? DEFAULT_SLOW_QUERY_MS}ms`],
    ...Object.entries(config.guardrails ?? {}).map(([name, value]): [string, string] => [name, String(value)]),
    ...securitySettingRows(config.security ?? OPEN),
    ...storageSettingRows(config.storage),
    ["memtable_heap_space", `${config.memtableSpaceBytes / 1048576}MiB`],
    ["auto_snapshot", String(config.autoSnapshot)],
    ["materialized_views_enabled", "true"],
    ["materialized_view_extensions_enabled", String(config.hasViewExtensions !== false)],
    ["dynamic_data_masking_enabled", String(config.hasColumnMasks === true)],
    ["user_defined_functions_enabled", String(functions !== null)],
    ["user_defined_functions_fail_timeout", `${(functions ?? DEFAULT_SCRIPT_LIMITS).failTimeoutMs}ms`],
  ]
}
