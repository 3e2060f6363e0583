import type { LocalStore } from "../../../data/store/local-store.ts"
import { ringFraction } from "../../../data/ring/range-set.ts"
import type { TableSchema } from "../../../data/schema/schema.ts"
import type { NodeId } from "../../../runtime/network.ts"
import type { Snapshot } from "../../cluster/cluster-metadata.ts"
import { unwrapPlaced } from "./range-job.ts"

/** Estimates the rows of the whole cluster from this node's. A row counts once for each SSTable that has it. */
export function estimatedRows(
  { id, keyspace }: TableSchema,
  self: NodeId,
  snapshot: Snapshot,
  store: Pick<LocalStore, "stats">,
): number {
  const { memtableRows, diskRows } = store.stats(id)
  const owned = snapshot.ranges(keyspace).filter(({ placement }) => placement.read.includes(self))
  return owned.length === 0 ? 0 : (memtableRows + diskRows) / ringFraction(owned.flatMap(unwrapPlaced))
}
