// Proposes the log entry that opens the upgrade gate (coordinator/cluster/release.ts). The previous release exits when it
// meets that entry, so the proposer must see every member running this release. A member that is down may have gone back.
//
// A node that goes back while the entry is on its way is rejected by its peers until it is upgraded again.
import type { ClusterMetadata } from "../../coordinator/cluster/cluster-metadata.ts"
import { RELEASE } from "../../coordinator/cluster/release.ts"
import { tryToPropose } from "../../coordinator/moves/move-leader.ts"

/** Makes one attempt, if the gate can open. A node calls it before it serves, and then periodically. */
export async function proposeUpgrade(metadata: ClusterMetadata): Promise<void> {
  if (!metadata.current().isUpgraded && metadata.upgradeObstacle() === null)
    await tryToPropose(metadata, { kind: "upgrade", release: RELEASE })
}
