// The commit log's file format. Integers are big-endian. Each segment is a file `<segment, ten digits>.log`:
//
//   segment header
//   0       u32  magic           "BLVs"
//   4       u8   version         2
//   5       u24  owner           a hash of the node's host id, or 0 if none is recorded
//   8       u32  segment         increases over the lifetime of the data directory
//   12      u32  generation      taken from the clock when the log was opened
//   16      u32  previous        the previous segment written by this process, or 0
//   20      u32  previousBytes   where that segment's chunks end; if it is shorter, its tail was lost
//   24      u32  crc             of the preceding bytes
//
// The header is followed by chunks. A chunk holds the records of one event loop iteration and is written in one call:
//
//   0       u32  magic           "BLVc"
//   4       u32  segment         as in the segment header, so that stale chunks in a recycled file are not accepted
//   8       u32  generation      likewise
//   12      u32  offset          of this chunk in the file
//   16      u32  length          of the records
//   20      u32  syncedSegment   everything before (syncedSegment, syncedOffset) was durable when this was written
//   24      u32  syncedOffset
//   28      u32  crc             of the preceding 28 bytes and the records
//   32      records
//
// A chunk without records ends the segment, and the log continues in the next one. The bytes after the last chunk are
// arbitrary: preallocated zeros, or old contents of a recycled file.
//
//   record
//   0       u32  size            of the record, including this field
//   4       u8   kind            1: mutation; 2: mutation with a deferred deletion (tables/deferred-deletions.ts)
//   5       u24  entries         the number of further mutations, which are view rows that this node stores itself
//   8       u32  obligations     the number of pending view updates for other nodes
//   12      mutation             see data/rows/mutation.ts; begins with its own size
//           mutation             × entries
//           { u32 size, bytes }  × obligations
//
// The log ends at the first chunk that is invalid or missing. If a later valid chunk shows that this position had been
// synced, the log is corrupt (CorruptFileError). Otherwise it is a torn write from a crash, and the log is truncated
// there.
//
// This is version 2, whose earliest writers produced no records of kind 2. Version 1 had no generation and is rejected.
// testdata/commit-log.hex is an annotated example.
//
// Drawbacks: after a crash, corruption of the last synced chunk can look like a torn write; a record cannot be
// found without reading its chunk; and one flipped bit loses all records of a chunk.
import { Buffer, crc32 } from "../../runtime/pure.ts"
import { ByteReader } from "../../data/support/bytes.ts"

export const COMMIT_LOG_VERSION = 2
export const SEGMENT_MAGIC = 0x424c5673
export const CHUNK_MAGIC = 0x424c5663
export const SEGMENT_HEADER_BYTES = 28
export const CHUNK_HEADER_BYTES = 32
export const RECORD_HEADER_BYTES = 12
export const RECORD_KIND = { mutation: 1, largeDeletion: 2 } as const
export type RecordKind = (typeof RECORD_KIND)[keyof typeof RECORD_KIND]

const SEGMENT_CRC_AT = 24
const CHUNK_CRC_AT = 28

export interface SegmentHeader {
  readonly owner: number
  readonly segment: number
  readonly generation: number
  /** The previous segment written by the same process, or 0 if there is none. */
  readonly previous: number
  readonly previousBytes: number
}

/** The position up to which the log was durable when a chunk was written. Stored in the chunk's header. */
export interface SyncedThrough {
  readonly segment: number
  readonly offset: number
}

export function segmentName(segment: number): string {
  return `${String(segment).padStart(10, "0")}.log`
}
/** Returns the file name of a spare: a released segment that is kept for reuse. */
export function spareName(segment: number): string {
  return `${String(segment).padStart(10, "0")}.spare`
}
/** Returns the segment number in a file name, or null if the file is not a segment. */
export function segmentOfName(name: string): number | null {
  return /^\d{10}\.log$/.test(name) ? Number(name.slice(0, 10)) : null
}
export function isSpareName(name: string): boolean {
  return /^\d{10}\.spare$/.test(name)
}

/** Returns the `owner` of a node's segments, which is never 0. */
export function ownerTagOf(hostId: string): number {
  return 1 + (crc32(Buffer.from(hostId)) % 0xffffff)
}

export function encodeSegmentHeader({ owner, segment, generation, previous, previousBytes }: SegmentHeader): Buffer {
  const header = Buffer.alloc(SEGMENT_HEADER_BYTES)
  header.writeUInt32BE(SEGMENT_MAGIC, 0)
  header[4] = COMMIT_LOG_VERSION
  header.writeUIntBE(owner, 5, 3)
  header.writeUInt32BE(segment, 8)
  header.writeUInt32BE(generation, 12)
  header.writeUInt32BE(previous, 16)
  header.writeUInt32BE(previousBytes, 20)
  header.writeUInt32BE(crc32(header.subarray(0, SEGMENT_CRC_AT)), SEGMENT_CRC_AT)
  return header
}

