// The admin operation for `nodetool forcerecovery`, the last resort after a majority of the Raft voters is lost.
import { forceRecovery } from "./force-recovery.ts"
import type { Controls } from "./control.ts"

export const RECOVERY_CONTROLS: Controls = {
  forcerecovery: async (node, parameters) => ({
    ...(await forceRecovery(node, { lost: parameters.getAll("lost"), isDryRun: parameters.has("dry-run") })),
  }),
}
