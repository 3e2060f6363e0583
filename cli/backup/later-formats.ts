// Checks the files that only a node of a later release can read, so that a new format does not break the backup command.
//
// The node checks its own file, and the caller compares the copy with that file by SHA-256. The check must follow the
// copy, or it would miss damage that occurs in between.
import { parseRanges } from "../../data/ring/range-set.ts"
import { type Target, askNode } from "../../node/admin/admin-client.ts"
import type { DamagedSSTable } from "../../node/admin/backup-manifest.ts"
import { SNAPSHOT_FORMAT, type SnapshotInfo } from "../../storage/directory/snapshots.ts"
import { withLost } from "../../storage/snapshot-sources.ts"
import type { ReachableNodes } from "../client/reachable-nodes.ts"
import type { Damage } from "./backup-sources.ts"
import { allAfterSettling } from "./cluster-snapshot.ts"
import { damagedReplica } from "./damaged-replicas.ts"
import type { BackupFile } from "./s3/format.ts"

export function hasLaterFormat({ format }: SnapshotInfo): boolean {
  return format > SNAPSHOT_FORMAT
}

/** Lets the nodes check those of the files that have a later format. Returns the damage that is not yet recorded. */
export async function checkOnNodes(
  { targets, hostIds }: ReachableNodes,
  files: readonly BackupFile[],
): Promise<Damage[]> {
  const later = files.filter(({ info }) => hasLaterFormat(info))
  const checks = [...Map.groupBy(later, ({ hostId }) => hostId)].map(([hostId, own]) =>
    checkOnNode(targets[hostIds.indexOf(hostId)], hostId, new Set(own.map(({ info }) => info))),
  )
  return (await allAfterSettling(checks)).flat()
}

async function checkOnNode(
  target: Target | undefined,
  hostId: string,
  tables: Iterable<SnapshotInfo>,
): Promise<Damage[]> {
  if (target === undefined) throw new Error(`Node ${hostId} is down or has left the cluster`)
  const damage: Damage[] = []
  for (const info of tables) {
    const { damaged } = await askNode(target, "backupcheck", [
      ["tag", info.name],
      ["table", String(info.table.id)],
    ])
    for (const { number, lost: stored, reason } of damaged as DamagedSSTable[]) {
      const lost = parseRanges(stored)
      if (info.sstables.some((file) => file.number === number && withLost(file, lost) !== file))
        damage.push({ replica: damagedReplica(hostId, info, { message: reason }), file: { number, lost } })
    }
  }
  return damage
}
