// Restores a backup from S3. The files are read twice, to check them and to merge them, and never stored locally.
import { hash } from "node:crypto"
import type { Target } from "../../../node/admin/admin-client.ts"
import { backupTables } from "../backup-rows.ts"
import { type RestoreOptions, type RestoreResult, restoreTables } from "../restore-backup.ts"
import { adminEndpoints } from "../../load/routes.ts"
import { withBlockingReads } from "./blocking-reads.ts"
import { finishedBackup, listBackups, newestComplete } from "./catalog.ts"
import { filesOf } from "./format.ts"
import type { S3Location } from "./location.ts"
import type { ObjectStore } from "./object-store.ts"
import { openStore } from "./s3-store.ts"
import { ROOT, checkFiles, mergeDisk } from "./stored-files.ts"
import { withDamage } from "../backup-sources.ts"
import { statusOf } from "../../client/reachable-nodes.ts"
import { whileHolding } from "./holds.ts"
import { withFilesOf } from "../restore-part.ts"

/** Like `restoreBackup`. If `id` is null, it restores the newest complete backup. */
export async function restoreFromS3(
  target: Target,
  location: S3Location,
  id: string | null,
  options: RestoreOptions,
): Promise<RestoreResult> {
  const store = await openStore(location)
  const backup = await finishedBackup(store, id ?? (await defaultBackup(store)))
  const [{ keys }, manifest] = [backup, withFilesOf(backup.manifest, options.part)]
  // Report a wrong address before the whole backup is downloaded.
  await adminEndpoints(target, options.hosts)
  const { self } = await statusOf(target)
  console.log(`Restoring backup ${backup.id}`)
  const wanted = new Set(manifest.nodes.flatMap(({ tables }) => tables))
  const files = filesOf(backup.manifest).filter(({ info }) => wanted.has(info))
  const holder =
    options.part === null ? self : `${self}-${hash("md5", `${options.part.toKeyspace}.${options.part.toTable}`)}`
  return whileHolding(store, backup, holder, () =>
    withBlockingReads(location, async (read) => {
      const damaged = await checkFiles(read, files, keys)
      const intact = withDamage(manifest, damaged, options.acceptsLoss === true)
      const tables = backupTables(
        (table) =>
          mergeDisk(
            read,
            files.filter(({ info }) => info.table.id === table),
            keys,
          ),
        ROOT,
        intact,
      )
      const result = await restoreTables(target, intact, tables, options)
      return { ...result, manifest: intact, hasFoundDamage: damaged.length > 0 }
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
