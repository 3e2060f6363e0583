// The clean step of a move on one node: it removes the ranges that the node does not own, or has copied in vain.
import type { TableId, TableSchema } from "../../data/schema.ts"
import type { TokenRange } from "../../data/topology.ts"
import { kindOfError } from "../../runtime/bugs.ts"
import type { NodeId } from "../../runtime/network.ts"
import type { ClusterMetadata } from "../cluster/cluster-metadata.ts"
import { isSnapshotDue, ownedRanges } from "./move-ranges.ts"

export interface CleanupOptions {
  readonly self: NodeId
  readonly metadata: ClusterMetadata
  /** Removes all of the table that lies outside of the ranges. */
  cleanUp(table: TableId, owned: () => readonly TokenRange[]): Promise<void>
  /** Takes an automatic snapshot, unless the table has one of this name. Absent: the node takes none. */
  readonly autoSnapshot?: ((table: TableSchema, name: string) => Promise<void>) | undefined
}

/** Rejects with the first failure after all tables were tried: on a full disk, one table may make room for another. */
export async function cleanUpAfterMove(
  { self, metadata, cleanUp, autoSnapshot }: CleanupOptions,
  goesOn: () => boolean,
): Promise<void> {
  const snapshot = metadata.current()
  let failure: unknown = null
  for (const { name, tables } of snapshot.schema.keyspaces.values()) {
    if (snapshot.ranges(name).every(({ placement }) => placement.write.includes(self))) continue
    // Asked when the files are chosen: a node that was assassinated meanwhile leaves ranges to this one.
    const owned = (): TokenRange[] => ownedRanges(metadata.current(), name, self)
    for (const table of tables.values()) {
      if ((table.kind !== "table" && table.kind !== "view") || !goesOn()) continue
      try {
        // The name is the same in every attempt, so that a half-cleaned table is not taken for the whole one.
        if (isSnapshotDue(snapshot, name, self)) {
          await autoSnapshot?.(table, `lowered-${snapshot.replication(name).since}-${table.name}`)
        }
        await cleanUp(table.id, owned)
      } catch (error) {
        if (kindOfError(error) !== "expected") throw error
        failure ??= error
      }
    }
  }
  if (failure !== null) throw failure
}
