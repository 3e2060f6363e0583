// The operating system's lock on an open file: an open file description lock on Linux, and flock on macOS. Every
// process that shares the file sees it, in any container, and it ends when the file is closed or its holder dies.
import * as fs from "node:fs"
import { createRequire } from "node:module"

interface Addon {
  tryLock(fd: number): boolean
}

let hasWarned = false

/** Opens or creates the file, and locks it. Returns its descriptor, or null if another process has it. */
export function openLocked(path: string): number | null {
  const fd = fs.openSync(path, fs.constants.O_RDWR | fs.constants.O_CREAT)
  // The holder may have replaced or removed the file before the lock was granted.
  if (tryLock(fd, path) && isFileAt(fd, path)) return fd
  fs.closeSync(fd)
  return null
}

export function isFileAt(fd: number, path: string): boolean {
  return fs.fstatSync(fd, { bigint: true }).ino === fs.statSync(path, { bigint: true, throwIfNoEntry: false })?.ino
}

/** Succeeds with a warning on a platform or file system without such locks, where only the file's content protects. */
function tryLock(fd: number, path: string): boolean {
  try {
    return (createRequire(import.meta.url)("fs-native-extensions") as Addon).tryLock(fd)
  } catch (error) {
    const { code, message } = error as NodeJS.ErrnoException
    // POSIX allows this in place of EAGAIN, and SMB uses it.
    if (code === "EACCES") return false
    if (!hasWarned)
      process.emitWarning(`${path} does not exclude other containers, because it cannot be locked: ${code ?? message}`)
    hasWarned = true
    return true
  }
}
