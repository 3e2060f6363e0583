// Who tells views of a row: all of its replicas, but for those that a raised replication factor has made.
//
// Such a one may have been a replica before, and have rows of that time that were deleted since. Nobody reads it, and nobody may
// see through a view what it holds. Those who are read get every write, too, and tell of it.
import type { Token } from "../../../data/topology.ts"
import type { NodeId } from "../../../runtime/network.ts"
import type { Snapshot } from "../../cluster/cluster-metadata.ts"

/** Asked for every row that is written under a view. */
export function allReplicasTell(snapshot: Snapshot, keyspace: string): boolean {
  return snapshot.replication(keyspace).readers === null
}

/** Where not all replicas do. */
export function isTeller(node: NodeId, snapshot: Snapshot, keyspace: string, { high, low }: Token): boolean {
  return snapshot.placement(keyspace, high, low).read.includes(node)
}
