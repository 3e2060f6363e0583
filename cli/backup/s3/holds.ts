// A restore holds its backup, so that no prune deletes it. As in prune.ts, each side writes before it reads:
//
//   restore                                 prune
//   1. writes its hold                      1. deletes snapshot.json, or finds it deleted
//   2. checks that snapshot.json exists     2. reads the holds, and keeps their chunks
//
// So the restore either fails before it has changed anything, or keeps its chunks. A hold does not expire.
import { type FinishedBackup, existingBackup } from "./catalog.ts"
import { readRecord, writeRecord } from "./format.ts"
import type { ObjectStore } from "./object-store.ts"
import { UnfinishedRestoreError } from "../restore-backup.ts"

/** Serialized as JSON; property names are part of the format. */
type Hold = Pick<FinishedBackup, "id" | "keys">

/** Reads the holds, by key. */
export async function readHolds(store: ObjectStore): Promise<Map<string, Hold>> {
  const holds = new Map<string, Hold>()
  for await (const { key } of store.list("holds/")) {
    const hold = /^holds\/\d{8}-[\da-f]{12}\.[\da-f-]+\.json$/.test(key) ? await readRecord<Hold>(store, key) : null
    if (hold !== null) holds.set(key, hold)
  }
  return holds
}

/** `hostId` identifies the target, so that a restore that is run again removes the hold of the one that was killed. */
export async function whileHolding<T>(
  store: ObjectStore,
  { id, keys }: Hold,
  hostId: string,
  restore: () => Promise<T>,
): Promise<T> {
  const key = `holds/${id}.${hostId}.json`
  const isRerun = (await store.get(key)) !== null
  let shouldRelease = await orWarning(
    writeRecord(store, key, { id, keys } satisfies Hold),
    `suspend pruning until the restore has finished, because backup ${id} could not be held`,
  )
  try {
    await existingBackup(store, id)
    return await restore()
  } catch (error) {
    // Only this backup can complete a cluster that this run or an earlier one has begun to restore.
    if (isRerun || error instanceof UnfinishedRestoreError) shouldRelease = false
    throw error
  } finally {
    if (shouldRelease)
      await orWarning(store.delete([key]), `backup ${id} is not pruned until you delete ${store.url}${key}`)
  }
}

async function orWarning(request: Promise<void>, warning: string): Promise<boolean> {
  try {
    await request
    return true
  } catch (error) {
    process.stderr.write(`warning: ${warning}: ${(error as Error).message}\n`)
    return false
  }
}
