// Decides which base replicas send view updates for a row. Normally all of them do. The exception is a node that has
// just become a replica through a higher replication factor and does not serve reads yet.
//
// Such a node may have been a replica in the past, and may still hold rows that have since been deleted. Those rows
// must not become visible through a view. No update is lost, because the replicas that serve reads also receive every
// write and send the updates for it.
import type { Token } from "../../../data/topology.ts"
import type { NodeId } from "../../../runtime/network.ts"
import type { Snapshot } from "../../cluster/cluster-metadata.ts"

/**
 * True unless a change of the keyspace's replication is in progress. This is on the hot path: it runs for every row
 * written to a table with views.
 */
export function allReplicasSendUpdates(snapshot: Snapshot, keyspace: string): boolean {
  return snapshot.replication(keyspace).readers === null
}

/** Whether `node` sends view updates for the token when `allReplicasSendUpdates` is false. */
export function sendsViewUpdates(node: NodeId, snapshot: Snapshot, keyspace: string, { high, low }: Token): boolean {
  return snapshot.placement(keyspace, high, low).read.includes(node)
}
