// Restores a backup from S3. The files are read twice, to check them and to merge them, and never stored locally.
import type { Target } from "../../../node/admin/admin-client.ts"
import { backupTables } from "../backup-rows.ts"
import { type RestoreResult, restoreTables } from "../restore-backup.ts"
import { adminEndpoints } from "../restore-routes.ts"
import { withBlockingReads } from "./blocking-reads.ts"
import { finishedBackup, listBackups, newestComplete } from "./catalog.ts"
import { filesOf } from "./format.ts"
import type { S3Location } from "./location.ts"
import type { ObjectStore } from "./object-store.ts"
import { openStore } from "./s3-store.ts"
import { ROOT, checkFiles, storedDisk } from "./stored-files.ts"
import { withoutReplicas } from "../damaged-replicas.ts"
import { statusOf } from "../reachable-nodes.ts"
import { whileHolding } from "./holds.ts"

/** Like `restoreBackup`. If `id` is null, it restores the newest complete backup. */
export async function restoreFromS3(
  target: Target,
  location: S3Location,
  id: string | null,
  replicationFactor: string | null,
  hosts: readonly Target[] | null,
): Promise<RestoreResult> {
  const store = await openStore(location)
  const backup = await finishedBackup(store, id ?? (await defaultBackup(store)))
  const { manifest, keys } = backup
  // Report a wrong address before the whole backup is downloaded.
  await adminEndpoints(target, hosts)
  const { self } = await statusOf(target)
  console.log(`Restoring backup ${backup.id}`)
  const files = filesOf(manifest)
  return whileHolding(store, backup, self, () =>
    withBlockingReads(location, async (read) => {
      const damaged = (await checkFiles(read, files, keys)).map(({ replica }) => replica)
      const intact = withoutReplicas(manifest, damaged)
      const tables = backupTables(storedDisk(read, files, keys), ROOT, intact)
      const rows = await restoreTables(target, intact, tables, replicationFactor, hosts)
      return { rows, manifest, hasFoundDamage: damaged.length > 0 }
    }),
  )
}

async function defaultBackup(store: ObjectStore): Promise<string> {
  const backups = (await listBackups(store)).filter(({ state }) => state === "complete" || state === "partial")
  // After a disaster, the newest backup may be a scheduled one of the empty cluster that awaits this restore.
  if (new Set(backups.map(({ clusterId }) => clusterId)).size > 1)
    throw new Error(`${store.url} has backups of several clusters: see 'belvedere backups list', and pass --backup`)
  const { id } = newestComplete(store, backups)
  const newest = backups.at(-1)?.id
  if (newest !== id) process.stderr.write(`warning: skipping the newer backup ${newest}, which is partial\n`)
  return id
}
