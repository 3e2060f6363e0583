// The directory that holds everything one node stores:
//
//   belvedere.json          the node and cluster that own the directory, and its format
//   lock                    held while a process uses it
//   manifest                which SSTables are live (manifest.ts)
//   commitlog/NNNNNNNNNN.log
//   tables/<table id>/<number>.sst
//   tables/segments/        the commit log segments that a start expects (log/expected-segments.ts), and the
//                           manifest's witness (manifest-witness.ts)
//   tables/converted/       temporary copies for an older backup command (converted-files.ts)
//   snapshots/              snapshots.ts
//   pending-snapshots/      automatic snapshots that have failed (tables/pending-snapshots.ts)
//
// Opening fails if the directory belongs to another node or cluster, or has a newer format than this release reads.
import { Buffer } from "../../runtime/pure.ts"
import {
  type Disk,
  DiskError,
  type DiskLock,
  makeDurableDirectory,
  parentOf,
  readWhole,
  syncDirectory,
  syncFile,
} from "../../runtime/disk.ts"
import type { TableId } from "../../data/schema/schema.ts"
import { DataDirectoryError } from "./errors.ts"

/** Incremented when the previous release could misread the directory. */
export const DIRECTORY_FORMAT = 1

/** Either of these shows that a directory has a store. */
export const STORE_MARKERS = ["manifest", "belvedere.json"] as const
/** The other names that a store uses in its directory. */
export const STORE_CONTENTS = [
  "lock",
  "manifest-base",
  "commitlog",
  "tables",
  "snapshots",
  "pending-snapshots",
] as const

export function holdsStore(disk: Pick<Disk, "exists">, path: string): boolean {
  return STORE_MARKERS.some((name) => disk.exists(`${path}/${name}`))
}

/** Returns the path of an SSTable within its table's directory. */
export function sstablePath(directory: string, number: number): string {
  return `${directory}/${String(number).padStart(8, "0")}.sst`
}

/** Returns the number in a file name, or null if the file is not an SSTable. */
export function sstableOfName(name: string): number | null {
  return /^\d{8,}\.sst$/.test(name) ? Number.parseInt(name, 10) : null
}

/** The contents of belvedere.json. Serialized as JSON; property names are part of the format. */
export interface Identity {
  readonly format: number
  readonly hostId: string
  readonly clusterName: string
}

export class DataDirectory {
  readonly disk: Disk
  readonly path: string
  readonly #lock: DiskLock

  private constructor(disk: Disk, path: string, lock: DiskLock) {
    this.disk = disk
    this.path = path
    this.#lock = lock
  }

  /** Locks the directory and checks its identity file, or writes one if it is missing. Throws DataDirectoryError. */
  static async open(disk: Disk, path: string, hostId: string, clusterName: string): Promise<DataDirectory> {
    // The node has made its own directory durable, so its ancestors need no second sync.
    if (!disk.exists(parentOf(path))) await makeDurableDirectory(disk, parentOf(path))
    disk.makeDirectory(path)
    await syncDirectory(disk, parentOf(path))
    const directory = new DataDirectory(disk, path, takeLock(disk, path))
    try {
      if (disk.exists(directory.identityPath)) checkIdentity(directory, hostId, clusterName)
      else
        await writeWhole(
          disk,
          directory.identityPath,
          Buffer.from(identityText({ format: DIRECTORY_FORMAT, hostId, clusterName })),
        )
      disk.makeDirectory(directory.commitLogPath)
      disk.makeDirectory(directory.tablesPath)
      await syncDirectory(disk, path)
      return directory
    } catch (error) {
      directory.close()
      throw error
    }
  }

  get identityPath(): string {
    return `${this.path}/belvedere.json`
  }
  get manifestPath(): string {
    return `${this.path}/manifest`
  }
  get commitLogPath(): string {
    return `${this.path}/commitlog`
  }
  get tablesPath(): string {
    return `${this.path}/tables`
  }
  get expectedSegmentsPath(): string {
    return `${this.tablesPath}/segments`
  }
  get convertedPath(): string {
    return `${this.tablesPath}/converted`
  }
  get pendingSnapshotsPath(): string {
    return `${this.path}/pending-snapshots`
  }
  tablePath(table: TableId): string {
    return `${this.tablesPath}/${table}`
  }

  close(): void {
    this.#lock.release()
  }
}

function takeLock(disk: Disk, path: string): DiskLock {
  try {
    return disk.lock(`${path}/lock`)
  } catch (error) {
    if (error instanceof DiskError && error.code === "EBUSY")
      throw new DataDirectoryError("in_use", `the data directory ${path} is in use: ${error.message}`)
    throw error
  }
}

function identityText(identity: Identity): string {
  return `${JSON.stringify(identity, null, 2)}\n`
}

function checkIdentity({ disk, identityPath, path }: DataDirectory, hostId: string, clusterName: string): void {
  const identity = readIdentity(disk, identityPath)
  if (identity.format > DIRECTORY_FORMAT) {
    throw new DataDirectoryError(
      "newer_format",
      `the data directory ${path} has format ${identity.format}; this version reads up to ${DIRECTORY_FORMAT}`,
    )
  }
  if (identity.clusterName !== clusterName) {
    throw new DataDirectoryError(
      "other_cluster",
      `the data directory ${path} belongs to the cluster "${identity.clusterName}", not "${clusterName}"`,
    )
  }
  if (identity.hostId !== hostId) {
    throw new DataDirectoryError(
      "other_host",
      `the data directory ${path} belongs to the node ${identity.hostId}, not ${hostId}`,
    )
  }
}

/** Reads an identity file. Throws DataDirectoryError if its contents are invalid. */
export function readIdentity(disk: Disk, path: string): Identity {
  try {
    const value: unknown = JSON.parse(readWhole(disk, path).toString())
    if (
      typeof value === "object" &&
      value !== null &&
      "format" in value &&
      "hostId" in value &&
      "clusterName" in value
    ) {
      const { format, hostId, clusterName } = value
      if (typeof format === "number" && typeof hostId === "string" && typeof clusterName === "string")
        return { format, hostId, clusterName }
    }
  } catch (error) {
    if (!(error instanceof SyntaxError)) throw error
  }
  throw new DataDirectoryError("damaged", `${path} is not a valid identity file for a data directory`)
}

/** Removes an unneeded file and ignores disk errors. A file that remains is cleaned up at the next start. */
export function removeQuietly(disk: Disk, path: string): void {
  try {
    if (disk.exists(path)) disk.remove(path)
  } catch (error) {
    if (!(error instanceof DiskError)) throw error
  }
}

/**
 * Replaces a file atomically and durably: after a crash, the file is either the complete old version or the complete
 * new one. `beforeRename` is called just before the rename. If the promise rejects after that, either version may be on
 * disk.
 */
export async function writeWhole(
  disk: Disk,
  path: string,
  bytes: Uint8Array,
  beforeRename?: () => void,
): Promise<void> {
  const temporary = `${path}.tmp`
  const file = disk.appendFile(temporary, { truncateTo: 0 })
  try {
    file.write(bytes)
    await syncFile(file)
  } finally {
    file.close()
  }
  beforeRename?.()
  disk.rename(temporary, path)
  await syncDirectory(disk, path.slice(0, path.lastIndexOf("/")))
}
