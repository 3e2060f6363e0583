// Reads the rows of a backup. The files of all nodes are merged, so each row appears once, with the newest cells of
// any replica.
import { resolveTable } from "../../data/resolve-schema.ts"
import type { RowMutation } from "../../data/row-parts.ts"
import { parseToken } from "../../data/token.ts"
import type { Token } from "../../data/topology.ts"
import { type BackupManifest, partsOf } from "../../node/admin/backup-manifest.ts"
import type { Disk } from "../../runtime/disk.ts"
import { RealDisk } from "../../runtime/real/real-disk.ts"
import { type SnapshotPart, checkBlocks, mutationsOf } from "../../storage/snapshot-rows.ts"

/** The size at which rows are split into mutations. Any node accepts it, regardless of its commit log segment size. */
const MUTATION_BYTES = 512 * 1024

export interface BackupTable {
  readonly keyspace: string
  /** Reads the table in token order; see `mutationsOf`. */
  mutations(): Iterable<RowMutation | null>
}

/** Lists the tables of a backup, after reading every block once. Throws if the backup is damaged. */
export function checkedTables(directory: string, manifest: BackupManifest): BackupTable[] {
  const disk = new RealDisk()
  checkBlocks(disk, partsOf(directory, manifest.nodes))
  return backupTables(disk, directory, manifest)
}

/** Lists the tables of a backup whose files are in `directory` on `disk`. */
export function backupTables(
  disk: Pick<Disk, "readFile">,
  directory: string,
  { nodes }: BackupManifest,
): BackupTable[] {
  const parts = nodes.flatMap((node) =>
    partsOf(directory, [node]).map(({ folder, info }): SnapshotPart => {
      const ranges = node.ownedRanges
        ?.filter(({ keyspace }) => keyspace === info.table.keyspace)
        .map(({ start, end }) => ({ start: manifestToken(start), end: manifestToken(end) }))
      return { folder, info, ranges }
    }),
  )
  return [...Map.groupBy(parts, ({ info }) => info.table.id).values()].map((replicas) => {
    const table = resolveTable((replicas[0] as SnapshotPart).info.table)
    return { keyspace: table.keyspace, mutations: () => mutationsOf(disk, replicas, table, MUTATION_BYTES) }
  })
}

function manifestToken(text: string): Token {
  const token = parseToken(text)
  if (token === null) throw new Error(`Invalid token '${text}' in backup.json`)
  return token
}
