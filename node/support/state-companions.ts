// The companion of a safety record (state-files.ts) tells a file that was removed from one that was never written:
//
//   NAME.expected   An empty file, for a record whose worst content can be assumed.
//   NAME.spare      A copy, for a record whose loss stops the node. It is a remedy that needs no other replica.
//
// INVARIANT: a companion is created only once its record is durable, and a spare is removed before its record changes.
// A spare is therefore current, absent or visibly torn, and needs no sync. Every start renews the companions.
//
// Drawback: releases before 0.6.0 change a record without its spare, so only an operator may put a spare in its place.
import { type Disk, DiskError, readWhole } from "../../runtime/disk.ts"
import type { Buffer } from "../../runtime/pure.ts"
import { type Declaration, STATE_FILES, type StateFileName } from "./state-files.ts"

/** Returns the file name of the companion, or null if the file has none. */
export function companionOf(name: StateFileName): string | null {
  const declared: Declaration = STATE_FILES[name]
  if (declared.answer === "stop") return declared.isRemovable ? null : `${name}.spare`
  return declared.answer === "assume" ? `${name}.expected` : null
}

export function hasCompanion(disk: Disk, directory: string, name: StateFileName): boolean {
  const companion = companionOf(name)
  return companion !== null && disk.exists(`${directory}/${companion}`)
}

export function removeSpare(disk: Disk, directory: string, name: StateFileName): void {
  if (STATE_FILES[name].answer === "stop" && hasCompanion(disk, directory, name))
    disk.remove(`${directory}/${companionOf(name)}`)
}

/** REQUIRES: `record` is the whole file, intact and durable. */
export function renewCompanion(disk: Disk, directory: string, name: StateFileName, record: Buffer): void {
  const companion = companionOf(name)
  if (companion === null) return
  const path = `${directory}/${companion}`
  writeCompanion(disk, path, STATE_FILES[name].answer === "stop" ? record : null)
}

/** Writes a spare with this content, or an empty file if it is null. */
export function writeCompanion(disk: Disk, path: string, content: Buffer | null): void {
  try {
    if (disk.exists(path)) {
      if (content === null || readWhole(disk, path).equals(content)) return
      disk.remove(path)
    }
    const file = disk.appendFile(path)
    try {
      if (content !== null) file.write(content)
    } finally {
      file.close()
    }
  } catch (error) {
    // The record itself is safe, and its next write or the next start tries again.
    if (!(error instanceof DiskError)) throw error
  }
}
