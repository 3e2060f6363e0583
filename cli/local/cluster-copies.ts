// Snapshots and forks of a whole local cluster. `belvedere cluster snapshot NAME` copies the data of all nodes, and
// `belvedere cluster fork NAME` starts a second cluster from that copy.
//
//   DATA/snapshots/NAME/node1, node2 …    the nodes' data directories at one point in time
//
// All nodes are paused while their files are copied, so a snapshot is what killing all nodes at once would have left on
// disk. It contains every acknowledged write, and each node recovers from it as it does after any crash.
//
// A fork gets a new cluster id. Its nodes still know the addresses of the original nodes, so with the old id they would
// mistake those for their peers.
import { constants, cpSync, existsSync, mkdirSync, readFileSync, readdirSync, renameSync, statSync } from "node:fs"
import { basename, resolve } from "node:path"
import { randomUUID } from "node:crypto"
import { setTimeout as sleep } from "node:timers/promises"
import { RealDisk } from "../../runtime/real/real-disk.ts"
import { IS_WINDOWS, retryWhileBusy, windowsNameFault } from "../../runtime/real/windows-files.ts"
import { fileNameFault } from "../../storage/directory/file-name.ts"
import { nodesIn } from "../../node/local/local-cluster.ts"
import type { LocalNode } from "../../node/local/local-node.ts"
import { readMembership, writeMembership } from "../../node/members/membership.ts"
import { RESERVE_FILE } from "../../node/support/disk-reserve.ts"

/** How long to wait for a process to stop on systems where /proc cannot confirm it. */
const SETTLE_MS = 50
const MAX_SETTLE_MS = 5000
/** The suffix of a directory that is still being copied. No valid snapshot name ends with it. */
const UNFINISHED = "~unfinished"

/** Throws an error for the user unless `name` is a portable file name. */
export function checkSnapshotName(name: string): void {
  const fault = fileNameFault(name, "portable") ?? (IS_WINDOWS ? windowsNameFault(name) : null)
  if (fault !== null) throw new Error(`Invalid snapshot name '${name}': ${fault}`)
}

/**
 * Pauses the running nodes and copies every node's data directory into a new snapshot. Rejects if the snapshot already
 * exists or the disk is full.
 */
export async function takeSnapshot(nodes: readonly LocalNode[], directory: string, name: string): Promise<void> {
  const target = snapshotPath(directory, name)
  if (existsSync(target)) throw new Error(`snapshot ${name} already exists: ${target}`)
  const running = nodes.filter((node) => node.process !== null && !node.isPaused)
  if (IS_WINDOWS && running.length > 0)
    throw new Error("Windows cannot pause a process: stop all nodes before taking a snapshot")
  const unfinished = target + UNFINISHED
  new RealDisk().removeTree(unfinished)
  mkdirSync(unfinished, { recursive: true })
  for (const node of running) node.pause()
  try {
    await Promise.all(running.map((node) => waitUntilStopped(node.process?.pid as number)))
    // Copy synchronously, so that no other control command can run in between.
    for (const { dataDirectory } of nodes)
      if (existsSync(dataDirectory)) copy(dataDirectory, `${unfinished}/${basename(dataDirectory)}`)
  } catch (error) {
    new RealDisk().removeTree(unfinished)
    throw error
  } finally {
    for (const node of running) node.resume()
  }
  retryWhileBusy(() => renameSync(unfinished, target))
}

/**
 * Waits until every thread of the paused process has stopped. A thread that is in the middle of a write completes the
 * write first.
 */
async function waitUntilStopped(pid: number): Promise<void> {
  const tasks = `/proc/${pid}/task`
  if (!existsSync(tasks)) return sleep(SETTLE_MS)
  const isStopped = (task: string): boolean => /^\d+ \(.*\) [TtZX]/s.test(readFileSync(`${tasks}/${task}/stat`, "utf8"))
  for (let left = MAX_SETTLE_MS; !readdirSync(tasks).every(isStopped); left--) {
    if (left === 0) throw new Error(`process ${pid} did not pause in time`)
    await sleep(1)
  }
}

/** Returns the directory of a snapshot. Throws an error for the user if the name is invalid. */
export function snapshotPath(directory: string, name: string): string {
  checkSnapshotName(name)
  return `${directory}/snapshots/${name}`
}

/** Lists the names of the snapshots, skipping unfinished copies and files that the user has put there. */
export function snapshotsOf(directory: string): string[] {
  const isSnapshot = (name: string): boolean => {
    if (fileNameFault(name, "portable") !== null) return false
    const path = snapshotPath(directory, name)
    return statSync(path, { throwIfNoEntry: false })?.isDirectory() === true && nodesIn(path).length > 0
  }
  return existsSync(`${directory}/snapshots`) ? readdirSync(`${directory}/snapshots`).filter(isSnapshot) : []
}

/**
 * Copies a snapshot to `target`, as a data directory for `belvedere start` with a new cluster id. Resolves with the
 * numbers of its nodes. Error messages are meant for the user.
 */
export async function copySnapshot(directory: string, name: string, target: string): Promise<number[]> {
  const source = snapshotPath(directory, name)
  const all = snapshotsOf(directory)
  if (!all.includes(name)) {
    throw new Error(
      `there is no snapshot ${name} of ${directory}${all.length === 0 ? "" : `; the snapshots are ${all.join(", ")}`}`,
    )
  }
  if (existsSync(target))
    throw new Error(
      `${target} already exists: \`belvedere start --data\` starts the cluster in it, and --into names another directory for the fork`,
    )
  const unfinished = target + UNFINISHED
  new RealDisk().removeTree(unfinished)
  copy(source, unfinished)
  const disk = new RealDisk()
  const clusterId = randomUUID()
  const nodes = nodesIn(unfinished).map((number) => `node${number}`)
  for (const node of nodes) {
    const membership = readMembership(disk, `${unfinished}/${node}`)
    // A node that had not joined yet has no cluster id to change. It joins through its seeds when the fork starts.
    if (membership === null) continue
    await writeMembership(disk, `${unfinished}/${node}`, { ...membership, state: { ...membership.state, clusterId } })
  }
  retryWhileBusy(() => renameSync(unfinished, target))
  return nodesIn(target)
}

function copy(from: string, to: string): void {
  // Skip lock files, which belong to the running processes, and the reserve, which each node rebuilds. Use copy-on-write
  // clones if the file system supports them.
  const reserve = resolve(from, RESERVE_FILE)
  const filter = (path: string): boolean =>
    path === from || (resolve(path) !== reserve && !/(^|[/\\.])lock(\.takeover)?$/.test(path))
  cpSync(from, to, { recursive: true, mode: constants.COPYFILE_FICLONE, filter })
}
