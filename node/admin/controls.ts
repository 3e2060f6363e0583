// The table of all controls, keyed by verb. A control is an admin operation with direct access to the node's components
// (control.ts). This module is loaded when the first control is requested.
import type { OperationResponse } from "./operations.ts"
import type { NodeParts } from "../wiring/wire-node.ts"
import { BACKUP_CONTROLS } from "./backup-controls.ts"
import { COMPACTION_CONTROLS } from "./compaction-controls.ts"
import type { Controls } from "./control.ts"
import { DIAGNOSTIC_CONTROLS } from "./diagnostic-controls.ts"
import { RECOVERY_CONTROLS } from "./recovery-controls.ts"
import { REPLICATION_CONTROLS } from "./replication-controls.ts"
import { RESTORE_CONTROLS } from "./restore-controls.ts"
import { SECURITY_CONTROLS } from "./security-controls.ts"
import { OPERATION_CONTROLS } from "./operation-controls.ts"

export const CONTROLS: Controls = {
  ...BACKUP_CONTROLS,
  ...COMPACTION_CONTROLS,
  ...DIAGNOSTIC_CONTROLS,
  ...REPLICATION_CONTROLS,
  ...RESTORE_CONTROLS,
  ...SECURITY_CONTROLS,
  ...RECOVERY_CONTROLS,
  ...OPERATION_CONTROLS,
}

/** Runs the control for `verb`. Resolves with null if there is none. */
export async function runControl(
  node: NodeParts,
  verb: string,
  parameters: URLSearchParams,
  body: Buffer,
): Promise<OperationResponse | null> {
  return Object.hasOwn(CONTROLS, verb) ? ((await CONTROLS[verb]?.(node, parameters, body)) ?? {}) : null
}
