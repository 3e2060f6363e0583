// Implements Disk.resizeFiller. Node.js has no fallocate, so the space is taken by writing. The bytes are random,
// because a file system that compresses would store zeros in no space.
import { randomBytes } from "node:crypto"
import * as fs from "node:fs"
import { DISK_FULL_CODES } from "../disk.ts"

const PIECE_BYTES = 1 << 20

let piece: Buffer | null = null

export function resizeFiller(path: string, byBytes: number): number {
  if (byBytes < 0) fs.truncateSync(path, sizeOf(path) + byBytes)
  try {
    for (let left = byBytes; left > 0; left -= PIECE_BYTES)
      fs.appendFileSync(path, (piece ??= randomBytes(PIECE_BYTES)).subarray(0, left))
  } catch (error) {
    if (!DISK_FULL_CODES.has((error as NodeJS.ErrnoException).code ?? null)) throw error
  }
  return sizeOf(path)
}

function sizeOf(path: string): number {
  return fs.statSync(path, { throwIfNoEntry: false })?.size ?? 0
}
