// Keeps deletions that a replica may have missed, beyond gc_grace_seconds: from when it goes down until the table has been repaired
// after its return. Otherwise that repair, or any read, would bring the deleted rows back.
//
// The hold has no bound in time by itself, since absence is not counted while the cluster is off or has no majority.
// The bound comes from the replica: once it has been absent for `longestAbsenceSeconds`, it is refused if it returns. No
// repair can be complete while it is a member, so deletions are then kept for LONGEST_HOLD_SECONDS, provided that all
// other replicas have been back for CATCH_UP_MS, in which they repair each other.
//
// Nothing is saved. To a node that starts all others come up, so that it keeps deletions until the next repair.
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
const LONGEST_HOLD_SECONDS = 864_000
/** The rest is for the repair after the return. */
const SHARE_FOR_ABSENCE = 0.9
const CATCH_UP_MS = 86_400_000

export interface PurgeGuardOptions {
  readonly metadata: ClusterMetadata
  readonly liveness: Liveness
  readonly clock: Clock
  readonly records: Pick<RepairRecords, "knownBefore">
  /** The node has been absent for longer than `longestAbsenceSeconds`. */
  isAway(node: NodeId): boolean
}

/** By both clocks, since the wall clock may have been behind then, or be behind now. */
interface Return {
  readonly atSeconds: number
  readonly atMs: number
  readonly epoch: Epoch
}

export class PurgeGuard {
  readonly #options: PurgeGuardOptions
  readonly #returns = new Map<NodeId, Return>()

  constructor(options: PurgeGuardOptions) {
    this.#options = options
  }

  nodeUp(node: NodeId): void {
    const { clock, metadata } = this.#options
    // This node may be the one that was away, and not know of the newest tables yet.
    const epoch = Math.max(metadata.current().epoch, metadata.appliedEpoch(node))
    this.#returns.set(node, { atSeconds: clock.nowMicros() / 1e6, atMs: clock.monotonicMs(), epoch })
  }

  /** StoreEvents.purgeableBefore. */
  purgeableBefore(id: TableId): number {
    const { metadata, liveness, clock, records, isAway } = this.#options
    const snapshot = metadata.current()
    const table = snapshot.schema.tableById(id)
    if (table === null || !isScheduled(table) || !hasCopies(snapshot, table)) return Infinity
    const knownBefore = records.knownBefore(id)
    const mayLack = (node: NodeId): boolean => {
      if (!liveness.isAlive(node)) return true
      const back = this.#returns.get(node)
      // A table that was made or truncated since has nothing of before.
      if (back === undefined || snapshot.truncationEpoch(id) > back.epoch) return false
      const atSeconds = Math.max(back.atSeconds, clock.nowMicros() / 1e6 - (clock.monotonicMs() - back.atMs) / 1000)
      return knownBefore + CLOCK_ERROR_SECONDS < atSeconds
    }
    const owners = ownersOf(snapshot, table.keyspace)
    if (!owners.some(mayLack)) return Infinity
    const mayBeUnrepaired = (node: NodeId): boolean =>
      !liveness.isAlive(node) || clock.monotonicMs() - (this.#returns.get(node)?.atMs ?? -Infinity) < CATCH_UP_MS
    if (!owners.some(isAway) || owners.some((node) => !isAway(node) && mayBeUnrepaired(node))) return knownBefore
    return Math.max(knownBefore, Math.floor(clock.nowMicros() / 1e6) - LONGEST_HOLD_SECONDS)
  }
}

/** After a longer absence the others may have purged deletions that a node has missed. Infinity: no table has several replicas. */
export function longestAbsenceSeconds(snapshot: Snapshot): number {
  const graces = scheduledTables(snapshot)
    .filter((table) => hasCopies(snapshot, table))
    .map(({ options }) => options.gcGraceSeconds)
  return SHARE_FOR_ABSENCE * Math.max(LONGEST_HOLD_SECONDS, minOf(graces))
}

function hasCopies(snapshot: Snapshot, { keyspace }: TableSchema): boolean {
  return snapshot.replication(keyspace).factor > 1
}
