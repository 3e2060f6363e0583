// What the leader of the metadata log does for moves (cluster/moves.ts): it begins those that are queued, and starts
// the next step when the nodes are done with the current one.
import type { NodeId } from "../../runtime/network.ts"
import {
  type ClusterMetadata,
  type Liveness,
  MetadataUnavailableError,
  type Snapshot,
  StaleSchemaError,
} from "../cluster/cluster-metadata.ts"
import { FEATURE_LEVEL } from "../cluster/features.ts"
import type { Move, MoveChange } from "../cluster/move.ts"
import { isLost } from "../cluster/moves.ts"
import { strandedKeyspace } from "../cluster/stranded-data.ts"
import { awaited, droppedReplicas, isKnownByQuorums } from "./move-ranges.ts"

export interface MoveLeaderOptions {
  readonly self: NodeId
  readonly metadata: ClusterMetadata
  readonly liveness: Liveness
  /** A node that is leaving has yet to hand over its vote on the metadata log. */
  needsLeaver(): boolean
  readonly log: (line: string) => void
}

export class MoveLeader {
  readonly #options: MoveLeaderOptions
  #isProposing = false

  constructor(options: MoveLeaderOptions) {
    this.#options = options
  }

  /** REQUIRES: this node leads the metadata log. */
  lead(snapshot: Snapshot): void {
    if (this.#isProposing) return
    const change = snapshot.move === null ? queuedMove(snapshot) : this.#nextStep(snapshot, snapshot.move)
    if (change === null) return
    this.#isProposing = true
    const end = (): void => {
      this.#isProposing = false
    }
    tryToPropose(this.#options.metadata, change).then(end, end)
  }

  #nextStep(snapshot: Snapshot, move: Move): MoveChange | null {
    const { metadata, needsLeaver, log } = this.#options
    const isLegacy = metadata.outdatedMember(FEATURE_LEVEL.operations) !== null
    const change = { kind: "nextStep", move: move.epoch, from: move.step } as const
    const waitingFor = awaited(snapshot, isLegacy)
    if (waitingFor === null) {
      if (!this.#isKnown(snapshot, move) || needsLeaver()) return null
      return move.kind === "replication" && !isLegacy ? { ...change, dropped: droppedReplicas(snapshot) } : change
    }
    if (!waitingFor.every((node) => move.done.includes(node))) return null
    // Commands refuse such a change, but two of them may have been checked at the same time on different nodes.
    const stranded =
      move.step === "copy" && (move.kind === "replication" || move.kind === "leave") ? strandedKeyspace(snapshot) : null
    if (stranded === null) return change
    if (isLegacy && move.kind === "replication") return null
    log(`Aborting the range movement: it would leave keyspace ${stranded} with no replica`)
    return { kind: isLegacy ? "abandonMove" : "abortMove", move: move.epoch }
  }

  /** No coordinator can read at a quorum of the old owners any more, and every node that is up knows the new ones. */
  #isKnown(snapshot: Snapshot, { since }: Move): boolean {
    const { self, liveness, metadata } = this.#options
    const knows = (node: NodeId): boolean => metadata.appliedEpoch(node) >= since
    // Lost nodes are not read.
    return (
      isKnownByQuorums(snapshot, (node) => isLost(snapshot, node) || knows(node)) &&
      [...snapshot.nodes.keys()].every((node) => node === self || !liveness.isAlive(node) || knows(node))
    )
  }
}

/** False: another node was faster, or there is no leader. The caller looks at the state again. */
export async function tryToPropose(metadata: ClusterMetadata, change: MoveChange): Promise<boolean> {
  try {
    await metadata.propose(change)
    return true
  } catch (error) {
    if (!(error instanceof StaleSchemaError) && !(error instanceof MetadataUnavailableError)) throw error
    return false
  }
}

function queuedMove(snapshot: Snapshot): MoveChange | null {
  const removed = [...snapshot.nodes.values()].find(({ lost }) => lost === "remove")
  if (removed !== undefined) {
    return { kind: "beginMove", move: { kind: "remove", node: removed.node, replaced: 0 }, descriptor: null }
  }
  const hasUnreadReplicas = [...snapshot.schema.keyspaces.keys()].some(
    (keyspace) => snapshot.replication(keyspace).readers !== null,
  )
  return hasUnreadReplicas
    ? { kind: "beginMove", move: { kind: "replication", node: 0, replaced: 0 }, descriptor: null }
    : null
}
