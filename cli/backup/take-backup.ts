// Writes a backup to a directory, in the format of node/admin/backup-manifest.ts.
import { closeSync, existsSync, fsyncSync, mkdirSync, openSync, readdirSync, renameSync, writeFileSync } from "node:fs"
import { open } from "node:fs/promises"
import { dirname } from "node:path"
import { IS_WINDOWS, retryWhileBusy } from "../../runtime/real/windows-files.ts"
import { sstablePath } from "../../storage/directory/data-directory.ts"
import { type Parameters, type Target, askNode } from "../../node/admin/admin-client.ts"
import type { BackupGaps } from "../../node/admin/backup-gaps.ts"
import { type BackupManifest, type NodeFiles, manifestPath, partsOf } from "../../node/admin/backup-manifest.ts"
import { type ClusterSnapshot, allAfterSettling, clearSnapshot, snapshotCluster } from "./cluster-snapshot.ts"
import { type ReachableNodes, reachableNodes } from "../client/reachable-nodes.ts"
import { findDamage } from "./backup-rows.ts"
import { withoutReplicas } from "./damaged-replicas.ts"
import { sizeOf } from "./s3/format.ts"

export interface BackupResult {
  readonly bytes: number
  /** An upper bound on how long clients were paused. */
  readonly heldMs: number
  /** The number of nodes whose files are in the backup. */
  readonly nodes: number
  /** The nodes and token ranges that are missing, or null if the backup is complete. */
  readonly gaps: BackupGaps | null
}

/**
 * Writes a backup to `directory`, which must be empty or absent. `endpoints` must include the admin endpoint of every
 * live node. Throws an Error whose message is meant for the user.
 */
export async function takeBackup(endpoints: readonly Target[], directory: string): Promise<BackupResult> {
  if (existsSync(directory) && readdirSync(directory).length > 0) throw new Error(`${directory} is not empty`)
  const reached = await reachableNodes(endpoints)
  // Only the owner gets access, because the directory will hold all data and all password hashes.
  mkdirSync(directory, { recursive: true, mode: 0o700 })
  const name = `backup-${Date.now()}-${process.pid}`
  const { manifest: copied, heldMs } = await copySnapshot(reached, name, directory).finally(() =>
    clearSnapshot(reached.targets, name),
  )
  const manifest = withoutReplicas(copied, findDamage(directory, copied))
  writeManifest(directory, manifest)
  return { bytes: sizeOf(manifest), heldMs, nodes: manifest.nodes.length, gaps: manifest.gaps ?? null }
}

async function copySnapshot(reached: ReachableNodes, name: string, directory: string): Promise<ClusterSnapshot> {
  const snapshot = await snapshotCluster(reached, name)
  await allAfterSettling(
    snapshot.manifest.nodes.map((part, index) =>
      fetchPart(reached.targets[index] as Target, [["tag", name]], part, directory),
    ),
  )
  return snapshot
}

/** Downloads one node's snapshot. Resolves once the files are synced to disk. */
async function fetchPart(target: Target, tag: Parameters, part: NodeFiles, directory: string): Promise<void> {
  for (const { folder, info } of partsOf(directory, [part])) {
    mkdirSync(folder, { recursive: true })
    for (const { number, bytes } of info.sstables) {
      await fetchFile(
        target,
        [...tag, ["table", String(info.table.id)], ["number", String(number)]],
        bytes,
        sstablePath(folder, number),
      )
    }
    for (const path of [folder, dirname(folder)]) syncDirectory(path)
  }
}

async function fetchFile(target: Target, name: Parameters, bytes: number, path: string): Promise<void> {
  const file = await open(path, "wx")
  try {
    for (let at = 0; at < bytes;) {
      const piece = Buffer.from(
        (await askNode(target, "backupread", [...name, ["at", String(at)]]))["base64"] as string,
        "base64",
      )
      // The file is truncated, which its verification then reports.
      if (piece.length === 0) break
      await file.appendFile(piece)
      at += piece.length
    }
    await file.sync()
  } finally {
    await file.close()
  }
}

function writeManifest(directory: string, manifest: BackupManifest): void {
  const path = manifestPath(directory)
  writeFileSync(`${path}.new`, `${JSON.stringify(manifest)}\n`, { flush: true, mode: 0o600 })
  retryWhileBusy(() => renameSync(`${path}.new`, path))
  for (const folder of [directory, dirname(directory)]) syncDirectory(folder)
}

/** Syncs a directory, so that the names of new files survive a power failure. Skipped on Windows. */
function syncDirectory(folder: string): void {
  if (IS_WINDOWS) return
  const descriptor = openSync(folder, "r")
  fsyncSync(descriptor)
  closeSync(descriptor)
}
