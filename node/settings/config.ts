// The configuration of one node, resolved from the command line, the environment and the defaults.

import { type DialectName, dialectNamed } from "../../data/schema/dialect.ts"
import type { InternalSizes } from "../../data/support/internal-sizes.ts"
import type { AggregateSizes } from "../../data/views/view-groups.ts"
import { type CoordinatorTimeouts, DEFAULT_TIMEOUTS, allTimeouts } from "../../coordinator/requests/coordinator-deps.ts"
import { DEFAULT_SLOW_QUERY_MS } from "../../coordinator/requests/slow-queries.ts"
import type { GuardrailSettings } from "../../coordinator/guardrails/guardrail-settings.ts"
import { DEFAULT_SCRIPT_LIMITS, type ScriptLimits } from "../../cql/scripts/script-host.ts"
import { availableMemory } from "./memory.ts"
import { ownVersion } from "../support/own-version.ts"
import { OPEN, type SecuritySettings, securitySettingRows } from "./security-settings.ts"
import { DEFAULT_STORAGE_SETTINGS, type StorageSettings, storageSettingRows } from "./storage-settings.ts"

export const INTERNODE_COMPRESSIONS = ["all", "dc", "none"] as const
export type InternodeCompression = (typeof INTERNODE_COMPRESSIONS)[number]

export interface NodeConfig {
  readonly clusterName: string
  /** The directory that holds all of the node's files. */
  readonly dataDirectory: string
  /** Whether a new store goes into that directory itself (../support/layout.ts). */
  readonly hasFlatLayout?: boolean
  /** Stands in for MetadataState.gocqlByAddress. */
  readonly gocqlByAddress?: boolean | undefined
  /** The address to listen on for clients and for other nodes. */
  readonly address: string
  /** The address advertised to others. It may differ from the bound address, for example in containers. */
  readonly broadcastAddress: string
  /**
   * The address that the client port binds to, if it is not `address`. With 0.0.0.0 (all interfaces), the broadcast
   * address is advertised to clients.
   */
  readonly nativeAddress?: string
  readonly nativePort: number
  /** The address and port to advertise to clients instead, if the client port is mapped. */
  readonly broadcastNativeAddress?: string | undefined
  readonly broadcastNativePort?: number | undefined
  readonly listenPort: number
  /** The peers to which this node compresses its messages. "dc", the default, means those in other data centres. */
  readonly internodeCompression?: InternodeCompression
  /** The address that the admin HTTP server binds to. The command line's default is loopback. */
  readonly adminAddress: string
  readonly adminPort: number
  /** The parent of the data directories `node1`, `node2` … of the nodes that were started together with this one. */
  readonly siblingsDirectory?: string | undefined
  /** The host names, in lower case, from which the addresses above were resolved. */
  readonly hostNames?: readonly string[] | undefined
  /** The internode "address:port" of each seed. If no seed has data, the first one starts a new cluster. */
  readonly seeds: readonly string[]
  /** Whether to start a new cluster immediately if the data directory is empty. */
  readonly begin?: boolean
  /** The address or host id of a dead node to replace, if the data directory is empty. */
  readonly replace?: string
  /** Whether a replacement serves ranges of which no replica was left as empty, instead of marking them as incomplete. */
  readonly acceptsLoss?: boolean | undefined
  /**
   * The operator's choice for when the cluster rejects the data directory as stale. "replace" moves it aside and
   * streams the data again. "keep" serves from it, even if it is an old copy. If unset, the node stops.
   */
  readonly onStaleData?: "replace" | "keep" | undefined
  /**
   * Set when startup has moved stale data aside. `replace` then holds the node's previous host id, which may no longer
   * be a member.
   */
  readonly isSuperseded?: boolean
  /** The node number to request when joining. */
  readonly preferredNodeNumber?: number
  readonly dataCenter: string
  readonly rack: string
  /** Whether no setting names the rack. A new node may then get one that is derived from its machine. */
  readonly hasDefaultRack?: boolean
  /** Set for a node that `--nodes` runs. */
  readonly machine?: MachineSlot | undefined
  readonly tokensPerNode: number
  /** The replication factor of a keyspace whose statement names none. Defaults to 1, or to what the dialect chooses. */
  readonly defaultKeyspaceRf?: number | undefined
  /**
   * Cassandra's join_ring. If false, a node with an empty data directory takes no tokens and only coordinates requests.
   * Defaults to true.
   */
  readonly joinRing?: boolean
  /** The coordinator's request timeouts. Defaults to DEFAULT_TIMEOUTS. */
  readonly timeouts?: CoordinatorTimeouts
  /**
   * The guardrails that differ from the defaults. Some, such as the batch size thresholds, apply even if this is unset.
   */
  readonly guardrails?: GuardrailSettings
  /**
   * The threshold above which a request is recorded as a slow query. 0 disables the recording. Defaults to
   * DEFAULT_SLOW_QUERY_MS.
   */
  readonly slowQueryMs?: number
  /** The number of recent statements that system_views.activity keeps. Defaults to 0. */
  readonly activityLogSize?: number
  /** The warnings to log at startup about settings that the node does not follow. */
  readonly settingWarnings?: readonly string[]
  /**
   * Enables fault injection and the cluster page on the admin port. Unless an admin token is set, it also opens that
   * port to remote callers.
   */
  readonly testing: boolean
  /** The faults to inject from startup, if `testing` is set. See node/faults/node-faults.ts for the format. */
  readonly faults?: string
  /** Whether client requests are recorded (node/recording). REQUIRES: `testing`. */
  readonly recordsRequests?: boolean
  /** Whether syncs do nothing while no disk fault is injected (runtime/real/faulty-disk.ts). REQUIRES: `testing`. */
  readonly skipsSyncs?: boolean
  readonly logLevel: "DEBUG" | "INFO" | "WARN" | "ERROR"
  readonly memtableSpaceBytes: number
  readonly storage: StorageSettings
  /** Whether to take a snapshot of a table before it is truncated or dropped. */
  readonly autoSnapshot: boolean
  /** Whether replicas are repaired automatically, at a low rate. Defaults to true. */
  readonly autoRepair?: boolean
  /**
   * The limits for user-defined functions. Null disables them (user_defined_functions_enabled: false). Defaults to
   * DEFAULT_SCRIPT_LIMITS.
   */
  readonly userDefinedFunctions?: ScriptLimits | null
  /**
   * The Cassandra version reported to clients. Drivers choose their queries by it, and cqlsh warns unless it is exactly
   * the version that cqlsh was packaged with. A node reports its own setting for all of its peers too. Defaults to
   * the dialect's release.
   */
  readonly releaseVersion?: string | undefined
  /** If unset, there is no authentication or authorization. */
  readonly security?: SecuritySettings
  /** Whether columns may be masked (dynamic_data_masking_enabled). Defaults to false. */
  readonly hasColumnMasks?: boolean
  /** The CQL dialect, which is the same on every node of a cluster. Defaults to cassandra-5. */
  readonly dialect?: DialectName
  /** Whether views may use features that Cassandra lacks (materialized_view_extensions_enabled). Defaults to true. */
  readonly hasViewExtensions?: boolean
  /** Overrides DEFAULT_SIZES, the sizes of internal pages, chunks and batches. Only simulations set it. */
  readonly sizes?: InternalSizes
  readonly tuning?: Tuning
}

