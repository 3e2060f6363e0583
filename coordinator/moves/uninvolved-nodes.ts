// Decides which down nodes a move (a range movement) can do without. docs/internals/movements-in-centres.md has the proof.
//
// NetworkTopologyStrategy places replicas in each data centre separately. If every user's keyspace has that strategy, the
// nodes outside `Move.centres` therefore gain and lose only ranges of the built-in keyspaces, which hold logs.
//
// INVARIANT: the owners that a move does without are never a quorum of a user's keyspace that has replicas in
// `Move.centres`. They may be up behind a partition.
import { isBuiltInKeyspace } from "../../data/schema/built-in-keyspaces.ts"
import type { NodeId } from "../../runtime/network.ts"
import type { Liveness, Snapshot } from "../cluster/cluster-metadata.ts"
import { quorum } from "../cluster/consistency.ts"
import { isLost } from "../cluster/moves.ts"

/** The members of the data centres in which the move changes no replica of a user's keyspace. */
export function uninvolvedNodes(snapshot: Snapshot): NodeId[] {
  const centres = snapshot.move?.centres
  const isByCentre = ({ name }: { readonly name: string }): boolean =>
    isBuiltInKeyspace(name) || snapshot.replication(name).kind === "networkTopology"
  if (centres === undefined || !snapshot.schemaDescriptor.keyspaces.every(isByCentre)) return []
  return [...snapshot.nodes.values()].flatMap(({ node, dataCenter }) => (centres.includes(dataCenter) ? [] : node))
}

/** The uninvolved nodes that are down. Doing without them is safe even if they are up, but the others are worth waiting for. */
export function excusedNodes(snapshot: Snapshot, liveness: Pick<Liveness, "isAlive">): NodeId[] {
  return uninvolvedNodes(snapshot).filter((node) => !liveness.isAlive(node) && !isLost(snapshot, node))
}

/** Whether the owners that count are a quorum, or all but excused ones, and then enough to intersect every quorum. */
export function areEnough(
  keyspace: string,
  owners: readonly NodeId[],
  counts: (node: NodeId) => boolean,
  excused: readonly NodeId[],
): boolean {
  const missing = owners.filter((node) => !counts(node))
  const unexcused = missing.filter((node) => !excused.includes(node))
  const required = quorum(owners.length)
  if (isBuiltInKeyspace(keyspace)) return owners.length - unexcused.length >= required
  return owners.length - missing.length >= required || (unexcused.length === 0 && missing.length < required)
}
