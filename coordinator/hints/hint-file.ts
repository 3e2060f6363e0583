// The hint file format: the mutations for one peer, in the order in which they were written. Big-endian.
//
//   offset  field
//   0       u32  magic      "BVHT"
//   4       u16  version    2
//   6       u16  reserved   0
//   8       u32  node       the peer
//   12      i64  createdAt  microseconds since 1970, on this node's clock
//   20      u32  crc        CRC-32 of the preceding 20 bytes
//   24      records:
//
//           u32  size       number of bytes after the CRC
//           u32  crc        CRC-32 of those bytes
//           u32  epoch      metadata epoch at which the mutation was created
//           u32  writtenAt  seconds since 1970
//           mutation        mutation.ts
//
// Each sync is followed by a sync mark, which is a record of size 8:
//
//           u32  size       8
//           u32  crc
//           u32  offset     of this record, so that a copy of a mark inside a mutation does not count
//           u32  synced     the length of the file when the sync began
//
// A power loss may keep any blocks of the unsynced end. Invalid bytes are therefore corruption if a later mark covers
// them, and otherwise the end of the file. Corruption is reported with the record's offset.
//
// Versions: 1 has no marks, so every CRC mismatch in a record counts as corruption.
// testdata/hint-file.hex is an annotated example of version 2.
//
// Drawbacks: after a restart a file is delivered again from its beginning, and mutations are sent even if a later hint
// overwrites the same cells. At a start, damage that no mark covers looks like a torn end (inherited-file.ts).
import { CorruptionError } from "../../data/support/bytes.ts"
import type { Epoch } from "../../data/schema/schema.ts"
import { Buffer, crc32 } from "../../runtime/pure.ts"
import type { NodeId } from "../../runtime/network.ts"

export const HINT_HEADER_SIZE = 24
const MAGIC = 0x42564854
const HINT_VERSION = 2
export const UNMARKED_VERSION = 1
const RECORD_HEADER_SIZE = 8
const RECORD_FIELDS_SIZE = 8
export const SYNC_MARK_SIZE = RECORD_HEADER_SIZE + RECORD_FIELDS_SIZE
const MARK_PREFIX = Buffer.of(0, 0, 0, RECORD_FIELDS_SIZE)

export interface HintHeader {
  readonly version: number
  readonly node: NodeId
  readonly createdAtMicros: number
}

export interface HintRecord {
  /**
   * The metadata epoch (the version of the cluster metadata) at which the mutation was created. The hint is not
   * delivered to a table that was truncated after it.
   */
  readonly createdEpoch: Epoch
  readonly writtenAtSeconds: number
  /** A slice of the file's buffer, not a copy. */
  readonly mutation: Buffer
  /** Offset of the record after this one. */
  readonly end: number
}

export function encodeHintHeader(header: Omit<HintHeader, "version">): Buffer {
  const bytes = Buffer.alloc(HINT_HEADER_SIZE)
  bytes.writeUInt32BE(MAGIC, 0)
  bytes.writeUInt16BE(HINT_VERSION, 4)
  bytes.writeUInt32BE(header.node, 8)
  bytes.writeBigInt64BE(BigInt(header.createdAtMicros), 12)
  bytes.writeUInt32BE(crc32(bytes.subarray(0, 20)), 20)
  return bytes
}

/**
 * Returns null if a crash has torn the file before its first sync. `readFile` returns the whole file, and is called only
 * if the header is invalid. Throws CorruptionError.
 */
export function decodeHintHeader(head: Buffer, readFile: () => Buffer): HintHeader | null {
  if (head.length < HINT_HEADER_SIZE) return null
  if (head.readUInt32BE(0) !== MAGIC || crc32(head.subarray(0, 20)) !== head.readUInt32BE(20)) {
    const file = readFile()
    // The first record starts in the header's block, so a power loss cannot tear the header alone.
    if (typeof recordEnd(file, HINT_HEADER_SIZE) !== "number" && !isMarkedSynced(file, 0)) return null
    throw new CorruptionError("wrong magic or CRC in the hint file's header", 0)
  }
  const version = head.readUInt16BE(4)
  if (version > HINT_VERSION)
    throw new CorruptionError(`expected a hint file version up to ${HINT_VERSION}, found ${version}`, 4)
  return { version, node: head.readUInt32BE(8), createdAtMicros: Number(head.readBigInt64BE(12)) }
}

export function encodeHint(mutation: Buffer, createdEpoch: Epoch, writtenAtSeconds: number): Buffer {
  const bytes = Buffer.allocUnsafe(RECORD_HEADER_SIZE + RECORD_FIELDS_SIZE + mutation.length)
  bytes.writeUInt32BE(RECORD_FIELDS_SIZE + mutation.length, 0)
  bytes.writeUInt32BE(createdEpoch, 8)
  bytes.writeUInt32BE(writtenAtSeconds, 12)
  mutation.copy(bytes, 16)
  bytes.writeUInt32BE(crc32(bytes.subarray(RECORD_HEADER_SIZE)), 4)
  return bytes
}

/** Encodes the sync mark that is to be written at offset `at`. */
export function encodeSyncMark(at: number, syncedBytes: number): Buffer {
  return encodeHint(Buffer.alloc(0), at, syncedBytes)
}

/**
 * Decodes the first hint from offset `from`. Returns null at the end of the file or at a torn end. `mayHaveGaps` tells
 * that the file has sync marks, and may have met a power loss. Throws CorruptionError.
 */
export function decodeHint(file: Buffer, from: number, mayHaveGaps = false): HintRecord | null {
  for (let at = from; ;) {
    const end = recordEnd(file, at)
    if (typeof end !== "number") {
      if ((end === "short" || mayHaveGaps) && !isMarkedSynced(file, at)) return null
      throw new CorruptionError("wrong size or CRC of a hint", at)
    }
    const fields = at + RECORD_HEADER_SIZE
    if (end > fields + RECORD_FIELDS_SIZE)
      return {
        createdEpoch: file.readUInt32BE(fields),
        writtenAtSeconds: file.readUInt32BE(fields + 4),
        mutation: file.subarray(fields + RECORD_FIELDS_SIZE, end),
        end,
      }
    at = end
  }
}

/** Returns the offset after the valid records of a file with sync marks, or null if a record that was synced is damaged. */
export function tornEndOf(file: Buffer): number | null {
  let at = HINT_HEADER_SIZE
  for (let end = recordEnd(file, at); typeof end === "number"; end = recordEnd(file, at)) at = end
  return isMarkedSynced(file, at) ? null : at
}

function recordEnd(file: Buffer, at: number): number | "short" | "invalid" {
  const from = at + RECORD_HEADER_SIZE
  if (from > file.length) return "short"
  const size = file.readUInt32BE(at)
  const end = from + size
  if (end > file.length) return "short"
  return size >= RECORD_FIELDS_SIZE && crc32(file.subarray(from, end)) === file.readUInt32BE(at + 4) ? end : "invalid"
}

/** Whether a mark shows that the byte at `offset` was synced. */
function isMarkedSynced(file: Buffer, offset: number): boolean {
  for (let at = file.indexOf(MARK_PREFIX, offset); at !== -1; at = file.indexOf(MARK_PREFIX, at + 1)) {
    const isMark = typeof recordEnd(file, at) === "number" && file.readUInt32BE(at + RECORD_HEADER_SIZE) === at
    if (isMark && file.readUInt32BE(at + RECORD_HEADER_SIZE + 4) > offset) return true
  }
  return false
}