/** A node's place among those of its machine. */
export interface MachineSlot {
  /** The machine's random id. */
  readonly id: string
  /** From 0 to `nodes - 1`. */
  readonly index: number
  readonly nodes: number
}

/** Overrides that only tests and simulations set, to reach limits and background work with little data. */
export interface Tuning {
  /** Repairs every table at this interval, regardless of its gc_grace_seconds. */
  readonly repairEverySeconds?: number
  /** Overrides the limit on pending view updates in memory. The rest are held only in the commit log. */
  readonly maxObligationsInMemory?: number
  /** Overrides the limit on unacknowledged write bytes per replica. Beyond it, the coordinator stores hints instead. */
  readonly maxUnansweredBytes?: number
  /** Overrides the memory limit for the responses of reads in flight. Beyond it, new reads wait. */
  readonly maxHeldAnswerBytes?: number
  /**
   * Overrides the sizes of partial aggregates: the cached results of a view's aggregate functions over part of a group.
   */
  readonly aggregateSizes?: AggregateSizes
  readonly maxTotalsBytes?: number
}

const MEBIBYTE = 1024 * 1024

/**
 * Returns the default memtable space: 1/64 of the memory, clamped to between 64 and 256 MiB. It is kept small because
 * twice as much is in use during a flush, and three nodes must fit on one machine. With little memory, as in a small
 * container, it is at most 1/16 of the memory.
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
  internodeCompression: "dc",
  adminPort: 7199,
  dataCenter: "datacenter1",
  rack: "rack1",
  tokensPerNode: 16,
  memtableSpaceBytes: memtableSpaceFor(availableMemory()),
  storage: DEFAULT_STORAGE_SETTINGS,
} as const

/** Returns the rows of system_views.settings, with the setting names of cassandra.yaml. */
export function settingRows(config: NodeConfig): [string, string][] {
  const { userDefinedFunctions: functions = DEFAULT_SCRIPT_LIMITS } = config
  const timeouts = allTimeouts(config.timeouts ?? DEFAULT_TIMEOUTS)
  return [
    ["belvedere_version", ownVersion()],
    ["cluster_name", config.clusterName],
    ["dialect", dialectNamed(config.dialect).name],
    ["listen_address", config.address],
    ["storage_port", String(config.listenPort)],
    ["internode_compression", config.internodeCompression ?? DEFAULTS.internodeCompression],
    ["rpc_address", config.nativeAddress ?? config.address],
    ["native_transport_port", String(config.nativePort)],
    ["num_tokens", String(config.tokensPerNode)],
    ["default_keyspace_rf", String(config.defaultKeyspaceRf ?? 1)],
    ["read_request_timeout", `${timeouts.readMs}ms`],
    ["range_request_timeout", `${timeouts.rangeMs}ms`],
    ["write_request_timeout", `${timeouts.writeMs}ms`],
    ["counter_write_request_timeout", `${timeouts.counterWriteMs}ms`],
    ["cas_contention_timeout", `${timeouts.casContentionMs}ms`],
    ["truncate_request_timeout", `${timeouts.truncateMs}ms`],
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
