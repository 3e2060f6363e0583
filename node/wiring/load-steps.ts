// What every node does for a load that another node runs (load-peers.ts). Requests and results are JSON; property names are
// part of the format.
import { suspectViews } from "../../coordinator/damage/damage-deps.ts"
import { WHOLE_RING, complementOf, parseRanges, storedRanges } from "../../data/range-set.ts"
import type { TableId } from "../../data/schema.ts"
import type { CopyRecord } from "../../data/source-choice.ts"
import type { SnapshotInfo } from "../../storage/directory/snapshots.ts"
import { copyRecordOf } from "../../storage/snapshot-sources.ts"
import { diskSpaceOf } from "./disk-usage.ts"
import type { Base } from "./base.ts"
import type { ClusterParts } from "./wire-cluster.ts"
import type { RequestParts } from "./wire-requests.ts"
import type { StorageParts } from "./wire-storage.ts"
import { partOf } from "../members/snapshot-identity.ts"

const POLL_MS = 50

export interface StepParts extends Base, ClusterParts, StorageParts, RequestParts {
  readonly isReady: boolean
}

interface PartRequest {
  readonly table: { readonly id: TableId; readonly truncationEpoch: number }
  readonly source: string
  readonly readsFiles: boolean
}

/** A node's part of a snapshot. */
export interface HeldPart {
  /** That of the node that took it. */
  readonly hostId: string
  readonly record: CopyRecord
  readonly isUnflushed: boolean
  readonly createdAtMicros: number
}

export const LOAD_STEPS = {
  freeBytes: (node: StepParts, _: null): number => diskSpaceOf(node, node.metadata, node.store).freeBytes,

  describe: async (
    { store: { operations }, identity }: StepParts,
    { table, source, readsFiles }: PartRequest,
  ): Promise<HeldPart | "none" | "unreadable"> => {
    if (operations === undefined) return "none"
    const listed = operations.listSnapshots().filter((each) => each.table.id === table.id)
    const found = partOf(source, [
      ...listed,
      ...operations.unreadableSnapshots(table.id).map((name) => ({ name, table })),
    ])
    if (found === undefined) return "none"
    const info = listed.find((each) => each === found)
    const checked = info === undefined ? null : await operations.checkSnapshot(info, identity.hostId, readsFiles)
    return checked === null ? "unreadable" : heldPart(checked, identity.hostId)
  },

  /** A sweep's tombstone would hide the entry of a row that returns, so an index that has any is built again. */
  resetIndexes: async (node: StepParts, table: TableId): Promise<true> => {
    const { operations, damage } = node.store
    if (operations === undefined || damage === undefined) return true
    for (const index of node.metadata.current().schema.tableById(table)?.indexes ?? []) {
      const { id } = index.table
      await operations.flush([id])
      if (operations.sstableStats(id).every(({ tombstones }) => tombstones === 0)) continue
      damage.mark(id, "base", WHOLE_RING)
      await damage.settle(id)
      // The index of an incomplete table is rebuilt only after the refill.
      while (node.isReady && damage.tables.has(id) && !damage.tables.has(table)) await node.ports.clock.sleep(POLL_MS)
    }
    return true
  },

  /** A view may still have the retraction of a row whose tombstone the table has purged. */
  scrubViews: async (node: StepParts, id: TableId): Promise<true> => {
    const table = node.metadata.current().schema.tableById(id)
    if (table !== null) await suspectViews(node, table, WHOLE_RING)
    return true
  },
}

export function heldPart(info: SnapshotInfo, hostId: string): HeldPart {
  const { origin, isUnflushed = false, createdAtMicros } = info
  const { incomplete, repaired } = copyRecordOf(info)
  // The ring may have changed between the snapshots of two nodes.
  const served = origin?.placements.flatMap(({ ranges }) => parseRanges(ranges)) ?? WHOLE_RING
  const record = { incomplete: [...incomplete, { ranges: storedRanges(complementOf(served)) }], repaired }
  return { hostId: origin?.hostId ?? hostId, record, isUnflushed, createdAtMicros }
}
