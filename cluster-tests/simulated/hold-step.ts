// Stops a range movement at one of its steps.
import { vi } from "vitest"
import { MoveLeader } from "../../coordinator/moves/move-leader.ts"

/** Keeps the leader from ending this step of the next move, until the returned function is called. */
export function holdStep(step: string): () => void {
  const { lead } = MoveLeader.prototype
  let held: number | undefined
  const spy = vi.spyOn(MoveLeader.prototype, "lead").mockImplementation(function (this: MoveLeader, snapshot) {
    const { move } = snapshot
    held ??= move?.epoch
    if (move?.step !== step || move.epoch !== held || move.awaitsJoiners) lead.call(this, snapshot)
  })
  return () => spy.mockRestore()
}
