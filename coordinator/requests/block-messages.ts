// The payloads of VERB.blocks and VERB.blocksAnswer, with which a node streams SSTable blocks (data/store/block-stream.ts).
// Big-endian. The envelope's flags give the kind of request, or the outcome.
//
//   open     u32 table, the range, u8 SSTable format, u8 1 for the first source, u8 1 to flush first
//            response: u32 segment, the range, and for each slice: u32 blocks, u32 rows, u32 size, the dictionary
//   read     u32 segment, u32 slice, u32 first block
//            response: for each block: u32 size, the stored block
//   close    u32 segment. It has no response.
//   repairs  u32 segment.
//            response: u32 slices, the i64 highest timestamp of each, and the baseline, if any (data/store/repair-baseline.ts)
import type { FileSlice, OutgoingSegment, RepairState } from "../../data/store/block-stream.ts"
import type { ByteReader, ByteWriter } from "../../data/support/bytes.ts"
import { readBaseline, writeBaseline } from "../../data/store/repair-baseline.ts"
import type { TableId } from "../../data/schema/schema.ts"
import { highOfBigInt, lowOfBigInt, toBigInt } from "../../data/support/timestamp.ts"
import { readRange, writeRange } from "../../data/ring/token.ts"
import type { TokenRange } from "../../data/ring/topology.ts"
import type { Buffer } from "../../runtime/pure.ts"

export const BLOCK_REQUEST = { open: 1, read: 2, close: 3, repairs: 4 } as const
/** A source declines a table that should be streamed as rows. Only `served` has a payload. */
export const BLOCK_OUTCOME = { served: 0, declined: 1, failed: 2 } as const

export interface OpenRequest {
  readonly table: TableId
  readonly range: TokenRange
  readonly format: number
  /** The first source chooses where the segment ends. */
  readonly isFirst: boolean
  readonly flushes: boolean
}

export interface OpenedSegment extends Pick<OutgoingSegment, "range" | "slices"> {
  readonly id: number
}

export function writeOpenRequest({ table, range, format, isFirst, flushes }: OpenRequest, out: ByteWriter): void {
  out.uint32(table)
  writeRange(range, out)
  for (const value of [format, isFirst, flushes]) out.uint8(Number(value))
}

export function readOpenRequest(reader: ByteReader): OpenRequest {
  return {
    table: reader.uint32("table"),
    range: readRange(reader),
    format: reader.uint8("format"),
    isFirst: reader.uint8("first") === 1,
    flushes: reader.uint8("flush") === 1,
  }
}

export function writeOpenedSegment({ id, range, slices }: OpenedSegment, out: ByteWriter): void {
  out.uint32(id)
  writeRange(range, out)
  for (const { blocks, rows, dictionary } of slices) {
    out.uint32(blocks)
    out.uint32(Math.min(rows, 0xffffffff))
    writeBlocks([dictionary], out)
  }
}

export function readOpenedSegment(reader: ByteReader): OpenedSegment {
  const [id, range] = [reader.uint32("segment"), readRange(reader)]
  const slices: FileSlice[] = []
  while (reader.remaining > 0)
    slices.push({ blocks: reader.uint32("blocks"), rows: reader.uint32("rows"), dictionary: readBlock(reader) })
  return { id, range, slices }
}

export function writeRepairState({ baseline, maxTimestamps }: RepairState, out: ByteWriter): void {
  out.uint32(maxTimestamps.length)
  for (const timestamp of maxTimestamps) out.timestamp(highOfBigInt(timestamp), lowOfBigInt(timestamp))
  writeBaseline(baseline, out)
}

export function readRepairState(reader: ByteReader): RepairState {
  const maxTimestamps: bigint[] = []
  for (let left = reader.uint32("slices"); left > 0; left--)
    maxTimestamps.push(toBigInt(reader.int32("timestamp"), reader.uint32("timestamp")))
  return { maxTimestamps, baseline: readBaseline(reader) }
}

export function writeBlocks(blocks: readonly Uint8Array[], out: ByteWriter): void {
  for (const block of blocks) {
    out.uint32(block.length)
    out.bytes(block)
  }
}

export function readBlocks(reader: ByteReader): Buffer[] {
  const blocks = [readBlock(reader)]
  while (reader.remaining > 0) blocks.push(readBlock(reader))
  return blocks
}

function readBlock(reader: ByteReader): Buffer {
  return reader.bytes(reader.uint32("size"), "block")
}
