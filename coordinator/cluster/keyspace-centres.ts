// Decides which nodes may see the values of a keyspace without a client asking for them. Operators keep a keyspace out of a
// data centre so that its data never gets there.
import type { NodeId } from "../../runtime/network.ts"
import type { Snapshot } from "./cluster-metadata.ts"
import { factorOf } from "./replication.ts"

/** Whether the keyspace has replicas in the node's data centre, under the former or the new replication of an ALTER KEYSPACE. */
export function isInCentreOf(snapshot: Snapshot, keyspace: string, node: NodeId): boolean {
  const centre = snapshot.nodes.get(node)?.dataCenter
  const replication = snapshot.replication(keyspace)
  return (
    centre !== undefined && factorOf(replication, centre) + factorOf(replication.readers ?? replication, centre) > 0
  )
}
