// The interfaces through which the system tables read the state of a node. The node's wiring provides a SystemSource at
// startup.
import type { DeadDataRow } from "../../coordinator/purging/dead-data.ts"
import type { ClientState } from "../../cql/request.ts"
import type { Liveness, Snapshot } from "../../coordinator/cluster/cluster-metadata.ts"
import type { StatementExecutor, StatementStats } from "../../coordinator/statements/execute.ts"
import type { RequestLatencies } from "../../coordinator/requests/request-latencies.ts"
import type { TimedStore } from "../../coordinator/requests/timed-store.ts"
import type { WaitingRequests } from "../../coordinator/requests/waiting-requests.ts"
import type { Hints } from "../../coordinator/hints/hints.ts"
import type { ViewJobs } from "../../coordinator/views/jobs/view-jobs.ts"
import type { ViewPressure } from "../../coordinator/views/outbox/pressure.ts"
import type { ViewManager } from "../../coordinator/views/view-manager.ts"
import type { Dialect } from "../../data/schema/dialect.ts"
import type { RunningCompaction, TableStats } from "../../data/store/local-store.ts"
import type { TableId } from "../../data/schema/schema.ts"
import type { Encryption } from "../../runtime/byte-listener.ts"
import type { Clock } from "../../runtime/clock.ts"
import type { MonitoredJobs } from "../../runtime/jobs.ts"
import type { NodeNetwork } from "../../runtime/network.ts"
import type { StoreOperations } from "../../storage/store-operations.ts"
import type { Transactions } from "../../coordinator/transactions/transactions.ts"
import type { NodeTotals } from "../../coordinator/views/totals/node-totals.ts"
import type { SystemRow } from "./virtual-rows.ts"
import type { IncompleteReplica } from "../../coordinator/damage/damage-report.ts"

export const NATIVE_PROTOCOL_VERSION = "5"
export const PARTITIONER = "org.apache.cassandra.dht.Murmur3Partitioner"

export interface ClientConnection extends Omit<ClientState, "keyspace"> {
  readonly keyspace: string | null
  /** The number of requests on this connection so far. Absent if they are not counted. */
  readonly requestCount?: number
  /** The options of its STARTUP message. */
  readonly options?: ReadonlyMap<string, string>
  readonly encryption?: Encryption | null
}

/** The sources of a node's statistics. All counters start when the process starts. */
export interface NodeActivity {
  readonly storage: Pick<
    StoreOperations,
    "listSnapshots" | "trueSize" | "snapshotBytes" | "cacheStats" | "sstableStats"
  >
  readonly jobs: Pick<MonitoredJobs, "stats">
  readonly hints: Pick<Hints, "pendingFiles" | "pendingBytes" | "refused">
  readonly network: Pick<NodeNetwork, "linkStats">
  readonly views: Pick<ViewManager, "pendingByView">
  readonly totals: Pick<NodeTotals, "bytes">
  readonly waiting: Pick<WaitingRequests, "droppedByVerb" | "droppedOf">
  statements(): StatementStats
  /** The latencies of the client requests that this node coordinated. */
  requests(): Pick<RequestLatencies, "of" | "conditional" | "slow">
  batchSizes(): StatementExecutor["batchSizes"]
  /** Statistics on reads and writes of this node's own store, for any coordinator. */
  readonly local: Pick<TimedStore, "of" | "rowsMerged">
}

export interface SizeEstimator {
  readonly clock: Clock
  readonly estimate: StoreOperations["estimateSizes"]
}

export interface SystemSource {
  /** The Cassandra version reported to clients; see NodeConfig.releaseVersion. */
  readonly releaseVersion: string
  readonly dialect?: Dialect
  /** Returns this node's current view of the cluster metadata. */
  snapshot(): Snapshot
  /** This node's number. The snapshot may not contain it until the node has joined. */
  readonly self: number
  readonly liveness: Liveness
  /** The node's start time, in seconds since the Unix epoch. */
  readonly generation: number
  /** Returns the open native protocol connections. */
  clients(): Iterable<ClientConnection>
  /** Returns the current settings as name-value pairs. */
  settings(): Iterable<readonly [string, string]>
  stats(table: TableId): TableStats
  readonly estimator: SizeEstimator
  /** Returns the log of recent statements. Absent if the node keeps none. */
  activityLog?(): StatementExecutor["activity"]
  /** Returns the running statements, and the totals of all statements. */
  running?(): StatementExecutor["running"]
  transactions?(): Transactions
  /** Returns the compactions that are running on this node. */
  compactions(): readonly RunningCompaction[]
  /** Returns the view jobs and view back-pressure. If absent, the tables that show them are empty. */
  views?(): { readonly viewJobs: ViewJobs; readonly viewPressure: ViewPressure }
  deadData?(): readonly DeadDataRow[]
  /** Returns the incomplete replicas of the whole cluster. */
  damage?(): readonly IncompleteReplica[]
  /** Gathers the long operations of the whole cluster. */
  operations?(): Promise<SystemRow[]>
  readonly activity: NodeActivity
}
