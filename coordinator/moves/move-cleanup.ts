// The last step (clean) of a move, or range movement, on one node. It works like `nodetool cleanup`: it removes the
// data of ranges that the node no longer owns, or that it streamed for a move that was aborted.
import type { TableId, TableSchema } from "../../data/schema.ts"
import type { TokenRange } from "../../data/topology.ts"
import { kindOfError } from "../../runtime/bugs.ts"
import type { NodeId } from "../../runtime/network.ts"
import type { ClusterMetadata } from "../cluster/cluster-metadata.ts"
import { isSnapshotDue, ownedRanges } from "./move-ranges.ts"

export interface CleanupOptions {
  readonly self: NodeId
  readonly metadata: ClusterMetadata
  /** Removes all of the table's data outside the owned ranges. */
  cleanUp(table: TableId, owned: () => readonly TokenRange[]): Promise<void>
  /** Takes an automatic snapshot, unless the table already has one of this name. If absent, no snapshots are taken. */
  readonly autoSnapshot?: ((table: TableSchema, name: string) => Promise<void>) | undefined
}

/**
 * Cleans up all tables and views. A disk error is rethrown only after every table has been tried, because on a full
 * disk, cleaning one table may make room for another. A bug is rethrown immediately.
 */
export async function cleanUpAfterMove(
  { self, metadata, cleanUp, autoSnapshot }: CleanupOptions,
  shouldContinue: () => boolean,
): Promise<void> {
  const snapshot = metadata.current()
  let failure: unknown = null
  for (const { name, tables } of snapshot.schema.keyspaces.values()) {
    if (snapshot.ranges(name).every(({ placement }) => placement.write.includes(self))) continue
    // Evaluated only when the SSTables are chosen, since `nodetool assassinate` may give this node more ranges in the
    // meantime.
    const owned = (): TokenRange[] => ownedRanges(metadata.current(), name, self)
    for (const table of tables.values()) {
      if ((table.kind !== "table" && table.kind !== "view") || !shouldContinue()) continue
      try {
        // Every attempt uses the same name, so that a retry does not take a second snapshot of a half-cleaned table.
        if (isSnapshotDue(snapshot, name, self)) {
          const since = snapshot.move?.lastCopiesSince
          const cause = since === undefined ? `lowered-${snapshot.replication(name).since}` : `moved-${since}`
          await autoSnapshot?.(table, `${cause}-${table.name}`)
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
