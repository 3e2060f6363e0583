// Copies of a local cluster's whole data: `belvedere cluster snapshot NAME`, and `fork NAME`, which starts a second cluster on one.
//
//   DATA/snapshots/NAME/node1, node2 …    as the nodes' directories were at one moment
//
// All nodes are paused while their files are copied. So a copy is what a kill of all of them would have left: everything that was
// acknowledged is in it, and each node finds its way from there, as after any kill.
//
// A fork is a cluster of its own: its members have another cluster id. With the old one they would take the nodes of the first
// cluster, whose addresses they know, for each other.
import {
  constants,
  cpSync,
  existsSync,
  mkdirSync,
  readFileSync,
  readdirSync,
  renameSync,
  rmSync,
  statSync,
} from "node:fs"
import { basename } from "node:path"
import { randomUUID } from "node:crypto"
import { setTimeout as sleep } from "node:timers/promises"
import { RealDisk } from "../../runtime/real/real-disk.ts"
import { fileNameFault } from "../../storage/directory/file-name.ts"
import { DEFAULTS } from "../../node/settings/config.ts"
import { addressAfter, canBind, nodesIn } from "../../node/local/local-cluster.ts"
import type { LocalNode } from "../../node/local/local-node.ts"
import { readMembership, writeMembership } from "../../node/members/membership.ts"

/** Where nobody tells whether a process stands still. */
const SETTLE_MS = 50
const MAX_SETTLE_MS = 5000
/** Ends the name of a copy that is being made, and that of no snapshot. */
const UNFINISHED = "~unfinished"

/** Throws an Error for the user. */
export function checkSnapshotName(name: string): void {
  const fault = fileNameFault(name, "portable")
  if (fault !== null) throw new Error(`Invalid snapshot name '${name}': ${fault}`)
}

/** Rejects with an Error when there is one of this name, or the disk has no room for it. */
export async function takeSnapshot(nodes: readonly LocalNode[], directory: string, name: string): Promise<void> {
  const target = snapshotPath(directory, name)
  if (existsSync(target)) throw new Error(`there is a snapshot ${name} already: ${target}`)
  const unfinished = target + UNFINISHED
  rmSync(unfinished, { recursive: true, force: true })
  mkdirSync(unfinished, { recursive: true })
  const running = nodes.filter((node) => node.process !== null && !node.isPaused)
  for (const node of running) node.pause()
  try {
    await Promise.all(running.map((node) => standsStill(node.process?.pid as number)))
    // At once, so that no other command comes in between.
    for (const { dataDirectory } of nodes)
      if (existsSync(dataDirectory)) copy(dataDirectory, `${unfinished}/${basename(dataDirectory)}`)
  } catch (error) {
    rmSync(unfinished, { recursive: true, force: true })
    throw error
  } finally {
    for (const node of running) node.resume()
  }
  renameSync(unfinished, target)
}

/** A thread that is writing when its process is told to stop ends the write first. */
async function standsStill(pid: number): Promise<void> {
  const tasks = `/proc/${pid}/task`
  if (!existsSync(tasks)) return sleep(SETTLE_MS)
  const isStill = (task: string): boolean => /^\d+ \(.*\) [TtZX]/s.test(readFileSync(`${tasks}/${task}/stat`, "utf8"))
  for (let left = MAX_SETTLE_MS; !readdirSync(tasks).every(isStill); left--) {
    if (left === 0) throw new Error(`process ${pid} does not stand still`)
    await sleep(1)
  }
}

/** Throws an Error for the user when the name is invalid. */
export function snapshotPath(directory: string, name: string): string {
  checkSnapshotName(name)
  return `${directory}/snapshots/${name}`
}

/** Without unfinished copies and the user's own files. */
function snapshotsOf(directory: string): string[] {
  const isSnapshot = (name: string): boolean => {
    if (fileNameFault(name, "portable") !== null) return false
    const path = snapshotPath(directory, name)
    return statSync(path, { throwIfNoEntry: false })?.isDirectory() === true && nodesIn(path).length > 0
  }
  return existsSync(`${directory}/snapshots`) ? readdirSync(`${directory}/snapshots`).filter(isSnapshot) : []
}

/** Makes a data directory for `belvedere start` from a snapshot. Resolves with the numbers of its nodes. Throws an Error for the user. */
export async function copySnapshot(directory: string, name: string, target: string): Promise<number[]> {
  const source = snapshotPath(directory, name)
  const all = snapshotsOf(directory)
  if (!all.includes(name)) {
    throw new Error(
      `there is no snapshot ${name} of ${directory}${all.length === 0 ? "" : `; there are ${all.join(", ")}`}`,
    )
  }
  if (existsSync(target))
    throw new Error(
      `${target} exists already: \`belvedere start --data\` starts what is in it, and --into makes the fork elsewhere`,
    )
  const unfinished = target + UNFINISHED
  rmSync(unfinished, { recursive: true, force: true })
  copy(source, unfinished)
  const disk = new RealDisk()
  const clusterId = randomUUID()
  const nodes = nodesIn(unfinished).map((number) => `node${number}`)
  for (const node of nodes) {
    const membership = readMembership(disk, `${unfinished}/${node}`)
    // One that had not joined yet joins whatever it finds.
    if (membership === null) continue
    const { state, unfinished: next } = membership
    await writeMembership(disk, `${unfinished}/${node}`, {
      ...membership,
      state: { ...state, clusterId },
      ...(next === undefined ? {} : { unfinished: { ...next, clusterId } }),
    })
  }
  renameSync(unfinished, target)
  return nodesIn(target)
}

function copy(from: string, to: string): void {
  // Locks are of processes, not of data. Where the file system can, blocks are shared until one side writes.
  const filter = (path: string): boolean => path === from || !/(^|[/\\.])lock(\.takeover)?$/.test(path)
  cpSync(from, to, { recursive: true, mode: constants.COPYFILE_FICLONE, filter })
}

export interface ClusterPlace {
  readonly firstAddress: string
  readonly nativePort: number
  readonly listenPort: number
  readonly adminPort: number
}

/** Where another cluster of so many nodes has room beside those that run: the next addresses, or the next ports where there is one address. */
export async function freePlace(nodes: number): Promise<ClusterPlace> {
  const { nativePort, listenPort, adminPort } = DEFAULTS
  const hasOwnAddresses = await canBind("127.0.0.11")
  for (let step = 1; step < 20; step++) {
    const shift = hasOwnAddresses ? 0 : 100 * step
    const firstAddress = hasOwnAddresses ? addressAfter("127.0.0.1", 10 * step) : "127.0.0.1"
    const place = {
      firstAddress,
      nativePort: nativePort + shift,
      listenPort: listenPort + shift,
      adminPort: adminPort + shift,
    }
    const ports = [place.nativePort, place.listenPort, place.adminPort]
    const wanted = Array.from({ length: nodes }, (_, node) =>
      ports.map((port) =>
        hasOwnAddresses ? ([addressAfter(firstAddress, node), port] as const) : ([firstAddress, port + node] as const),
      ),
    ).flat()
    if ((await Promise.all(wanted.map(([address, port]) => canBind(address, port)))).every(Boolean)) return place
  }
  throw new Error("no room beside the clusters that run: --first-address says where")
}
