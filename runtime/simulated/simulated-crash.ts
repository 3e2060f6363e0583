/**
 * Thrown by the disk operations of a simulated process that has died, to unwind its stack. The scheduler catches it, so
 * other code need not.
 */
export class SimulatedCrash extends Error {
  override readonly name = "SimulatedCrash"
}
