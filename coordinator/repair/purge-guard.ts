// Keeps deletions that a replica may have missed, beyond gc_grace_seconds: from when it goes down until the table has been repaired
// after its return. Otherwise that repair, or any read, would bring the deleted rows back.
//
// They are kept for LONGEST_HOLD_SECONDS at most, so that a node that never returns costs a bounded amount of disk. One that was away
// for about as long does not come back with its data (`longestAbsenceSeconds`).
//
// Nothing is saved. To a node that starts all others come up, so that it keeps deletions until the next repair.
import type { Epoch, TableId, TableSchema } from "../../data/schema.ts"
import type { Clock } from "../../runtime/clock.ts"
import type { NodeId } from "../../runtime/network.ts"
import type { ClusterMetadata, Liveness, Snapshot } from "../cluster/cluster-metadata.ts"
import { ownersOf } from "../cluster/range-ownership.ts"
import { CLOCK_ERROR_SECONDS } from "./digest-exchange.ts"
import type { RepairRecords } from "./repair-records.ts"
import { isScheduled, scheduledTables } from "./repair-schedule.ts"

/** The default of gc_grace_seconds: tables that have it are not affected. */
const LONGEST_HOLD_SECONDS = 864_000
/** The rest is for the repair after the return. */
const SHARE_FOR_ABSENCE = 0.9

export interface PurgeGuardOptions {
  readonly metadata: ClusterMetadata
  readonly liveness: Liveness
  readonly clock: Clock
  readonly records: Pick<RepairRecords, "knownBefore">
}

export class PurgeGuard {
  readonly #options: PurgeGuardOptions
  readonly #returns = new Map<NodeId, { readonly atSeconds: number; readonly epoch: Epoch }>()

  constructor(options: PurgeGuardOptions) {
    this.#options = options
  }

  nodeUp(node: NodeId): void {
    const { clock, metadata } = this.#options
    // This node may be the one that was away, and not know of the newest tables yet.
    this.#returns.set(node, { atSeconds: clock.nowMicros() / 1e6, epoch: Math.max(metadata.current().epoch, metadata.appliedEpoch(node)) })
  }

  /** StoreEvents.purgeableBefore. */
  purgeableBefore(id: TableId): number {
    const { metadata, liveness, clock, records } = this.#options
    const snapshot = metadata.current()
    const table = snapshot.schema.tableById(id)
    if (table === null || table.options.gcGraceSeconds >= LONGEST_HOLD_SECONDS) return Infinity
    if (!isScheduled(table) || !hasCopies(snapshot, table)) return Infinity
    const knownBefore = records.knownBefore(id)
    const mayLack = (node: NodeId): boolean => {
      if (!liveness.isAlive(node)) return true
      const back = this.#returns.get(node)
      // A table that was made or truncated since has nothing of before.
      return back !== undefined && snapshot.truncationEpoch(id) <= back.epoch && knownBefore + CLOCK_ERROR_SECONDS < back.atSeconds
    }
    if (!ownersOf(snapshot, table.keyspace).some(mayLack)) return Infinity
    return Math.max(knownBefore, Math.floor(clock.nowMicros() / 1e6) - LONGEST_HOLD_SECONDS)
  }
}

/** After a longer absence the others may have purged deletions that a node has missed. Infinity: no table has several replicas. */
export function longestAbsenceSeconds(snapshot: Snapshot): number {
  const graces = scheduledTables(snapshot).filter((table) => hasCopies(snapshot, table)).map(({ options }) => options.gcGraceSeconds)
  return SHARE_FOR_ABSENCE * Math.max(LONGEST_HOLD_SECONDS, Math.min(...graces))
}

function hasCopies(snapshot: Snapshot, { keyspace }: TableSchema): boolean {
  return snapshot.replication(keyspace).factor > 1
}
