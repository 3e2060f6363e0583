// The data types of a move (a range movement: a change of token ownership) and of the metadata changes that advance it.
// The state machine is in moves.ts. The types are serialized as JSON in the metadata log; property names and kinds are
// part of the format.
import type { Epoch, TableId } from "../../data/schema/schema.ts"
import type { NodeDescriptor } from "../../data/ring/topology.ts"
import type { ReplicationOptions } from "./replication.ts"

/**
 * The cause of a move:
 * - join: a new node bootstraps.
 * - replace: a new node takes over the tokens of a dead one.
 * - leave: a live node is decommissioned.
 * - remove: a dead node is removed.
 * - replication: ALTER KEYSPACE has changed a keyspace's replicas.
 * - tokens: a member gets different tokens, or its first ones.
 */
export type MoveKind = "join" | "replace" | "leave" | "remove" | "replication" | "tokens"

/** The state of the range movement in progress. */
export interface Move {
  /**
   * The metadata epoch (log position) at which the move started, or last restarted its copy step. It identifies the
   * move.
   */
  readonly epoch: Epoch
  readonly kind: MoveKind
  /** The node that joins, leaves or changes its tokens, or 0 for a replication move. */
  readonly node: number
  /** The dead node that `node` replaces, or 0 if there is none. */
  readonly replaced: number
  /** In a joint move, the other nodes that do the same as `node`. Use `subjectsOf` to get all of them. */
  readonly companions?: readonly number[]
  /**
   * The data centres whose nodes change, including those of a cleanup that this move has taken over. If it is absent, the
   * move may concern any (moves/uninvolved-nodes.ts).
   */
  readonly centres?: readonly string[]
  readonly step: "copy" | "switch" | "revert" | "clean"
  /** Set at the start of the copy step until the new nodes are up. The ring has no future owners meanwhile. */
  readonly awaitsJoiners?: true
  /** The epoch at which the current step started. */
  readonly since: Epoch
  /** The nodes that have finished the current step. */
  readonly done: readonly number[]
  /** Set by `abortMove`: the old owners stay, and the clean step removes what was streamed. */
  readonly isAborted?: true
  /** The reason why a node's work on the current step keeps failing, by node id. */
  readonly failures?: Readonly<Record<string, string>>
  /** Nodes that take a snapshot before they clean up. Absent if the change "nextStep" named none. */
  readonly dropped?: DroppedReplicas
  /** The epoch at which nodes that may have a last copy were added to `dropped`. It names their snapshots. */
  readonly lastCopiesSince?: Epoch
  /** Set in the clean step. */
  readonly handovers?: readonly ViewHandover[]
}

/** States that all replicas of these views, except `lacking`, have the writes from before the switch step. */
export interface ViewHandover {
  readonly views: readonly TableId[]
  readonly lacking: readonly number[]
}

/** The nodes that lost ranges through ALTER KEYSPACE, or may have the last copy of a range, by keyspace name. */
export type DroppedReplicas = Readonly<Record<string, readonly number[]>>

/** One node's reason for a move. */
export interface MoveStart {
  readonly move: Pick<Move, "kind" | "node" | "replaced" | "awaitsJoiners">
  /** The new node, or the member with its new tokens. */
  readonly descriptor: NodeDescriptor | null
}

export type MoveChange =
  | ({ readonly kind: "beginMove" } & MoveStart)
  /** Starts one move for several nodes, all of the same kind. */
  | { readonly kind: "beginJointMove"; readonly starts: readonly MoveStart[] }
  /** Clears `awaitsJoiners`. */
  | { readonly kind: "joinersUp"; readonly move: Epoch }
  /** Switches reads back to the old owners, in order to abandon the move. */
  | { readonly kind: "revertSwitch"; readonly move: Epoch }
  /** Records that a node has finished the step. */
  | { readonly kind: "stepDone"; readonly move: Epoch; readonly step: Move["step"]; readonly node: number }
  /** Advances the move to the step after `from`. */
  | {
      readonly kind: "nextStep"
      readonly move: Epoch
      readonly from: Move["step"]
      readonly dropped?: DroppedReplicas
      readonly handovers?: readonly ViewHandover[]
    }
  /** Marks a dead node as permanently lost, so that no step waits for it. See `NodeDescriptor.lost` and `acceptedLoss`. */
  | {
      readonly kind: "giveUp"
      readonly node: number
      readonly fate: NonNullable<NodeDescriptor["lost"]>
      readonly acceptsLoss?: true
    }
  /** Cancels the move and keeps the old owners. Only allowed during the copy step, and not for a replication move. */
  | { readonly kind: "abandonMove"; readonly move: Epoch }
  /** Like `abandonMove`, but for every kind of move: it also reverts ALTER KEYSPACE and removenode. */
  | { readonly kind: "abortMove"; readonly move: Epoch }
  /** Replaces a dead node with a new one as part of a replication move that is in its copy step. */
  | {
      readonly kind: "replaceInMove"
      readonly move: Epoch
      readonly replaced: number
      readonly descriptor: NodeDescriptor
    }
  /** Sets the node's entry in `Move.failures`. A null `reason` clears it, because the node is making progress again. */
  | {
      readonly kind: "stepFailed"
      readonly move: Epoch
      readonly step: Move["step"]
      readonly node: number
      readonly reason: string | null
    }

/** The part of the metadata state that a move changes. */
export interface Ownership {
  readonly move: Move | null
  /** The members, sorted by node id. */
  readonly nodes: readonly NodeDescriptor[]
  /**
   * The previous replication options of each keyspace whose data is still moving after an ALTER KEYSPACE. Reads use
   * them until the switch step. Stored metadata may lack the property.
   */
  readonly readReplications?: Readonly<Record<string, ReplicationOptions>>
}
