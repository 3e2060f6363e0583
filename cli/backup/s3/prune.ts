// Deletes old backups, and the chunks that no backup needs. It uses no locks and no clocks, and any number of backups
// and prunes may run, stall or die at any step.
//
// A backup is deleted only after `keep` complete backups with higher ids were seen, so the highest `keep` ever
// completed are never deleted. An unfinished backup is not deleted, because it may be running.
//
// For chunks, each side announces its intent before it reads that of the other:
//
//   backup (upload.ts)                          prune
//   1. writes hashes.json                       1. writes a deletion list of chunk keys
//   2. reads the deletion lists                 2. reads the hashes of all backups
//   3. lists the chunks, and reuses only        3. deletes the chunks on its list whose hashes it did not see
//      those that are on no deletion list       4. removes its list
//
// If a prune misses a backup's hashes, it wrote its list before the backup's step 2. The backup then either sees the
// list and avoids those keys, or the list is already removed, and the deleted chunks are absent from its listing. The
// chunks that the backup uploads have new keys, which cannot be on that list.
//
// Another prune removes a list only when all its chunks are gone. Its owner can then do no harm, even if it is alive.
import { type BackupSummary, backupIds, listBackups, readBackup } from "./catalog.ts"
import { hashOfKey, newDeletionKey, readDeletionLists, readRecord, recordKey, writeRecord } from "./format.ts"
import type { ObjectStore } from "./object-store.ts"
import { readHolds } from "./holds.ts"

export interface Retention {
  /** The number of complete backups to keep. At least 1. */
  readonly keep: number
  /** By default each cluster is counted separately, so that an empty replacement cannot displace a lost cluster. */
  readonly allClusters?: boolean
  readonly dryRun?: boolean
}

export interface PruneResult {
  readonly deleted: readonly BackupSummary[]
  readonly kept: readonly BackupSummary[]
  /** The holds of running or killed restores, each with the id of its backup. */
  readonly holds: readonly { readonly key: string; readonly id: string }[]
  readonly freedBytes: number
}

export async function prune(
  store: ObjectStore,
  { keep, allClusters = false, dryRun = false }: Retention,
): Promise<PruneResult> {
  const backups = await listBackups(store)
  const intact = await intactBackups(store, backups)
  const holds = [...(await readHolds(store))].map(([key, { id }]) => ({ key, id }))
  const deleted = backups.filter(({ id, state, clusterId }) => {
    const newer = intact.filter((other) => other.id > id && (allClusters || other.clusterId === clusterId))
    return state !== "unfinished" && newer.length >= keep && !holds.some((hold) => hold.id === id)
  })
  const kept = backups.filter((backup) => !deleted.includes(backup))
  const unused = await chunkSizes(store)
  await removeNeeded(
    store,
    unused,
    kept.map(({ id }) => id),
  )
  if (!dryRun) {
    await store.delete(deleted.map(({ id }) => recordKey(id, "snapshot")))
    if (unused.size > 0) {
      const list = newDeletionKey()
      await writeRecord(store, list, [...unused.keys()])
      await removeNeeded(store, unused, await backupIds(store))
      await store.delete([...unused.keys()])
      // After a failure the list stays, because a deletion that timed out may still take effect.
      await store.delete([list])
    }
    await deleteObsoleteRecords(store)
    await abortObsoleteUploads(store)
  }
  return { deleted, kept, holds, freedBytes: [...unused.values()].reduce((sum, bytes) => sum + bytes, 0) }
}

/** Returns the complete backups that have all their chunks. One that has lost a chunk must not displace older ones. */
async function intactBackups(store: ObjectStore, backups: readonly BackupSummary[]): Promise<BackupSummary[]> {
  const chunks = await chunkSizes(store)
  const intact: BackupSummary[] = []
  for (const backup of backups.filter(({ state }) => state === "complete")) {
    const keys = await readRecord<string[]>(store, recordKey(backup.id, "finished"))
    if (keys?.every((key) => chunks.has(key)) === true) intact.push(backup)
  }
  return intact
}

async function chunkSizes(store: ObjectStore): Promise<Map<string, number>> {
  const sizes = new Map<string, number>()
  for await (const { key, bytes } of store.list("chunks/")) if (hashOfKey(key) !== null) sizes.set(key, bytes)
  return sizes
}

/** Removes from `chunks` the keys whose content a restore or one of these backups needs. */
async function removeNeeded(store: ObjectStore, chunks: Map<string, unknown>, ids: readonly string[]): Promise<void> {
  const needed = new Set<string | null>()
  for (const id of ids) {
    const backup = await readBackup(store, id)
    if (backup === null) continue
    const hashes = backup.keys?.map(hashOfKey) ?? (await readRecord<string[]>(store, recordKey(id, "hashes")))
    for (const sha256 of hashes ?? []) needed.add(sha256)
  }
  // The holds must be read after the backups.
  for (const { keys } of (await readHolds(store)).values()) for (const key of keys) chunks.delete(key)
  for (const key of chunks.keys()) if (needed.has(hashOfKey(key))) chunks.delete(key)
}

/** Deletes the remaining records of deleted backups, and the deletion lists whose chunks are all gone. */
async function deleteObsoleteRecords(store: ObjectStore): Promise<void> {
  for (const id of await backupIds(store)) {
    if ((await store.get(recordKey(id, "snapshot"))) === null)
      await store.delete([recordKey(id, "hashes"), recordKey(id, "finished"), recordKey(id, "failed")])
  }
  const lists = [...(await readDeletionLists(store))]
  if (lists.length === 0) return
  const chunks = await chunkSizes(store)
  await store.delete(lists.filter(([, keys]) => !keys.some((key) => chunks.has(key))).map(([list]) => list))
}

/** An upload begins after its backup has written hashes.json, so the uploads are listed before the backups. */
async function abortObsoleteUploads(store: ObjectStore): Promise<void> {
  const all = await Array.fromAsync(store.uploads())
  const uploads = Map.groupBy(
    all.filter(({ key }) => hashOfKey(key) !== null),
    ({ key }) => key,
  )
  if (uploads.size === 0) return
  const unfinished = (await listBackups(store)).filter(({ state }) => state === "unfinished")
  await removeNeeded(
    store,
    uploads,
    unfinished.map(({ id }) => id),
  )
  for (const upload of [...uploads.values()].flat()) await upload.abort()
}
