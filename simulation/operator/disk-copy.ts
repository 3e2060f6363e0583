// A point-in-time copy of a node's data directory, as a volume snapshot would take it.
import type { SimulatedDisk } from "../../runtime/simulated/simulated-disk.ts"
import { DiskError } from "../../runtime/disk.ts"
import { Buffer } from "../../runtime/pure.ts"

/** Each path with its contents, parents before children. A directory has null as its contents. */
export type DiskCopy = readonly (readonly [string, Buffer | null])[]

export function copyDirectory(disk: SimulatedDisk, path: string): DiskCopy {
  try {
    return [[path, Buffer.from(disk.contents(path))]]
  } catch (error) {
    if (!(error instanceof DiskError) || error.code !== "EISDIR") throw error
    return [[path, null], ...disk.list(path).flatMap((name) => copyDirectory(disk, `${path}/${name}`))]
  }
}

/** Replaces the directory with the copy. REQUIRES: no process is using the disk. */
export function restoreDirectory(disk: SimulatedDisk, path: string, copy: DiskCopy): void {
  disk.removeTree(path)
  for (const [name, bytes] of copy) {
    if (bytes === null) disk.makeDirectory(name)
    else {
      const file = disk.appendFile(name)
      file.write(bytes)
      file.close()
    }
  }
}
