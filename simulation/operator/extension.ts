// Lets a test add its own tables, statements, faults and checks to a run of the operator workload (run-operator.ts).
import type { Machine } from "./fleet.ts"

export interface Extension {
  /** Called once the keyspace `ks` exists, before any traffic or fault. */
  begin(): Promise<void>
  /** Sends a statement through a serving machine, as part of the clients' traffic. Time does not jump meanwhile. */
  step(machine: Machine): Promise<void>
  beforeOperation(): Promise<void>
  /** Called when all disks have been restored from copies, and the cluster has settled. */
  afterRestore(): Promise<void>
  /**
   * Called when all faults and operations have ended and the clients have stopped. It replaces the last pause of the
   * run, during which background repair could hide what the extension looks for.
   */
  check(): Promise<void>
}
