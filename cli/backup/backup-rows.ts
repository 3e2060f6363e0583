// Reads the rows of a backup. The files of all nodes are merged, so each row appears once, with the newest cells of
// any replica.
import { parseToken } from "../../data/token.ts"
import type { Token } from "../../data/topology.ts"
import { type BackupManifest, partsOf } from "../../node/admin/backup-manifest.ts"
import { type Disk, DiskError } from "../../runtime/disk.ts"
import { type SnapshotPart, checkBlocks, mutationsOf } from "../../storage/snapshot-rows.ts"
import type { DamagedReplica } from "../../node/admin/backup-gaps.ts"
import { CorruptFileError } from "../../storage/directory/errors.ts"
import { damagedReplica } from "./damaged-replicas.ts"
import type { LoadSource } from "../load/load-tables.ts"
import type { TableId } from "../../data/schema.ts"

/** The size at which rows are split into mutations. Any node accepts it, regardless of its commit log segment size. */
const MUTATION_BYTES = 512 * 1024

/** Reads every block of the backup in `directory`, and returns the replicas that have a corrupt or missing file. */
export function findDamage(disk: Disk, directory: string, { nodes }: BackupManifest): DamagedReplica[] {
  const damaged: DamagedReplica[] = []
  for (const node of nodes) {
    for (const part of partsOf(directory, [node])) {
      try {
        checkBlocks(disk, [part])
      } catch (error) {
        if (!(error instanceof CorruptFileError || (error instanceof DiskError && error.code === "ENOENT"))) throw error
        damaged.push(damagedReplica(node.hostId, part.info, error))
      }
    }
  }
  return damaged
}

/** Lists the tables of a backup whose files are in `directory`. */
export function backupTables(
  diskOf: (table: TableId) => Pick<Disk, "readFile">,
  directory: string,
  { nodes }: BackupManifest,
): LoadSource[] {
  const parts = nodes.flatMap((node) =>
    partsOf(directory, [node]).map(({ folder, info }): SnapshotPart => {
      const ranges = node.ownedRanges
        ?.filter(({ keyspace }) => keyspace === info.table.keyspace)
        .map(({ start, end }) => ({ start: manifestToken(start), end: manifestToken(end) }))
      return { folder, info, ranges }
    }),
  )
  return [...Map.groupBy(parts, ({ info }) => info.table.id).values()].map((replicas) => {
    const { id, keyspace, name } = (replicas[0] as SnapshotPart).info.table
    return {
      keyspace,
      table: name,
      mutations: (table, from) => mutationsOf(diskOf(id), replicas, table, MUTATION_BYTES, from ?? undefined),
    }
  })
}

function manifestToken(text: string): Token {
  const token = parseToken(text)
  if (token === null) throw new Error(`Invalid token '${text}' in backup.json`)
  return token
}
