// Replays every record of the commit log at startup, in order. REQUIRES: commit-log-scan.ts has validated the log and
// truncated any torn tail.
import { type Buffer, type MaybePromise, isPromise } from "../../runtime/pure.ts"
import type { Disk } from "../../runtime/disk.ts"
import { ByteReader, CorruptionError } from "../../data/support/bytes.ts"
import type { LogPosition } from "../../data/store/local-store.ts"
import {
  CHUNK_HEADER_BYTES,
  RECORD_HEADER_BYTES,
  RECORD_KIND,
  type RecordKind,
  SEGMENT_HEADER_BYTES,
  chunkEnd,
  findChunk,
  uncheckedChunkEnd,
} from "./commit-log-format.ts"
import { LogReader, type ScannedLog, type ScannedSegment } from "./commit-log-scan.ts"
import { CorruptFileError } from "../directory/errors.ts"

/**
 * Receives the parts of replayed records: mutations, each of which begins with its own size, and obligations (pending
 * view updates for other nodes). The bytes are valid only during the call.
 */
export interface RecordVisitor {
  mutation(bytes: Buffer, at: number, position: LogPosition, kind: RecordKind): void
  obligation(bytes: Buffer, position: LogPosition): void
  /** Called after each chunk: everything before `end` has been replayed. Returning a promise pauses the replay. */
  chunkEnds(end: LogPosition): MaybePromise<void>
}

/** Throws CorruptFileError, and any error that the visitor throws. */
export async function replayCommitLog(disk: Disk, log: ScannedLog, visitor: RecordVisitor): Promise<void> {
  const reader = new LogReader(disk)
  for (const segment of log.segments) {
    const bytes = reader.read(segment.path)
    try {
      await replaySegment(bytes, segment, visitor)
    } catch (error) {
      throw error instanceof CorruptionError ? CorruptFileError.from(segment.path, error) : error
    }
  }
}

async function replaySegment(bytes: Buffer, segment: ScannedSegment, visitor: RecordVisitor): Promise<void> {
  const { id, generation, isDamaged } = segment
  const end = isDamaged ? bytes.length : segment.end
  let at = generation === null ? findChunk(bytes, 0, id, null) : SEGMENT_HEADER_BYTES
  while (at >= 0 && at < end) {
    const next = isDamaged ? chunkEnd(bytes, at, id, generation) : uncheckedChunkEnd(bytes, at, id, generation)
    if (next === 0) {
      if (!isDamaged)
        throw new CorruptFileError(segment.path, at, "expected the commit log chunk that the startup scan found")
      at = findChunk(bytes, at, id, generation)
      continue
    }
    replayChunk(bytes, at, next, id, visitor)
    at = next
    const waiting = visitor.chunkEnds({ segment: id, offset: at })
    if (isPromise(waiting)) await waiting
  }
}

/** Passes the records of the chunk in `bytes[chunk, end)` to the visitor. */
export function replayChunk(
  bytes: Buffer,
  chunk: number,
  end: number,
  segment: number,
  visitor: Omit<RecordVisitor, "chunkEnds">,
): void {
  const position = { segment, offset: chunk }
  const reader = new ByteReader(bytes, chunk + CHUNK_HEADER_BYTES, end)
  while (reader.remaining > 0) {
    const at = reader.at
    const size = reader.uint32("record size")
    const kind = reader.uint8("record kind") as RecordKind
    // oxlint-disable-next-line typescript/no-unnecessary-condition -- The file may hold anything.
    if (kind !== RECORD_KIND.mutation && kind !== RECORD_KIND.largeDeletion)
      reader.fail(`a record kind, found ${kind as number}`)
    const entries = reader.uint8("entries") * 0x10000 + reader.uint16("entries")
    const obligations = reader.uint32("obligations")
    if (size < RECORD_HEADER_BYTES || size > end - at) reader.fail(`a record size, found ${size}`)
    // Replay the mutation, and then the view rows that it caused this node to store, which are mutations too.
    for (let left = 1 + entries; left > 0; left--) {
      const mutation = reader.at
      reader.skip(bytes.readUInt32BE(mutation), "mutation")
      visitor.mutation(bytes, mutation, position, left === 1 + entries ? kind : RECORD_KIND.mutation)
    }
    for (let left = obligations; left > 0; left--)
      visitor.obligation(reader.bytes(reader.uint32("obligation size"), "obligation"), position)
    if (reader.at !== at + size) reader.fail(`a record of ${size} bytes, found ${reader.at - at}`)
  }
}