/**
 * Decodes the segment header at the start of `bytes`. Returns null if it is invalid or belongs to another segment.
 * Throws CorruptionError for an unsupported version.
 */
export function decodeSegmentHeader(bytes: Buffer, segment: number): SegmentHeader | null {
  if (bytes.length < SEGMENT_HEADER_BYTES || bytes.readUInt32BE(0) !== SEGMENT_MAGIC) return null
  // Version 1 had its CRC four bytes earlier.
  const isOlder = bytes[4] === 1 && bytes.readUInt32BE(20) === crc32(bytes.subarray(0, 20))
  const isWhole = isOlder || bytes.readUInt32BE(SEGMENT_CRC_AT) === crc32(bytes.subarray(0, SEGMENT_CRC_AT))
  if (!isWhole || bytes.readUInt32BE(8) !== segment) return null
  if (bytes[4] !== COMMIT_LOG_VERSION)
    new ByteReader(bytes, 4).fail(`commit log version ${COMMIT_LOG_VERSION}, found ${bytes[4] as number}`)
  return {
    owner: bytes.readUIntBE(5, 3),
    segment,
    generation: bytes.readUInt32BE(12),
    previous: bytes.readUInt32BE(16),
    previousBytes: bytes.readUInt32BE(20),
  }
}

/** Fills in the header of the chunk in `buffer[0, length)`. The first CHUNK_HEADER_BYTES bytes are reserved for it. */
export function sealChunk(
  buffer: Buffer,
  length: number,
  segment: number,
  generation: number,
  offset: number,
  synced: SyncedThrough,
): void {
  buffer.writeUInt32BE(CHUNK_MAGIC, 0)
  buffer.writeUInt32BE(segment, 4)
  buffer.writeUInt32BE(generation, 8)
  buffer.writeUInt32BE(offset, 12)
  buffer.writeUInt32BE(length - CHUNK_HEADER_BYTES, 16)
  buffer.writeUInt32BE(synced.segment, 20)
  buffer.writeUInt32BE(synced.offset, 24)
  buffer.writeUInt32BE(chunkCrc(buffer, 0, length), CHUNK_CRC_AT)
}

export function syncedThroughOf(bytes: Buffer, chunk: number): SyncedThrough {
  return { segment: bytes.readUInt32BE(chunk + 20), offset: bytes.readUInt32BE(chunk + 24) }
}

function chunkCrc(bytes: Buffer, from: number, to: number): number {
  return crc32(bytes.subarray(from + CHUNK_HEADER_BYTES, to), crc32(bytes.subarray(from, from + CHUNK_CRC_AT)))
}

/** Returns the end of the valid chunk that starts at `at`, or 0 if there is none. A null `generation` matches any. */
export function chunkEnd(bytes: Buffer, at: number, segment: number, generation: number | null): number {
  const end = uncheckedChunkEnd(bytes, at, segment, generation)
  return end === 0 || chunkCrc(bytes, at, end) !== bytes.readUInt32BE(at + CHUNK_CRC_AT) ? 0 : end
}

/** Like chunkEnd, for a chunk whose CRC has already been checked. Skipping it saves half a second per 500 MiB. */
export function uncheckedChunkEnd(bytes: Buffer, at: number, segment: number, generation: number | null): number {
  if (at + CHUNK_HEADER_BYTES > bytes.length) return 0
  if (
    bytes.readUInt32BE(at) !== CHUNK_MAGIC ||
    bytes.readUInt32BE(at + 4) !== segment ||
    bytes.readUInt32BE(at + 12) !== at
  )
    return 0
  if (generation !== null && bytes.readUInt32BE(at + 8) !== generation) return 0
  const end = at + CHUNK_HEADER_BYTES + bytes.readUInt32BE(at + 16)
  return end > bytes.length ? 0 : end
}

/** Returns the offset of the next valid chunk after `at`, or -1. */
export function findChunk(bytes: Buffer, at: number, segment: number, generation: number | null): number {
  const magic = Buffer.alloc(4)
  magic.writeUInt32BE(CHUNK_MAGIC, 0)
  for (
    let candidate = bytes.indexOf(magic, at + 1);
    candidate !== -1;
    candidate = bytes.indexOf(magic, candidate + 1)
  ) {
    if (chunkEnd(bytes, candidate, segment, generation) !== 0) return candidate
  }
  return -1
}
