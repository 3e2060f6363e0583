// Writes a backup to a directory, in the format of node/admin/backup-manifest.ts.
import { dirname } from "node:path"
import { sstablePath, writeWhole } from "../../storage/directory/data-directory.ts"
import { type Parameters, type Target, askNode } from "../../node/admin/admin-client.ts"
import type { BackupGaps } from "../../node/admin/backup-gaps.ts"
import { type BackupManifest, type NodeFiles, manifestPath, partsOf } from "../../node/admin/backup-manifest.ts"
import { digestOf } from "../../node/admin/file-digest.ts"
import { type ClusterSnapshot, allAfterSettling, clearSnapshot, snapshotCluster } from "./cluster-snapshot.ts"
import { type ReachableNodes, reachableNodes } from "../client/reachable-nodes.ts"
import { findDamage } from "./backup-rows.ts"
import { takenWithDamage } from "./backup-sources.ts"
import { checkOnNodes, hasLaterFormat } from "./later-formats.ts"
import { filesOf, sizeOf } from "./s3/format.ts"
import { type CommandPorts, THIS_MACHINE } from "../client/command-ports.ts"
import { type AppendFile, type Disk, makeDurableDirectory, syncDirectory, syncFile } from "../../runtime/disk.ts"
import { beginCopy, endCopy, isUnused, partialCopyIn, removeCopy } from "./partial-copy.ts"
import { withChecksum } from "../../data/support/checked-json.ts"
import { sizeText } from "../nodetool/text.ts"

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
 * Writes a backup to `directory`, which must be empty or absent, or have an interrupted backup. `endpoints` must include
 * the admin endpoint of every live node. Throws an Error whose message is meant for the user.
 */
export async function takeBackup(
  endpoints: readonly Target[],
  directory: string,
  ports: CommandPorts = THIS_MACHINE,
  acceptsLoss = false,
): Promise<BackupResult> {
  const { disk, clock, pid, hostName } = ports
  const reached = await reachableNodes(endpoints)
  const earlier = partialCopyIn(disk, directory)
  if (earlier !== null) {
    if (earlier.hostName !== hostName)
      throw new Error(
        `Another backup may be writing to ${directory}, from host ${earlier.hostName}. If it has ended, empty the directory, and run nodetool clearsnapshot -t ${earlier.tag} --machine on each machine`,
      )
    if (ports.isRunning?.(earlier.pid) === true)
      throw new Error(`Another backup is being written to ${directory}, by process ${earlier.pid}`)
    ports.print(`Removing the interrupted backup in ${directory}\n`)
    await clearSnapshot(reached.targets, earlier.tag)
    if (partialCopyIn(disk, directory)?.tag === earlier.tag) removeCopy(disk, directory, earlier)
  }
  if (!isUnused(disk, directory)) throw new Error(`${directory} is not empty`)
  // The directory will hold all data and all password hashes.
  ports.createPrivate("directory", directory)
  const copy = { tag: `backup-${Math.floor(clock.nowMicros() / 1000)}-${pid}`, pid, hostName, hostIds: reached.hostIds }
  const isOwn = (): boolean => partialCopyIn(disk, directory)?.tag === copy.tag
  await beginCopy(disk, directory, copy)
  try {
    const { manifest: copied, heldMs } = await copySnapshot(ports, reached, copy.tag, directory, acceptsLoss).finally(
      () => clearSnapshot(reached.targets, copy.tag),
    )
    const manifest = takenWithDamage(copied, findDamage(disk, directory, copied), acceptsLoss)
    checkSizes(disk, directory, manifest)
    for (const path of [`${manifestPath(directory)}.spare`, manifestPath(directory)]) {
      if (!isOwn()) throw new Error(`Another backup is being written to ${directory}`)
      ports.createPrivate("file", `${path}.tmp`)
      await writeWhole(disk, path, Buffer.from(`${JSON.stringify(withChecksum(manifest))}\n`))
    }
    endCopy(disk, directory)
    await makeDurableDirectory(disk, directory)
    return { bytes: sizeOf(manifest), heldMs, nodes: manifest.nodes.length, gaps: manifest.gaps ?? null }
  } catch (error) {
    if (isOwn()) removeCopy(disk, directory, copy)
    throw error
  }
}

async function copySnapshot(
  ports: CommandPorts,
  reached: ReachableNodes,
  name: string,
  directory: string,
  acceptsLoss: boolean,
): Promise<ClusterSnapshot> {
  const snapshot = await snapshotCluster(reached, name, ports, acceptsLoss)
  const [needed, free] = [sizeOf(snapshot.manifest), ports.disk.freeBytes(directory)]
  if (needed > free)
    throw new Error(
      `Not enough disk space in ${directory}: the backup needs ${sizeText(needed)}, and ${sizeText(free)} are free`,
    )
  await allAfterSettling(
    snapshot.manifest.nodes.map((part, index) =>
      fetchPart(ports.disk, reached.targets[index] as Target, [["tag", name]], part, directory),
    ),
  )
  const damage = await checkOnNodes(reached, filesOf(snapshot.manifest))
  return { ...snapshot, manifest: takenWithDamage(snapshot.manifest, damage, acceptsLoss) }
}

/** Downloads one node's snapshot. Resolves once the files are synced to disk. */
async function fetchPart(
  disk: Disk,
  target: Target,
  tag: Parameters,
  part: NodeFiles,
  directory: string,
): Promise<void> {
  for (const { folder, info } of partsOf(directory, [part])) {
    disk.makeDirectory(folder)
    for (const { number, bytes } of info.sstables) {
      const path = sstablePath(folder, number)
      if (disk.exists(path)) throw new Error(`Another backup is being written to ${directory}`)
      const file = disk.appendFile(path)
      const name: Parameters = [...tag, ["table", String(info.table.id)], ["number", String(number)]]
      await fetchFile(target, name, bytes, file).finally(() => file.close())
      if (hasLaterFormat(info)) await compareFile(target, name, disk, path)
    }
    for (const path of [folder, dirname(folder)]) await syncDirectory(disk, path)
  }
}

async function fetchFile(target: Target, name: Parameters, bytes: number, file: AppendFile): Promise<void> {
  while (file.size < bytes) {
    const { base64 } = await askNode(target, "backupread", [...name, ["at", String(file.size)]])
    // The file is truncated, which its check reports.
    if (base64 === "") break
    file.write(Buffer.from(base64 as string, "base64"))
  }
  await syncFile(file)
}

/** The node's check holds for the copy only if both have the same bytes. */
async function compareFile(target: Target, name: Parameters, disk: Disk, path: string): Promise<void> {
  const copy = disk.readFile(path)
  try {
    if (copy.size === 0) return
    const { sha256 } = await askNode(target, "backupread", [...name, ["at", "0"], ["digest", String(copy.size)]])
    if (sha256 !== (await digestOf(copy, 0, copy.size)))
      throw new Error(`${path} differs from the node's file: try again`)
  } finally {
    copy.close()
  }
}

/** A copy of a later format may be truncated only if its node has reported the loss. */
function checkSizes(disk: Disk, directory: string, { nodes }: BackupManifest): void {
  for (const { folder, info } of partsOf(directory, nodes).filter((part) => hasLaterFormat(part.info))) {
    for (const { number, bytes } of info.sstables.filter(({ lost }) => lost === undefined)) {
      const path = sstablePath(folder, number)
      const copy = disk.readFile(path)
      const { size } = copy
      copy.close()
      if (size !== bytes) throw new Error(`${path} has ${size} of ${bytes} bytes: try again`)
    }
  }
}
