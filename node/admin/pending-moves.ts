// Merges repeated commands for a range movement that has not begun yet. Otherwise the second command would wait for the
// movement of the first, and would start it again after an operator has aborted it.
import type { ClusterMetadata } from "../../coordinator/cluster/cluster-metadata.ts"
import type { MoveKind } from "../../coordinator/cluster/move.ts"

/** A node's request for a movement of its own. Requests with the same kind, token and companions are merged. */
export interface MoveRequest {
  readonly kind: MoveKind
  /** The target of a token move. */
  readonly token?: string
  /** The other nodes that leave in the same movement. */
  readonly companions?: readonly number[]
  readonly isForced?: boolean
}

interface PendingMove {
  readonly isForced: boolean
  readonly begun: Promise<void>
}

/** Keyed by each node's metadata service, because a simulation runs several nodes in one process. */
const pendingByNode = new WeakMap<ClusterMetadata, Map<string, PendingMove>>()

/**
 * Calls `begin`, or shares the outcome of a pending request for the same movement. A forced request does not share the
 * failure of an unforced one.
 */
export function beginOnce(
  metadata: ClusterMetadata,
  { kind, token = "", companions = [], isForced = false }: MoveRequest,
  begin: () => Promise<void>,
): Promise<void> {
  const pending = pendingByNode.get(metadata) ?? new Map<string, PendingMove>()
  pendingByNode.set(metadata, pending)
  const key = `${kind} ${token} ${companions.join()}`
  const earlier = pending.get(key)
  if (earlier !== undefined && (earlier.isForced || !isForced)) return earlier.begun
  const begun = (earlier?.begun.catch(begin) ?? begin()).finally(() => {
    if (pending.get(key)?.begun === begun) pending.delete(key)
  })
  pending.set(key, { isForced, begun })
  return begun
}
