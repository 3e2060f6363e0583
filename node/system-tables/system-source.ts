// What the system tables show, and where it comes from. `node/` gives one of these at start.
import type { ClientState } from "../../cql/request.ts"
import type { Liveness, Snapshot } from "../../coordinator/cluster/cluster-metadata.ts"
import type { StatementExecutor, StatementFigures } from "../../coordinator/statements/execute.ts"
import type { RequestLatencies } from "../../coordinator/requests/request-latencies.ts"
import type { TimedStore } from "../../coordinator/requests/timed-store.ts"
import type { WaitingRequests } from "../../coordinator/requests/waiting-requests.ts"
import type { Hints } from "../../coordinator/hints/hints.ts"
import type { ViewJobs } from "../../coordinator/views/jobs/view-jobs.ts"
import type { ViewPressure } from "../../coordinator/views/scrub/pressure.ts"
import type { ViewManager } from "../../coordinator/views/view-manager.ts"
import type { RunningCompaction, TableStats } from "../../data/local-store.ts"
import type { TableId } from "../../data/schema.ts"
import type { Encryption } from "../../runtime/byte-listener.ts"
import type { RealJobs } from "../../runtime/real/real-jobs.ts"
import type { WsNetwork } from "../../runtime/real/ws-network.ts"
import type { StoreOperations } from "../../storage/store-operations.ts"

export const CQL_VERSION = "3.4.7"
export const NATIVE_PROTOCOL_VERSION = "5"
export const PARTITIONER = "org.apache.cassandra.dht.Murmur3Partitioner"

export interface ClientConnection extends Omit<ClientState, "keyspace"> {
  readonly keyspace: string | null
  /** Requests so far; left out: not counted. */
  readonly requestCount?: number
  readonly encryption?: Encryption | null
}

/** Where figures about the node's work come from. All count from the start of the process. */
export interface NodeActivity {
  readonly storage: Pick<StoreOperations, "listSnapshots" | "trueSize" | "cacheFigures" | "sstableFigures">
  readonly jobs: Pick<RealJobs, "figures">
  readonly hints: Pick<Hints, "pendingFiles" | "refused">
  readonly network: Pick<WsNetwork, "linkFigures">
  readonly views: Pick<ViewManager, "pendingByView">
  readonly waiting: Pick<WaitingRequests, "droppedByVerb" | "droppedOf">
  statements(): StatementFigures
  /** Clients' requests. */
  requests(): Pick<RequestLatencies, "of" | "conditional" | "slow">
  batchSizes(): StatementExecutor["batchSizes"]
  /** What the node does with its own tables, for whomever. */
  readonly local: Pick<TimedStore, "of">
}

export interface SystemSource {
  /** See NodeConfig.releaseVersion. */
  readonly releaseVersion: string
  /** The cluster as this node knows it now. */
  snapshot(): Snapshot
  /** This node's number. It may be missing from the snapshot until it has joined. */
  readonly self: number
  readonly liveness: Liveness
  /** When this node started, in seconds since 1970. */
  readonly generation: number
  /** Connections of the native protocol. */
  clients(): Iterable<ClientConnection>
  /** The configuration in force, by name. */
  settings(): Iterable<readonly [string, string]>
  stats(table: TableId): TableStats
  /** Absent: none is kept. */
  activityLog?(): StatementExecutor["activity"]
  /** Compactions that run on this node. */
  compactions(): readonly RunningCompaction[]
  /** Absent: the tables made of it are empty. */
  views?(): { readonly viewJobs: ViewJobs; readonly viewPressure: ViewPressure }
  /** Null on nodes that have no sockets and threads: in simulations. Then the tables made of it are empty. */
  readonly activity: NodeActivity | null
}
