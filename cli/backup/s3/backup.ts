// Takes a backup to S3. Files go from the nodes through memory to the bucket.
//
// A run that is killed leaves its snapshot on the nodes. The next run finishes that backup before it takes its own, so
// repeated interruptions make progress even if compaction replaces the live files, and snapshots do not accumulate.
import { askNode, type Target } from "../../../node/admin/admin-client.ts"
import type { BackupManifest } from "../../../node/admin/backup-manifest.ts"
import { sizeText } from "../../nodetool/text.ts"
import { clearSnapshot, snapshotCluster } from "../cluster-snapshot.ts"
import { type ReachableNodes, reachableNodes } from "../../client/reachable-nodes.ts"
import { checkOnNodes } from "../later-formats.ts"
import type { BackupResult } from "../take-backup.ts"
import { backupIds, readBackup } from "./catalog.ts"
import { type SnapshotRecord, idAfter, recordKey, sizeOf, writeRecord } from "./format.ts"
import type { S3Location } from "./location.ts"
import { nodeSource } from "./node-source.ts"
import type { ObjectStore } from "./object-store.ts"
import { openStore } from "./s3-store.ts"
import { DamagedFilesError, verifyFiles } from "./stored-files.ts"
import { uploadBackup } from "./upload.ts"
import { type Damage, takenWithDamage } from "../backup-sources.ts"
import { THIS_MACHINE } from "../../client/command-ports.ts"

interface Run {
  readonly location: S3Location
  readonly store: ObjectStore
  readonly nodes: ReachableNodes
}

/** Like `takeBackup`. Prints its progress. */
export async function backUpToS3(
  endpoints: readonly Target[],
  location: S3Location,
  acceptsLoss = false,
): Promise<BackupResult> {
  const store = await openStore(location)
  await resumeEarlier({ location, store, nodes: await reachableNodes(endpoints) })
  // Resuming may have taken hours, so each attempt looks for the nodes again.
  const attempt = async (damaged: readonly Damage[]): Promise<BackupResult> =>
    backUpWithout(damaged, acceptsLoss, { location, store, nodes: await reachableNodes(endpoints) })
  try {
    return await attempt([])
  } catch (error) {
    if (!(error instanceof DamagedFilesError) || error.files.some(({ isInBucket }) => isInBucket)) throw error
    // A stored manifest never changes, so this takes another backup. It reuses the chunks of the failed one.
    return attempt(error.files)
  }
}

async function backUpWithout(
  damaged: readonly Damage[],
  acceptsLoss: boolean,
  { location, store, nodes }: Run,
): Promise<BackupResult> {
  const id = idAfter((await backupIds(store)).at(-1))
  let isResumable = false as boolean
  try {
    const { manifest: whole, heldMs, clusterId } = await snapshotCluster(nodes, tagOf(id), THIS_MACHINE, acceptsLoss)
    const manifest = takenWithDamage(whole, damaged, acceptsLoss)
    await writeRecord(store, recordKey(id, "snapshot"), { clusterId, manifest } satisfies SnapshotRecord)
    console.log(`Started backup ${id}`)
    try {
      await finish({ location, store, nodes }, id, manifest)
    } catch (error) {
      // A lasting fault must not leave a snapshot on the nodes at every run. If the failure cannot even be recorded,
      // the backup stays unfinished and keeps its snapshot; later runs cannot start theirs until the store recovers.
      await writeRecord(store, recordKey(id, "failed"), (error as Error).message).catch(() => (isResumable = true))
      throw error
    }
    return { bytes: sizeOf(manifest), heldMs, nodes: manifest.nodes.length, gaps: manifest.gaps ?? null }
  } finally {
    if (!isResumable) await clearSnapshot(nodes.targets, tagOf(id))
  }
}

/** Finishes the backups of this location that still have a snapshot on the nodes, and removes those snapshots. */
async function resumeEarlier(run: Run): Promise<void> {
  const { store, nodes } = run
  const answers = await Promise.all(nodes.targets.map((target) => askNode(target, "listsnapshots", [])))
  const tags = new Set(answers.flatMap(({ snapshots }) => (snapshots as { name: string }[]).map(({ name }) => name)))
  for (const id of (await backupIds(store)).filter((each) => tags.delete(tagOf(each)))) {
    try {
      const backup = await readBackup(store, id)
      if (backup?.state === "unfinished") {
        console.log(`Resuming backup ${id} of ${backup.manifest.takenAt}`)
        await finish(run, id, backup.manifest).catch(async (error: unknown) => {
          // Every later attempt would meet the same damage.
          if (!(error instanceof DamagedFilesError)) throw error
          await writeRecord(store, recordKey(id, "failed"), error.message)
          process.stderr.write(`warning: backup ${id} has failed: ${error.message}\n`)
        })
      }
      await clearSnapshot(nodes.targets, tagOf(id))
    } catch (error) {
      const advice = "if this persists, run 'belvedere backups abandon'"
      process.stderr.write(`warning: backup ${id} could not be resumed: ${(error as Error).message}; ${advice}\n`)
    }
  }
  for (const tag of [...tags].filter((each) => /^backup-\d{8}-[\da-f]{12}$/.test(each))) {
    const advice = `unless another backup is using it, run 'nodetool clearsnapshot -t ${tag} --machine' on each machine`
    process.stderr.write(`warning: the nodes have a snapshot that is unknown to ${store.url}; ${advice}\n`)
  }
}

async function finish({ location, store, nodes }: Run, id: string, manifest: BackupManifest): Promise<void> {
  try {
    const bytes = await uploadBackup(store, id, manifest, nodeSource(nodes, tagOf(id)), async (files, keys) =>
      verifyFiles(location, files, keys, await checkOnNodes(nodes, files)),
    )
    console.log(`Finished backup ${id}: uploaded ${sizeText(bytes)} of ${sizeText(sizeOf(manifest))}`)
  } catch (error) {
    // A concurrent run may have finished the backup, and removed its snapshot.
    const backup = await readBackup(store, id).catch(() => null)
    if (backup === null || backup.keys === null) throw error
    console.log(`Finished backup ${id} together with another run`)
  }
}

function tagOf(id: string): string {
  return `backup-${id}`
}
