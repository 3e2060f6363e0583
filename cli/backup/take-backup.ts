// Takes a point-in-time backup of a whole cluster.
//
// 1. Every node flushes, so that little is left to flush in step 3.
// 2. Every node holds its clients: it stops reading requests and finishes those in flight. No client can write now.
//    One node then finishes or aborts the transactions that remain.
// 3. Every node takes a snapshot. When all have done so, they resume serving clients.
// 4. The snapshots are downloaded and then removed from the nodes.
//
// A node releases its hold automatically after a few seconds. If that happens, the snapshots may be from different
// points in time, so the backup fails.
//
// Nodes that are down are left out, and the manifest records what may be missing. No step needs the metadata log (the
// Raft log of schema and membership changes), so a backup does not need a majority of the nodes.
import { closeSync, existsSync, fsyncSync, mkdirSync, openSync, readdirSync, renameSync, writeFileSync } from "node:fs"
import { open } from "node:fs/promises"
import { dirname } from "node:path"
import { canonicalJson } from "../../data/canonical-json.ts"
import { IS_WINDOWS, retryWhileBusy } from "../../runtime/real/windows-files.ts"
import { sstablePath } from "../../storage/directory/data-directory.ts"
import { type Parameters, type Target, askNode } from "../../node/admin/admin-client.ts"
import { type BackupGaps, gapsOf, mergeAdjacentRanges } from "../../node/admin/backup-gaps.ts"
import {
  type BackupManifest,
  type NodeBackup,
  type NodeFiles,
  formatOf,
  manifestPath,
  partsOf,
} from "../../node/admin/backup-manifest.ts"
import type { BackupRing, RingMember } from "../../node/admin/backup-ring.ts"
import { reachableNodes } from "./reachable-nodes.ts"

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
  const { targets, isPartial } = await reachableNodes(endpoints)
  // Only the owner gets access, because the directory will hold all data and all password hashes.
  mkdirSync(directory, { recursive: true, mode: 0o700 })
  const partial: Parameters = isPartial ? [["partial", ""]] : []
  const tag: Parameters = [["tag", `backup-${Date.now()}-${process.pid}`], ...partial]
  const everywhere = (verb: string) => allAfterSettling(targets.map((target) => askNode(target, verb, tag)))
  await everywhere("flush")
  try {
    const heldAtMs = Date.now()
    const hasTransactions = (await everywhere("backuphold")).some((held) => held["hasTransactions"] === true)
    const unfinished = hasTransactions
      ? ((await askNode(targets[0] as Target, "backupdrain", tag))["unfinished"] as string[])
      : []
    const parts = (await everywhere("backupsnapshot")) as unknown as [NodeBackup, ...NodeBackup[]]
    await everywhere("backuprelease")
    const heldMs = Date.now() - heldAtMs
    checkOneCluster(parts, isPartial)
    const ring = isPartial ? agreedRing(parts) : null
    const sizes = await allAfterSettling(
      parts.map((part, index) => fetchPart(targets[index] as Target, tag, part, directory)),
    )
    const [{ schema, roles }] = parts
    const nodes = parts.map((part) => filesOf(part, ring))
    const gaps =
      ring === null
        ? null
        : gapsOf(
            ring,
            parts.map(({ hostId }) => hostId),
            unfinished,
          )
    const format = formatOf(schema, gaps !== null)
    const manifest = { format, takenAt: new Date(heldAtMs).toISOString(), schema, roles, nodes }
    writeManifest(directory, gaps === null ? manifest : { ...manifest, gaps })
    return { bytes: sizes.reduce((sum, size) => sum + size), heldMs, nodes: parts.length, gaps }
  } finally {
    for (const verb of ["backuprelease", "clearsnapshot"]) await everywhere(verb).catch(() => undefined)
  }
}

/**
 * Like Promise.all, but waits for every promise to settle before it rejects, so that the caller's cleanup cannot race
 * with work that is still running.
 */
async function allAfterSettling<T>(work: readonly Promise<T>[]): Promise<T[]> {
  await Promise.allSettled(work)
  return Promise.all(work)
}

function checkOneCluster(parts: readonly NodeBackup[], isPartial: boolean): void {
  const asked = parts.map(({ hostId }) => hostId)
  const other = parts.find(
    ({ members }) =>
      !asked.every((hostId) => members.includes(hostId)) || (!isPartial && members.length !== asked.length),
  )
  if (other !== undefined)
    throw new Error(`--hosts must name each of the ${other.members.length} nodes of one cluster once`)
  if (new Set(parts.map(({ schema }) => canonicalJson(schema))).size > 1)
    throw new Error("The schema was being changed: try again")
}

function agreedRing(parts: readonly NodeBackup[]): BackupRing {
  const [ring, ...others] = parts.flatMap((part) => part.ring ?? [])
  if (ring === undefined) throw new Error("A backup with nodes down requires at least one upgraded node that is up")
  if (others.some((other) => canonicalJson(other) !== canonicalJson(ring))) {
    throw new Error("The nodes disagree about range ownership: try again")
  }
  return ring
}

/**
 * Builds a node's manifest entry. `ring` is null unless nodes are down. If they are, and a range movement is in
 * progress, the entry also lists the ranges that the node owns, and a restore skips its rows outside them.
 */
function filesOf({ hostId, tables }: NodeBackup, ring: BackupRing | null): NodeFiles {
  if (ring?.isMoving !== true) return { hostId, tables }
  const { node } = ring.members.find((member) => member.hostId === hostId) as RingMember
  const ownedRanges = ring.keyspaces.flatMap(({ name, ranges }) =>
    mergeAdjacentRanges(ranges.filter(({ write }) => write.includes(node))).map((range) => ({
      keyspace: name,
      ...range,
    })),
  )
  return { hostId, tables, ownedRanges }
}

/** Downloads one node's snapshot. Resolves with its size in bytes once the files are synced to disk. */
async function fetchPart(target: Target, tag: Parameters, part: NodeBackup, directory: string): Promise<number> {
  let total = 0
  for (const { folder, info } of partsOf(directory, [part])) {
    mkdirSync(folder, { recursive: true })
    for (const { number, bytes } of info.sstables) {
      await fetchFile(
        target,
        [...tag, ["table", String(info.table.id)], ["number", String(number)]],
        bytes,
        sstablePath(folder, number),
      )
      total += bytes
    }
    for (const path of [folder, dirname(folder)]) syncDirectory(path)
  }
  return total
}

async function fetchFile(target: Target, name: Parameters, bytes: number, path: string): Promise<void> {
  const file = await open(path, "wx")
  try {
    for (let at = 0; at < bytes;) {
      const piece = Buffer.from(
        (await askNode(target, "backupread", [...name, ["at", String(at)]]))["base64"] as string,
        "base64",
      )
      if (piece.length === 0) throw new Error(`${path}: the node's file ends after ${at} of ${bytes} bytes`)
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
