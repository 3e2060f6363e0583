// Keeps a member's machine id in the metadata equal to the one that it runs with. The two differ after an upgrade from a
// release without machine ids, and after a data directory has been moved to another machine.
import type { ClusterMetadata } from "../../coordinator/cluster/cluster-metadata.ts"
import { allowsJointChanges } from "../../coordinator/cluster/propose-all.ts"
import { tryToPropose } from "../../coordinator/moves/move-leader.ts"
import type { NodeConfig } from "../settings/config.ts"
import { describeSelf, hasAddresses } from "./membership.ts"

/** Makes one attempt, if one is needed. The node calls it periodically while it serves. */
export async function recordMachine(metadata: ClusterMetadata, self: number, config: NodeConfig): Promise<void> {
  const node = metadata.current().nodes.get(self)
  if (node === undefined || node.machine === config.machine?.id || !allowsJointChanges(metadata)) return
  // New addresses come first, and go through the leader's check for duplicates.
  if (!hasAddresses(node, describeSelf(config, node.hostId))) return
  await tryToPropose(metadata, { kind: "addresses", node, machine: config.machine?.id ?? null })
}
