// The cluster metadata as plain data. snapshot.ts applies the entries of the metadata log to it.
import type { Epoch, SchemaDescriptor } from "../../data/schema/schema.ts"
import type { RolesDescriptor } from "../../data/schema/roles.ts"
import type { ViewBuild } from "./build-index.ts"
import type { DamageState } from "./cluster-damage.ts"
import type { Ownership } from "./move.ts"
import type { Protection } from "./protection.ts"
import type { Replications } from "./replication-changes.ts"
import type { ViewJobsState } from "./view-jobs.ts"
import type { FillRecords } from "./fill-records.ts"

/**
 * The complete cluster metadata at one epoch. It is stored in the metadata state file and sent to followers that need
 * to catch up. Serialized as JSON; property names, including those of nested types, are part of the format.
 */
export interface MetadataState extends Ownership, Replications {
  readonly clusterName: string
  /** Distinguishes clusters that have the same name. */
  readonly clusterId: string
  /**
   * Set when a cluster is created. A cluster without the mark may have gocql sessions that know every node, and gocql
   * drops a whole address when one of its nodes disappears from the peers.
   */
  readonly gocqlByAddress?: true
  /** The same for the releases of gocql that send no name. */
  readonly namelessGocqlByAddress?: true
  /** The number of the last release that every member has run (release.ts). Absent until the log has recorded one. */
  readonly release?: number
  readonly epoch: Epoch
  readonly schemaEpoch: Epoch
  /**
   * Epoch of the last change of token ownership: of any node's tokens, state, data centre or rack, or of the step of a
   * move.
   */
  readonly ringEpoch: Epoch
  readonly schema: SchemaDescriptor
  /** The highest node id that has ever been assigned. */
  readonly lastNode: number
  readonly viewBuilds: readonly ViewBuild[]
  /** The cluster-wide operations on views (view-jobs.ts). Absent if the cluster has never had any such state. */
  readonly viewJobs?: ViewJobsState
  /** Absent if no view has ever filled a table. */
  readonly fills?: FillRecords
  /** Truncation epochs of tables that are not in the schema descriptor, such as those of system_traces, by table id. */
  readonly systemTruncations: Readonly<Record<string, Epoch>>
  /** The Raft term of the log entry at `epoch`. `voters` are the nodes that vote on the following entries. */
  readonly term: number
  readonly voters: readonly number[]
  /** Absent unless the operator has chosen a data centre for most voters. */
  readonly voterCentre?: string
  /** The outcomes of each node's latest proposals, by node id, so that a resent proposal is applied only once. */
  readonly proposers: Readonly<Record<string, Proposer>>
  /** Absent if authentication has never been enabled. */
  readonly roles?: RolesDescriptor
  /** Epoch of the last change of roles. */
  readonly rolesEpoch?: Epoch
  /** Absent until a member has logins. */
  readonly protection?: Protection
  /** Absent if no replica has ever been incomplete. */
  readonly damage?: DamageState
  /** The epoch of the last fence, and that of the last change of owners before it. */
  readonly fence?: { readonly epoch: Epoch; readonly ringEpoch: Epoch }
  /** The same for the end of the last cleanup after a handover of views, which changed no owner either. */
  readonly cleanup?: { readonly epoch: Epoch; readonly ringEpoch: Epoch }
}

/** The state for deduplicating the proposals of one node, which numbers them consecutively. */
export interface Proposer {
  /** Identifies the process that numbered the proposals. It increases with every restart of the node. */
  readonly run: number
  /** The proposer no longer waits for proposals below this number, so their outcomes have been dropped. */
  readonly open: number
  /**
   * The outcome by proposal number: the epoch at which it was applied, 0 if it was rejected, or -1 if it was cancelled.
   */
  readonly outcomes: Readonly<Record<string, number>>
}

export function unfencedRingEpoch({ fence, ringEpoch }: MetadataState): Epoch {
  return fence?.epoch === ringEpoch ? fence.ringEpoch : ringEpoch
}
