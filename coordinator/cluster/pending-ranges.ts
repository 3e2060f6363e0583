// A safety check for metadata changes that restart a move (a range movement, see moves.ts).
//
// A node that loses a pending range gets no more deletions for it, but keeps what it has streamed until the move's
// final cleanup. If the same move gave it the range again, deleted rows would be resurrected. A move that restarts may
// therefore only add owners.
import type { Change, Snapshot } from "./cluster-metadata.ts"
import { isLost } from "./moves.ts"
import type { MetadataState } from "./metadata-state.ts"
import { applyChange } from "./snapshot.ts"
import { buildSnapshot } from "./state-snapshot.ts"

/**
 * Whether the change takes a pending range from a node that stays a member. `before` is the snapshot of `state`.
 * REQUIRES: the change alters neither the schema nor the set of tokens. Throws StaleSchemaError as `applyChange` does.
 */
export function takesPendingRange(state: MetadataState, before: Snapshot, change: Change): boolean {
  const after = buildSnapshot(applyChange(state, change), [], before)
  return state.schema.keyspaces.some(({ name }) =>
    before.ranges(name).some(({ placement, endHigh, endLow }) => {
      const { write } = after.placement(name, endHigh, endLow)
      return placement.pending.some((node) => !isLost(after, node) && !write.includes(node))
    }),
  )
}
