// Remembers the host ids that have left the cluster, so that a late join request does not bring one back.
//
// A new node sends join requests to all its seeds at once, and acts on the first welcome only. If another of them were
// admitted after the bootstrap was aborted, it would create a member that no process runs, whose bootstrap would block
// all range movements. Requests last for seconds, so the ids are kept in memory only.
import type { ClusterMetadata } from "../../coordinator/cluster/cluster-metadata.ts"

const MAX_HOST_IDS = 1000

/** Returns a set to which each member's host id is added when it leaves. The oldest ids are dropped first. */
export function watchFormerMembers(metadata: Pick<ClusterMetadata, "subscribe">): ReadonlySet<string> {
  const hostIds = new Set<string>()
  metadata.subscribe(({ nodes }, before) => {
    for (const { node, hostId } of before.nodes.values()) if (!nodes.has(node)) hostIds.add(hostId)
    for (const oldest of hostIds) {
      if (hostIds.size <= MAX_HOST_IDS) break
      hostIds.delete(oldest)
    }
  })
  return hostIds
}
