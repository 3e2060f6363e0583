// Protects the data of a move whose owners are lost after the copy step (see cluster/moves.ts). One node or machine can
// have all new replicas of a range, so the cleanup on the old owners could delete its last copies.
//
// In the switch and revert steps, `Placement.read` has the owners that keep a range if the step ends, and `next` the
// other set.
import type { NodeId } from "../../runtime/network.ts"
import type { Liveness, Snapshot } from "../cluster/cluster-metadata.ts"
import { quorum } from "../cluster/consistency.ts"
import type { DroppedReplicas } from "../cluster/move.ts"
import { isLost } from "../cluster/moves.ts"

/** Whether the loss of a new owner has put a range at risk, and keeping the old owners puts none at risk. */
export function shouldRevert(snapshot: Snapshot, liveness: Liveness): boolean {
  const { move, schemaDescriptor } = snapshot
  // An abandoned removal would start again at once.
  if (move?.step !== "switch" || move.kind === "remove") return false
  const ranges = schemaDescriptor.keyspaces.flatMap(({ name }) => snapshot.ranges(name))
  return (
    ranges.some(
      ({ placement: { read, next } }) =>
        read.some((node) => isLost(snapshot, node) && !next.includes(node)) &&
        lastHolders(snapshot, read, next, liveness).length > 0,
    ) && ranges.every(({ placement: { read, next } }) => lastHolders(snapshot, next, read).length === 0)
  )
}

/** The move's `dropped`, plus the nodes whose cleanup could delete a last copy if the current step ends now. */
export function snapshotTakers(snapshot: Snapshot, liveness: Liveness): DroppedReplicas {
  const takers = new Map(Object.entries(snapshot.move?.dropped ?? {}))
  for (const keyspace of snapshot.schema.keyspaces.keys()) {
    const holders = snapshot
      .ranges(keyspace)
      .flatMap(({ placement: { read, next } }) => lastHolders(snapshot, read, next, liveness))
    if (holders.length > 0) takers.set(keyspace, [...new Set([...(takers.get(keyspace) ?? []), ...holders])])
  }
  return Object.fromEntries(takers)
}

/**
 * The nodes that give up a range although no quorum of its `keepers` is left. With `liveness`, keepers that are down do
 * not count either, because the nodes of a dead machine may be declared lost one by one.
 */
function lastHolders(
  snapshot: Snapshot,
  keepers: readonly NodeId[],
  others: readonly NodeId[],
  liveness?: Liveness,
): NodeId[] {
  const left = keepers.filter((node) => !isLost(snapshot, node) && liveness?.isAlive(node) !== false)
  if (left.length >= quorum(keepers.length)) return []
  return others.filter((node) => !keepers.includes(node) && !isLost(snapshot, node))
}
