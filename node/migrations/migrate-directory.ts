// Rewrites the small files of an earlier release's data directory, before the node reads them. Each step is atomic and
// repeatable. The identity is written afterwards (../support/identity.ts), so an interrupted migration runs again.
//
// INVARIANT: the previous release reads the result, because the cluster may not be upgraded yet.
//
// SSTables are not rewritten, because that would take hours and free space. Their reader accepts every version. The
// replicated metadata is not rewritten either, because this node's copy may be behind: only a log entry changes it.
import type { Disk } from "../../runtime/disk.ts"
import { UPGRADED_FORMAT, readIdentity, removeStoreWitness } from "../support/identity.ts"
import { migrateFixedLeader } from "./fixed-leader.ts"

/** REQUIRES: the directory is locked, and its outdated checksums have been dropped. */
export async function migrateDirectory(disk: Disk, directory: string): Promise<void> {
  const identity = readIdentity(disk, directory)
  if (identity === null || identity.formatVersion >= UPGRADED_FORMAT) return
  // Releases before 0.7.0 change the store without its witness, and drop this property.
  if (identity.hasStoreWitness !== true) await removeStoreWitness(disk, directory)
  await migrateFixedLeader(disk, directory)
}
