// Protects the data of a move whose owners are lost after the copy step (see cluster/moves.ts). One node or machine can
// have all new replicas of a range, so the cleanup on the old owners could delete its last copies.
//
// In the switch and revert steps, `Placement.read` has the owners that keep a range if the step ends, and `next` the
// other set.
import type { Placement } from "../../data/topology.ts"
import type { NodeId } from "../../runtime/network.ts"
import type { Liveness, Snapshot } from "../cluster/cluster-metadata.ts"
import { quorum } from "../cluster/consistency.ts"
import type { DroppedReplicas } from "../cluster/move.ts"
import { isLost } from "../cluster/moves.ts"

type Aliveness = Pick<Liveness, "isAlive">

/**
 * A move is reverted if the loss of a new owner has put a range at risk, unless another range would be worse off with its
 * old owners. If that depends on nodes that are down, the decision waits until they are back or lost.
 */
export function decideOnSwitch(snapshot: Snapshot, liveness: Aliveness): "proceed" | "wait" | "revert" {
  if (!dependsOnNewOwners(snapshot, liveness, (node) => isLost(snapshot, node))) return "proceed"
  const harmsRange = (counted?: Aliveness): boolean =>
    placementsOf(snapshot).some(
      ({ read, next }) =>
        lastHolders(snapshot, next, read, counted).length > 0 &&
        countLeft(snapshot, next, counted) < countLeft(snapshot, read),
    )
  if (harmsRange()) return "proceed"
  return harmsRange(liveness) ? "wait" : "revert"
}

/** Whether ending the switch step could delete the last copy of a range that has moved to one of the given nodes. */
export function dependsOnNewOwners(
  snapshot: Snapshot,
  liveness: Aliveness,
  isGone: (node: NodeId) => boolean,
): boolean {
  // An abandoned removal would start again at once.
  if (snapshot.move?.step !== "switch" || snapshot.move.kind === "remove") return false
  return placementsOf(snapshot).some(
    ({ read, next }) =>
      read.some((node) => isGone(node) && !next.includes(node)) &&
      lastHolders(snapshot, read, next, liveness).length > 0,
  )
}

/**
 * The move's `dropped`, plus the nodes whose cleanup could delete a last copy if the current step ends now. Null if there
 * are no such nodes.
 */
export function snapshotTakers(snapshot: Snapshot, liveness: Aliveness): DroppedReplicas | null {
  const earlier = new Map(Object.entries(snapshot.move?.dropped ?? {}))
  const takers = new Map<string, readonly NodeId[]>()
  for (const keyspace of snapshot.schema.keyspaces.keys()) {
    const holders = snapshot
      .ranges(keyspace)
      .flatMap(({ placement: { read, next } }) => lastHolders(snapshot, read, next, liveness))
    if (holders.length > 0) takers.set(keyspace, [...new Set([...(earlier.get(keyspace) ?? []), ...holders])])
  }
  return takers.size === 0 ? null : Object.fromEntries([...earlier, ...takers])
}

function placementsOf(snapshot: Snapshot): Placement[] {
  return snapshot.schemaDescriptor.keyspaces.flatMap(({ name }) =>
    snapshot.ranges(name).map(({ placement }) => placement),
  )
}

/** The nodes that give up a range although no quorum of its `keepers` is left. */
function lastHolders(
  snapshot: Snapshot,
  keepers: readonly NodeId[],
  others: readonly NodeId[],
  liveness?: Aliveness,
): NodeId[] {
  if (countLeft(snapshot, keepers, liveness) >= quorum(keepers.length)) return []
  return others.filter((node) => !keepers.includes(node) && !isLost(snapshot, node))
}

/** With `liveness`, nodes that are down do not count, because those of a dead machine may be declared lost one by one. */
function countLeft(snapshot: Snapshot, nodes: readonly NodeId[], liveness?: Aliveness): number {
  return nodes.filter((node) => !isLost(snapshot, node) && liveness?.isAlive(node) !== false).length
}
