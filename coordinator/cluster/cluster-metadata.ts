// The one replicated log of schema and topology, as the coordinator sees it. `node/` implements it.
import type { Maybe } from "../../runtime/pure.ts"
import type { RolesDescriptor, RolesPatch } from "../../data/roles.ts"
import type { Epoch, Schema, SchemaDescriptor } from "../../data/schema.ts"
import type { NodeDescriptor, Placement } from "../../data/topology.ts"
import type { Move, MoveChange } from "./move.ts"
import type { Replication, ReplicationOptions } from "./replication.ts"
import type { SchemaPatch } from "./schema-patch.ts"
import type { JobStep, ViewJobsState } from "./view-jobs.ts"

/** One entry of the metadata log. */
export type Change =
  /** Replaces the schema; `owner`: the role that may do everything with what is new in it. Refused with StaleSchemaError when the schema has changed since `expected` (Snapshot.schemaEpoch): derive it again. */
  | { readonly kind: "schema"; readonly expected: Epoch; readonly schema: SchemaDescriptor; readonly owner?: string }
  /** What a schema change is in the log. */
  | { readonly kind: "schemaPatch"; readonly expected: Epoch; readonly patch: SchemaPatch; readonly owner?: string }
  /** Adds a node, or alters it; refused when its number is another host's. */
  | { readonly kind: "node"; readonly node: NodeDescriptor }
  /** A member is reached elsewhere now. Nothing else is taken from the descriptor. */
  | { readonly kind: "addresses"; readonly node: NodeDescriptor }
  | { readonly kind: "remove"; readonly node: number }
  | MoveChange
  /** A table's data before this entry is void. */
  | { readonly kind: "truncate"; readonly table: number }
  /** Refused with StaleSchemaError when roles have changed since `expected` (Snapshot.rolesEpoch). */
  | { readonly kind: "roles"; readonly expected: Epoch; readonly patch: RolesPatch }
  | ({ readonly kind: "viewJob" } & JobStep)
  /** A node has built a view. */
  | { readonly kind: "viewBuild"; readonly view: number; readonly node: number; readonly status: "STARTED" | "SUCCESS" }

/** The change does not fit the state that it came to. Nothing has changed. */
export class StaleSchemaError extends Error {
  override readonly name = "StaleSchemaError"
}
/** There is no majority to order changes, or an epoch did not arrive in time. A change that was proposed is not made, and will not be. */
export class MetadataUnavailableError extends Error {
  override readonly name = "MetadataUnavailableError"
}

/** The cluster as of one epoch. Immutable. */
export interface Snapshot {
  readonly epoch: Epoch
  readonly clusterName: string
  /** Epoch of the last schema change. */
  readonly schemaEpoch: Epoch
  readonly schema: Schema
  readonly schemaDescriptor: SchemaDescriptor
  /** Always the same object until roles change. */
  readonly roles: RolesDescriptor
  readonly rolesEpoch: Epoch
  readonly nodes: ReadonlyMap<number, NodeDescriptor>
  /** Null: nothing moves. */
  readonly move: Move | null
  /** By keyspace: its options before the ALTER KEYSPACE whose data is moving. */
  readonly formerReplications: ReadonlyMap<string, ReplicationOptions>
  /** View table id to the status of each node. */
  readonly viewBuilds: ReadonlyMap<number, ReadonlyMap<number, "STARTED" | "SUCCESS">>
  readonly viewJobs: ViewJobsState
  /** Of the last change of ownership anywhere. */
  readonly ringEpoch: Epoch
  /** Throws nothing; an unknown keyspace has no replicas. Cheap: a binary search, no allocation. */
  placement(keyspace: string, tokenHigh: number, tokenLow: number): Placement
  /** How many replicas the keyspace is to have; an unknown keyspace is local. */
  replication(keyspace: string): Replication
  /** Writes stamped with an earlier epoch are void. 0: never truncated. */
  truncationEpoch(table: number): Epoch
  /** Every range of the ring in token order with its placement. */
  ranges(keyspace: string): readonly {
    readonly startHigh: number
    readonly startLow: number
    readonly endHigh: number
    readonly endLow: number
    readonly placement: Placement
  }[]
}

export type Unsubscribe = () => void

export interface ClusterMetadata {
  /** Resolves with the entry's epoch once it is committed and applied here. Rejects with StaleSchemaError or MetadataUnavailableError. */
  propose(change: Change): Promise<Epoch>
  current(): Snapshot
  /** Returns at once when `current().epoch >= epoch`; rejects with MetadataUnavailableError at the deadline. */
  waitFor(epoch: Epoch, deadlineMs: number): Maybe<void>
  /** Resolves true once every node that is up has applied `epoch`, false at the deadline. */
  waitForAll(epoch: Epoch, deadlineMs: number): Promise<boolean>
  /** Clients may have been told of a change that this node has not heard of: what they ask must wait for `reachedNewest`. Cheap. */
  isInDoubt(nowMs: number): boolean
  /** True when this node has applied all that was committed before the call; false when nobody could be asked, or its disk refuses. */
  reachedNewest(): Maybe<boolean>
  /** The last epoch that the node is known to have applied; 0: nothing is known. */
  appliedEpoch(node: number): Epoch
  /** A member that is not known to have reached a FEATURE_LEVEL, or null. Members that are lost do not count. */
  outdatedMember(level: number): NodeDescriptor | null
  subscribe(fn: (snapshot: Snapshot, previous: Snapshot) => void): Unsubscribe
}

/** Who seems to be up. The coordinator itself always is. */
export interface Liveness {
  isAlive(node: number): boolean
}
