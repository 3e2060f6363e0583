// Ownership that changes hands, as plain data: what a move is, and how it goes on. The rules are in moves.ts.
import type { Epoch } from "../../data/schema.ts"
import type { NodeDescriptor } from "../../data/topology.ts"
import type { ReplicationOptions } from "./replication.ts"

/**
 * join: a node comes, with data to be sent to it. replace: it comes in the place of one that is dead. leave: a node goes and is there to hand over.
 * remove: it is dead. replication: ALTER KEYSPACE has given a keyspace more replicas, or fewer, or others.
 * tokens: a member gets other tokens, or its first ones.
 */
export type MoveKind = "join" | "replace" | "leave" | "remove" | "replication" | "tokens"

export interface Move {
  /** Of its beginning: names it. */
  readonly epoch: Epoch
  readonly kind: MoveKind
  /** Who comes or goes; 0: nobody. */
  readonly node: number
  /** Whose place it takes; 0: nobody's. */
  readonly replaced: number
  readonly step: "copy" | "switch" | "clean"
  /** Since when. */
  readonly since: Epoch
  /** Who is done with the step. */
  readonly done: readonly number[]
  /** Set by `abortMove`: the old owners stay, and the clean step removes what was streamed. */
  readonly isAborted?: true
  /** By node: why its work on this step keeps failing. */
  readonly failures?: Readonly<Record<string, string>>
  /** Nodes that take a snapshot before they clean up. Absent if a member runs an older release. */
  readonly dropped?: DroppedReplicas
}

/** By keyspace: the nodes that ALTER KEYSPACE has taken ranges from. */
export type DroppedReplicas = Readonly<Record<string, readonly number[]>>

export type MoveChange =
  | {
      readonly kind: "beginMove"
      readonly move: Pick<Move, "kind" | "node" | "replaced">
      /** Who comes, or what it is to be. */ readonly descriptor: NodeDescriptor | null
    }
  /** The node is done with the step. */
  | { readonly kind: "stepDone"; readonly move: Epoch; readonly step: Move["step"]; readonly node: number }
  /** On to what comes after `from`. */
  | { readonly kind: "nextStep"; readonly move: Epoch; readonly from: Move["step"]; readonly dropped?: DroppedReplicas }
  /** See NodeDescriptor.lost. */
  | { readonly kind: "giveUp"; readonly node: number; readonly fate: NonNullable<NodeDescriptor["lost"]> }
  /** Back to the old owners. Only while copying. */
  | { readonly kind: "abandonMove"; readonly move: Epoch }
  // The kinds below, and `dropped` above, require FEATURE_LEVEL.operations.
  /** As `abandonMove`, for every kind of move: it also takes back ALTER KEYSPACE and removenode. */
  | { readonly kind: "abortMove"; readonly move: Epoch }
  /** A new node takes a dead one's place as a part of the replication move that is copying. */
  | {
      readonly kind: "replaceInMove"
      readonly move: Epoch
      readonly replaced: number
      readonly descriptor: NodeDescriptor
    }
  /** See Move.failures. `reason` null: the node makes progress again. */
  | {
      readonly kind: "stepFailed"
      readonly move: Epoch
      readonly step: Move["step"]
      readonly node: number
      readonly reason: string | null
    }

/** What of the metadata state a move changes. */
export interface Ownership {
  readonly move: Move | null
  /** Ascending by number. */
  readonly nodes: readonly NodeDescriptor[]
  /** By keyspace: the options whose replicas are read, where ALTER KEYSPACE has changed them and data still moves. Absent in older files. */
  readonly readReplications?: Readonly<Record<string, ReplicationOptions>>
}
