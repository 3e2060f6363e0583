// Keeps tombstones beyond gc_grace_seconds if a replica may have missed them: from when the replica goes down until the
// table has been repaired after its return. Otherwise that repair, or any read, would resurrect the deleted rows.
//
// Tombstones are kept in this way without a time limit of their own, since a node's absence is not counted while the
// cluster is off or has no majority. The limit comes from the absent replica: once it has been absent for
// `maxAbsenceSeconds`, it is rejected if it returns. No repair can complete while it remains a member, so tombstones
// are then kept for MAX_HOLD_SECONDS, provided that all other replicas have been up for CATCH_UP_MS, which gives them
// time to repair each other.
//
// Nothing is persisted. A node that starts sees all other nodes come up, so it keeps tombstones until the next repair.
import { minOf } from "../../data/arrays.ts"
import type { Epoch, TableId, TableSchema } from "../../data/schema.ts"
import type { Clock } from "../../runtime/clock.ts"
import type { NodeId } from "../../runtime/network.ts"
import type { ClusterMetadata, Liveness, Snapshot } from "../cluster/cluster-metadata.ts"
import { ownersOf } from "../cluster/range-ownership.ts"
import { CLOCK_ERROR_SECONDS } from "./digest-exchange.ts"
import type { RepairRecords } from "./repair-records.ts"
import { isScheduled, scheduledTables } from "./repair-schedule.ts"

/** The default of gc_grace_seconds. */
const MAX_HOLD_SECONDS = 864_000
/**
 * The fraction of the grace period for which a node may be absent. The remainder is for the repair after its return.
 */
const ABSENCE_FRACTION = 0.9
const CATCH_UP_MS = 86_400_000

export interface PurgeGuardOptions {
  readonly metadata: ClusterMetadata
  readonly liveness: Liveness
  readonly clock: Clock
  readonly records: Pick<RepairRecords, "repairedBefore">
  /** Whether the node has been absent for longer than `maxAbsenceSeconds`. */
  isAway(node: NodeId): boolean
}

/**
 * When a node came back up, by both the wall clock and the monotonic clock, since the wall clock may have been behind
 * at that time or may be behind at the time of the check.
 */
interface NodeReturn {
  readonly atSeconds: number
  readonly atMs: number
  readonly epoch: Epoch
}

export class PurgeGuard {
  readonly #options: PurgeGuardOptions
  readonly #returns = new Map<NodeId, NodeReturn>()

  constructor(options: PurgeGuardOptions) {
    this.#options = options
  }

  nodeUp(node: NodeId): void {
    const { clock, metadata } = this.#options
    // This node may itself be the one that was down, and may not know the newest tables yet.
    const epoch = Math.max(metadata.current().epoch, metadata.appliedEpoch(node))
    this.#returns.set(node, { atSeconds: clock.nowMicros() / 1e6, atMs: clock.monotonicMs(), epoch })
  }

  /**
   * Implements `StoreEvents.purgeableBefore`: only tombstones older than this time, in seconds, may be purged. Infinity
   * means that gc_grace_seconds alone decides.
   */
  purgeableBefore(id: TableId): number {
    const { metadata, liveness, clock, records, isAway } = this.#options
    const snapshot = metadata.current()
    const table = snapshot.schema.tableById(id)
    if (table === null || !isScheduled(table) || !isReplicated(snapshot, table)) return Infinity
    const repairedBefore = records.repairedBefore(id)
    const mayLackTombstones = (node: NodeId): boolean => {
      if (!liveness.isAlive(node)) return true
      const back = this.#returns.get(node)
      // A table created or truncated after the node's return has no deletions that the node could have missed.
      if (back === undefined || snapshot.truncationEpoch(id) > back.epoch) return false
      const atSeconds = Math.max(back.atSeconds, clock.nowMicros() / 1e6 - (clock.monotonicMs() - back.atMs) / 1000)
      return repairedBefore + CLOCK_ERROR_SECONDS < atSeconds
    }
    const owners = ownersOf(snapshot, table.keyspace)
    if (!owners.some(mayLackTombstones)) return Infinity
    const mayBeUnrepaired = (node: NodeId): boolean =>
      !liveness.isAlive(node) || clock.monotonicMs() - (this.#returns.get(node)?.atMs ?? -Infinity) < CATCH_UP_MS
    if (!owners.some(isAway) || owners.some((node) => !isAway(node) && mayBeUnrepaired(node))) return repairedBefore
    return Math.max(repairedBefore, Math.floor(clock.nowMicros() / 1e6) - MAX_HOLD_SECONDS)
  }
}

/**
 * The longest that a node may be absent and still return. After that, other replicas may have purged tombstones that it
 * missed. It is a fraction of the smallest gc_grace_seconds among the replicated tables that are repaired
 * automatically, or of MAX_HOLD_SECONDS if that is longer. Infinity if there is no such table.
 */
export function maxAbsenceSeconds(snapshot: Snapshot): number {
  const graces = scheduledTables(snapshot)
    .filter((table) => isReplicated(snapshot, table))
    .map(({ options }) => options.gcGraceSeconds)
  return ABSENCE_FRACTION * Math.max(MAX_HOLD_SECONDS, minOf(graces))
}

function isReplicated(snapshot: Snapshot, { keyspace }: TableSchema): boolean {
  return snapshot.replication(keyspace).factor > 1
}
