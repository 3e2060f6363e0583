// Crosses every file and folder that is found on a disk with every way to harm it. No kind is named here, so a new one is
// covered as soon as a node writes it.
import type { SimulatedDisk } from "../../../runtime/simulated/simulated-disk.ts"
import { copyDirectory, restoreDirectory } from "../../../simulation/operator/disk-copy.ts"
import type { Site } from "./site.ts"

/** Contents by path, relative to a root. */
export type Files = ReadonlyMap<string, Buffer>

export const HARMS = ["flip", "shorten", "zero", "remove", "older", "peer"] as const
export type Harm = (typeof HARMS)[number]

export function filesIn(disk: SimulatedDisk, root: string): Files {
  const entries = disk.exists(root) ? copyDirectory(disk, root) : []
  return new Map(entries.flatMap(([path, bytes]) => (bytes === null ? [] : [[path.slice(root.length + 1), bytes]])))
}

const kindOf = (path: string): string => path.replaceAll(/\d+/g, "N")
const folderOf = (path: string): string => path.slice(0, path.lastIndexOf("/") + 1)

/** Draws a kind of folder, a kind of file in it, and a file, so that numerous files do not crowd out the others. */
export function drawFile(site: Site, paths: readonly string[]): string {
  const inFolder = site.pick([...Map.groupBy(paths, (path) => kindOf(folderOf(path))).values()])
  const alike = site.pick([...Map.groupBy(inFolder, kindOf).values()])
  return site.oneIn(2) ? alike.at(-1)! : site.pick(alike)
}

export interface Victim {
  readonly disk: SimulatedDisk
  readonly root: string
  readonly path: string
  /** Earlier states of the root, and the same folder of other nodes. */
  readonly older: readonly Files[]
  readonly peer: readonly Files[]
}

/** Harms the file, and returns a function that puts it back. */
export function harmFile(site: Site, victim: Victim): () => void {
  const { disk, root, path } = victim
  const [whole, before] = [`${root}/${path}`, Buffer.from(disk.contents(`${root}/${path}`))]
  const donors = (harm: "older" | "peer"): Buffer[] =>
    victim[harm].flatMap((files) =>
      [...files]
        .filter(
          ([other, bytes]) =>
            folderOf(other) === folderOf(path) && kindOf(other) === kindOf(path) && !bytes.equals(before),
        )
        .map(([, bytes]) => bytes),
    )
  const harm = site.pick(
    HARMS.filter(
      (each) => each === "remove" || (each === "older" || each === "peer" ? donors(each) : before).length > 0,
    ),
  )
  // The data comes first, and is the lesser part of a small file.
  const at = site.random.below(Math.max(1, before.length >> site.pick([0, 2, 4])))
  site.note(`FAULT ${harm} ${whole}, at byte ${at} of ${before.length}`)
  if (harm === "flip") disk.corrupt(whole, at, 1 << site.random.below(8))
  else if (harm === "shorten") disk.appendFile(whole, { truncateTo: at }).close()
  else if (harm === "zero")
    disk.contents(whole).fill(0, at, Math.min(before.length, at + site.pick([16, 4096, Infinity])))
  else replaceFile(disk, whole, harm === "remove" ? null : site.pick(donors(harm)))
  return () => replaceFile(disk, whole, before)
}

/** Draws one of the folders around the file, or returns null if it lies in the root. */
export function drawFolder(site: Site, path: string): string | null {
  const folders = [...path.matchAll(/\//g)].map(({ index }) => path.slice(0, index))
  return folders.length === 0 ? null : site.pick(folders)
}

/** Empties or replaces the folder, as if it were a volume. Returns a function that puts it back. */
export function harmFolder(site: Site, victim: Victim): () => void {
  const { disk, root, path } = victim
  const whole = `${root}/${path}`
  const before = copyDirectory(disk, whole)
  const donors = { empty: [new Map<string, Buffer>()], older: victim.older, peer: victim.peer }
  const [harm, copies] = site.pick(Object.entries(donors).filter(([, each]) => each.length > 0))
  site.note(`FAULT ${harm} folder ${whole}`)
  restoreDirectory(disk, whole, [[whole, null]])
  writeFiles(disk, root, new Map([...site.pick(copies)].filter(([name]) => name.startsWith(`${path}/`))))
  return () => restoreDirectory(disk, whole, before)
}

export function writeFiles(disk: SimulatedDisk, root: string, files: Files): void {
  for (const [path, bytes] of files) {
    disk.makeDirectory(folderOf(`${root}/${path}`).slice(0, -1))
    replaceFile(disk, `${root}/${path}`, bytes)
  }
}

export function replaceFile(disk: SimulatedDisk, path: string, bytes: Buffer | null): void {
  if (disk.exists(path)) disk.remove(path)
  if (bytes === null) return
  const file = disk.appendFile(path)
  file.write(bytes)
  file.close()
}
