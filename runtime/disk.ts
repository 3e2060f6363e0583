// The interface to the file system, implemented by the real disk and by the simulator. Paths use "/" and are absolute
// or relative to the working directory. Every call may throw or report a DiskError.
//
// There are two kinds of crash. A `kill` of the process preserves everything that `write` has accepted. A `powerLoss`
// preserves only what a completed `sync` (for file content) or `syncDirectory` (for file names) has covered.
import { completed } from "./completed.ts"
import { Buffer } from "./pure.ts"

/** A failed disk operation. `code` is the errno name, such as ENOENT, EEXIST, ENOSPC or EIO. */
export class DiskError extends Error {
  override readonly name = "DiskError"
  readonly code: string
  readonly path: string
  constructor(code: string, path: string, operation: string) {
    super(`${operation} ${path}: ${code}`)
    this.code = code
    this.path = path
  }
}

export const DISK_FULL_CODES: ReadonlySet<string | null> = new Set(["ENOSPC", "EDQUOT"])

export function isDiskFull(error: unknown): boolean {
  return error instanceof DiskError && DISK_FULL_CODES.has(error.code)
}

export type DiskDone = (error: DiskError | null) => void

/** An append-only file. */
export interface AppendFile {
  /** The current size in bytes, including the content that existed when the file was opened. */
  readonly size: number
  /**
   * Passes the bytes to the operating system before returning, so the caller may reuse `bytes`. After a short write it
   * writes the remainder or throws.
   */
  write(bytes: Uint8Array): void
  /** Calls `done` once everything written before this call is on the disk (fdatasync). Never blocks. */
  sync(done: DiskDone): void
  close(): void
}

/** A file written at arbitrary offsets, so that it can be reused without growing. Used for commit log segments. */
export interface WriteFile {
  /** The current size in bytes. */
  readonly size: number
  /**
   * Writes the bytes at offset `at`, which must not be past the end of the file, and passes them to the operating
   * system before returning. If it throws, any part of them may have been written. Overwriting existing bytes allocates
   * no space, so it never fails with ENOSPC.
   */
  write(bytes: Uint8Array, at: number): void
  /** Calls `done` once everything written before this call is on the disk (fdatasync). Never blocks. */
  sync(done: DiskDone): void
  close(): void
}

/** A read-only file. */
export interface ReadFile {
  readonly size: number
  /**
   * Synchronously reads up to `into.length` bytes at offset `at`. Returns the count, which is smaller only at the end
   * of the file.
   */
  readNow(into: Uint8Array, at: number): number
  read(into: Uint8Array, at: number, done: (error: DiskError | null, count: number) => void): void
  close(): void
}

export interface DiskLock {
  release(): void
}

export interface AppendOptions {
  /** Truncates the file first. */
  readonly truncateTo?: number
  /** The permissions of a new file, before the umask. By default, other users get no access. */
  readonly mode?: number
}

export interface Disk {
  /** Opens a file for appending, creating it if it is missing. */
  appendFile(path: string, options?: AppendOptions): AppendFile
  /** Opens a file for writing at arbitrary offsets. Creates it if it is missing, and keeps any existing content. */
  writeFile(path: string): WriteFile
  /** Opens a file for reading. Throws ENOENT if it is missing. */
  readFile(path: string): ReadFile
  exists(path: string): boolean
  /** Returns the available space of the file system that holds this directory. */
  freeBytes(directory: string): number
  /**
   * Grows or shrinks a file whose only purpose is to occupy space, and returns its size. It grows as far as there is
   * room, and a missing file counts as empty. REQUIRES: no other method is called with this path.
   */
  resizeFiller(path: string, byBytes: number): number
  /** Returns the sorted names in the directory. Throws ENOENT if it is missing. */
  list(directory: string): string[]
  /** Creates the directory and its parents. Does nothing if it exists. */
  makeDirectory(path: string): void
  /** Replaces `to` atomically. REQUIRES, for Windows: `to` is not open, and neither is any file below `from`. */
  rename(from: string, to: string): void
  /** Creates a hard link. Throws EEXIST if `to` exists. */
  link(from: string, to: string): void
  /** Removes a file. Throws ENOENT if it is missing. */
  remove(path: string): void
  /** Removes a directory recursively. Does nothing if it is missing. */
  removeTree(path: string): void
  /** Makes the names in the directory durable. */
  syncDirectory(path: string, done: DiskDone): void
  /**
   * Acquires the lock file for this process. If a live process holds it, throws a DiskError EBUSY whose message names
   * that process id if it is known. A lock left by a dead process is taken over.
   */
  lock(path: string): DiskLock
}

export function readWhole(disk: Disk, path: string): Buffer {
  const file = disk.readFile(path)
  try {
    const bytes = Buffer.allocUnsafe(file.size)
    return bytes.subarray(0, file.readNow(bytes, 0))
  } finally {
    file.close()
  }
}

/** Rejects with DiskError. */
export function syncFile(file: Pick<AppendFile, "sync">): Promise<void> {
  return completed((done) => file.sync(done))
}

/**
 * Makes durable what an earlier process has left in the file between the offsets `from` and `to`. It writes those bytes
 * again, because after a failed sync the operating system may consider pages clean that never reached the disk.
 * Rejects with DiskError.
 */
export async function syncInherited(disk: Disk, path: string, from: number, to: number): Promise<void> {
  const file = disk.writeFile(path)
  try {
    try {
      if (from < to) file.write(readWhole(disk, path).subarray(from, to), from)
    } catch (error) {
      // A copy-on-write file system needs room even for an overwrite, and a node must start on a full disk.
      if (!isDiskFull(error)) throw error
    }
    await syncFile(file)
  } finally {
    file.close()
  }
}

/** Rejects with DiskError. */
export function syncDirectory(disk: Disk, path: string): Promise<void> {
  return completed((done) => disk.syncDirectory(path, done))
}

/**
 * Creates the directory if it is missing, and syncs it and its ancestors, which a killed process may have created without
 * syncing them. The whole path then survives a power loss. Rejects with DiskError.
 */
export async function makeDurableDirectory(disk: Disk, path: string): Promise<void> {
  disk.makeDirectory(path)
  await syncDirectory(disk, path)
  for (let child = path; child !== parentOf(child); child = parentOf(child)) {
    try {
      await syncDirectory(disk, parentOf(child))
    } catch (error) {
      // This user may not list the ancestor, or it is on another file system that is read-only or has no such sync.
      if (!(error instanceof DiskError) || !["EACCES", "EINVAL", "EROFS"].includes(error.code)) throw error
    }
  }
}

/** Makes the files of a directory durable, with their names and its own. Rejects with DiskError. */
export async function syncFilesIn(disk: Disk, directory: string, paths: readonly string[]): Promise<void> {
  if (paths.length === 0) return
  for (const path of paths) {
    const file = disk.appendFile(path)
    await syncFile(file).finally(() => file.close())
  }
  for (const each of [directory, parentOf(directory)]) await syncDirectory(disk, each)
}

export function parentOf(path: string): string {
  const slash = path.lastIndexOf("/")
  return slash < 0 ? "." : path.slice(0, Math.max(slash, 1))
}

/** Runs work that may be left undone. Returns false if it throws DiskError. */
export function attemptOnDisk(work: () => unknown): boolean {
  try {
    work()
    return true
  } catch (error) {
    if (!(error instanceof DiskError)) throw error
    return false
  }
}
