// The last step (clean) of a move, or range movement, on one node. It works like `nodetool cleanup`: it removes the
// data of ranges that the node no longer owns, or that it streamed for a move that was aborted.
import { isBuiltInKeyspace } from "../../data/schema/built-in-keyspaces.ts"
import { differenceOf, rangesText, unionOf } from "../../data/ring/range-set.ts"
import type { TableId, TableSchema } from "../../data/schema/schema.ts"
import type { TokenRange } from "../../data/ring/topology.ts"
import { kindOfError } from "../../runtime/bugs.ts"
import type { NodeId } from "../../runtime/network.ts"
import { assert } from "../../runtime/pure.ts"
import type { ClusterMetadata, Liveness, Snapshot } from "../cluster/cluster-metadata.ts"
import { type Shortfall, shortfalls } from "./last-copies.ts"
import type { LossDeps } from "./lost-writes.ts"
import { isSnapshotDue, ownedRanges } from "./move-ranges.ts"

export interface CleanupOptions extends LossDeps {
  readonly liveness: Liveness
  readonly self: NodeId
  readonly metadata: ClusterMetadata
  /** Removes all of the table's data outside the owned ranges. */
  cleanUp(table: TableId, owned: () => readonly TokenRange[]): Promise<void>
  readonly hasAutoSnapshots: boolean
  /** Takes a snapshot, unless the table already has one of this name. */
  preserve(table: TableSchema, name: string): Promise<void>
}

/**
 * Cleans up all tables and views. A disk error is rethrown only after every table has been tried, because on a full
 * disk, cleaning one table may make room for another. A bug is rethrown immediately.
 */
export async function cleanUpAfterMove(options: CleanupOptions, shouldContinue: () => boolean): Promise<void> {
  const { self, metadata, cleanUp } = options
  const snapshot = metadata.current()
  let failure: unknown = null
  for (const { name, tables } of snapshot.schema.keyspaces.values()) {
    if (snapshot.ranges(name).every(({ placement }) => placement.write.includes(self))) continue
    // Evaluated only when the SSTables are chosen, since `nodetool assassinate` may give this node more ranges in the
    // meantime.
    const owned = (): TokenRange[] => ownedRanges(metadata.current(), name, self)
    for (const table of tables.values()) {
      if ((table.kind !== "table" && table.kind !== "view") || !shouldContinue()) continue
      assert(metadata.current().move?.step === "clean", "no data is removed while its old owners may still be read")
      try {
        if (table.kind === "table") await protect(options, table)
        await cleanUp(table.id, owned)
      } catch (error) {
        if (kindOfError(error) !== "expected") throw error
        failure ??= error
      }
    }
  }
  if (failure !== null) throw failure
}

/** The ranges of other nodes whose replicas fail the check of last-copies.ts, so that no copy of them may be deleted. */
export function unsafeToDelete(
  snapshot: Snapshot,
  liveness: Pick<Liveness, "isAlive">,
  keyspace: string,
  self: NodeId,
): Shortfall[] {
  return isBuiltInKeyspace(keyspace)
    ? []
    : shortfalls(snapshot, liveness, keyspace, ({ read, write }) => (write.includes(self) ? null : read))
}

/**
 * Takes a snapshot if the cleanup could delete a last copy, whatever the settings, or if an automatic one is due. A
 * cleanup does not wait for other nodes, because the movement that removes or replaces them has to wait for it.
 */
async function protect(
  { self, metadata, liveness, damage, hasAutoSnapshots, preserve, warn }: CleanupOptions,
  table: TableSchema,
): Promise<void> {
  const { id, keyspace, name, options } = table
  const snapshot = metadata.current()
  const unsafe = unsafeToDelete(snapshot, liveness, keyspace, self).map(({ range }) => range)
  // The new owners have streamed nothing from an incomplete range.
  const unstreamed = damage.tables.has(id)
    ? differenceOf(damage.rangesOf(id), ownedRanges(snapshot, keyspace, self))
    : []
  const last = unionOf([...unsafe, ...unstreamed]).filter((range) => damage.holds(id, [range]))
  const isDue = isSnapshotDue(snapshot, keyspace, self)
  if (last.length === 0 && !(isDue && hasAutoSnapshots && options.allowAutoSnapshot)) return
  // Every attempt uses the same name, so that a retry does not take a second snapshot of a half-cleaned table.
  const since = isDue ? snapshot.move?.lastCopiesSince : snapshot.move?.since
  const tag = `${since === undefined ? `lowered-${snapshot.replication(keyspace).since}` : `moved-${since}`}-${name}`
  await preserve(table, tag)
  if (last.length > 0)
    warn(`The snapshot ${tag} may have the last copy of rows of ${keyspace}.${name}, in ${rangesText(last)}`)
}
