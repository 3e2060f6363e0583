// What storage refuses, as typed errors. Corrupt bytes are CorruptionError (data/bytes.ts) wrapped with the file's name.
import { DiskError } from "../../runtime/disk.ts"
import type { CorruptionError } from "../../data/bytes.ts"
import type { LogPosition } from "../../data/local-store.ts"
import type { TableId } from "../../data/schema.ts"

/** A mutation, a read or a file names a table that this store has not been told of. */
export class UnknownTableError extends Error {
  override readonly name = "UnknownTableError"
  readonly table: TableId
  constructor(table: TableId, where: string) {
    super(`unknown table ${table} in ${where}`)
    this.table = table
  }
}

/** The data directory does not belong to this node, or was written by a newer version. */
export class DataDirectoryError extends Error {
  override readonly name = "DataDirectoryError"
  readonly reason: "in_use" | "newer_format" | "older_format" | "other_host" | "other_cluster" | "damaged"
  constructor(reason: DataDirectoryError["reason"], message: string) {
    super(message)
    this.reason = reason
  }
}

/** A file is not what it was when it was written. Nothing is repaired: the file stays as it is for a person to look at. */
export class CorruptFileError extends Error {
  override readonly name = "CorruptFileError"
  readonly path: string
  readonly offset: number
  constructor(path: string, offset: number, what: string) {
    super(`${path} at offset ${offset}: ${what}`)
    this.path = path
    this.offset = offset
  }
  static from(path: string, error: CorruptionError, base = 0): CorruptFileError {
    return new CorruptFileError(path, base + error.offset, error.message.replace(/^at offset \d+: /, ""))
  }
}

/** The commit log could not be written or synced. From then on nothing is acknowledged until the node restarts. */
export class CommitLogError extends Error {
  override readonly name = "CommitLogError"
  readonly position: LogPosition
  constructor(position: LogPosition, cause: Error) {
    super(`commit log failed in segment ${position.segment} at offset ${position.offset}: ${cause.message}`, { cause })
    this.position = position
  }
}

/** A read began, or went on, when the files that it needs had been closed. */
export class StoreClosedError extends Error {
  override readonly name = "StoreClosedError"
}

/** The store takes no writes for now. Nothing of this one is kept; later ones may succeed. */
export class WriteRefusedError extends Error {
  override readonly name: string = "WriteRefusedError"
}

/** The disk has no room for what was to be written, or the process may not open another file. */
export class DiskFullError extends WriteRefusedError {
  override readonly name = "DiskFullError"
  readonly path: string
  constructor(cause: DiskError) {
    super(
      `${cause.code === "EMFILE" || cause.code === "ENFILE" ? "too many open files" : "no space left on the disk"}: ${cause.message}`,
      { cause },
    )
    this.path = cause.path
  }
}

/** Memtables are full, and the disk does not take them. */
export class MemtablesFullError extends WriteRefusedError {
  override readonly name = "MemtablesFullError"
  constructor(why: string) {
    super(`the memtables are full: ${why}`)
  }
}

/** Writers are slowed because compaction does not keep up, and more of them wait than can be taken in time. */
export class CompactionBehindError extends WriteRefusedError {
  override readonly name = "CompactionBehindError"
  constructor(sstables: number) {
    super(`compaction is ${sstables} SSTables behind, and writes come faster than they are admitted`)
  }
}

/** The disk refused because something is used up. It has not failed: the same may succeed later. */
export function isUsedUp(error: unknown): error is DiskError {
  return error instanceof DiskError && ["ENOSPC", "EDQUOT", "EMFILE", "ENFILE"].includes(error.code)
}

/** A table was truncated or dropped while a write to it waited. Its part was left out; that of other tables is applied. */
export class TableTruncatedError extends Error {
  override readonly name = "TableTruncatedError"
  constructor() {
    super("A table was truncated or dropped while a write to it waited")
  }
}
