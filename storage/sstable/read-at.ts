// File reads whose errors include the offset.
import { DiskError, type ReadFile } from "../../runtime/disk.ts"
import type { Buffer } from "../../runtime/pure.ts"

/** Calls `ReadFile.readNow`, and adds the offset to any DiskError. */
export function readNowAt(file: ReadFile, into: Buffer, offset: number): number {
  try {
    return file.readNow(into, offset)
  } catch (error) {
    throw error instanceof DiskError ? withOffset(error, offset) : error
  }
}

export function withOffset(error: DiskError, offset: number): DiskError {
  return new DiskError(error.code, error.path, `read at offset ${offset} of`)
}
