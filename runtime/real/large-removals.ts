// Frees the space of large files on a thread of libuv's pool. The file system does that when a file loses its last name
// or descriptor, and may take a millisecond for each megabyte. So a descriptor is kept open while the name is removed.
//
// Windows cannot remove or rename the folder of an open file, and so does everything at once.
import * as fs from "node:fs"
import { IS_WINDOWS } from "./windows-files.ts"

const LARGE_BYTES = 4 << 20
/** Each waiting file keeps a descriptor. */
const MAX_WAITING = 256

const waiting: { readonly fd: number; readonly stats: fs.Stats }[] = []

export function removeFile(path: string): void {
  const fd = openIfLarge(path)
  try {
    fs.unlinkSync(path)
  } finally {
    if (fd !== null) closeFile(fd)
  }
}

export function closeFile(fd: number): void {
  const stats = IS_WINDOWS || waiting.length === MAX_WAITING ? null : unlessFailing(() => fs.fstatSync(fd))
  if (stats === null || stats.nlink > 0 || stats.size < LARGE_BYTES) fs.closeSync(fd)
  else if (waiting.push({ fd, stats }) === 1) closeNext()
}

/** The size of the removed files whose space the directory's file system is about to free. */
export function bytesBeingFreed(directory: string): number {
  if (waiting.length === 0) return 0
  const { dev } = fs.statSync(directory)
  return waiting.reduce((sum, { stats }) => sum + (stats.dev === dev ? stats.size : 0), 0)
}

/** One file at a time leaves the other threads to syncs. An error concerns only data that is gone. */
function closeNext(): void {
  const [next] = waiting
  if (next === undefined) return
  fs.close(next.fd, () => {
    waiting.shift()
    closeNext()
  })
}

function openIfLarge(path: string): number | null {
  return unlessFailing(() => (IS_WINDOWS || fs.lstatSync(path).size < LARGE_BYTES ? null : fs.openSync(path, "r")))
}

/** The blocking operation that follows reports the error if it matters. */
function unlessFailing<T>(operation: () => T): T | null {
  try {
    return operation()
  } catch {
    return null
  }
}
