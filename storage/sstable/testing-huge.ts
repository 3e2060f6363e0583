// Turns a small SSTable into a huge sparse one, for tests and benchmarks that lack the disk space for a real one. The
// summary and the filter directory are padded to the size that they would have in a file full of small rows. The
// padding entries precede the real ones and point to no real data, so the real rows are found at the very end of the
// index.
import { Buffer } from "../../runtime/pure.ts"
import {
  FILTER_ENTRY_BYTES,
  FILTER_PARTITIONS,
  FOOTER_BYTES,
  INDEX_ENTRY_BYTES,
  INDEX_FANOUT,
  type Section,
  decodeFooter,
  encodeFooter,
  encodeSection,
} from "./sstable-format.ts"

/** The stored size of a row of 236 bytes with a 10-byte key. */
const ROW_BYTES = 125
const BLOCK_BYTES = 18 * ROW_BYTES
const KEY_BYTES = 10
const ENTRY_BYTES = INDEX_ENTRY_BYTES + KEY_BYTES
const LOWEST = -0x80000000

/**
 * Returns the bytes to write at offset `at` of a sparse file that begins with `small`: the padded sections and a new
 * footer.
 */
export function hugeTail(small: Buffer, at: number): Buffer {
  const footer = decodeFooter(small.subarray(-FOOTER_BYTES), small.length)
  const content = ({ offset, length }: Section): Buffer => small.subarray(offset + 4, offset + length)
  const indexBlocks = Math.ceil(at / BLOCK_BYTES / INDEX_FANOUT)
  const summary = encodeSection(longerSummary(content(footer.summary), indexBlocks))
  const filters = Buffer.alloc(Math.ceil(at / ROW_BYTES / FILTER_PARTITIONS) * FILTER_ENTRY_BYTES)
  for (let entry = 0; entry < filters.length; entry += FILTER_ENTRY_BYTES) filters.writeInt32BE(LOWEST, entry)
  const directory = encodeSection(Buffer.concat([filters, content(footer.filterDirectory)]))
  const huge = {
    ...footer,
    blocks: footer.blocks + indexBlocks * INDEX_FANOUT,
    summary: { offset: at, length: summary.length },
    filterDirectory: { offset: at + summary.length, length: directory.length },
  }
  return Buffer.concat([summary, directory, encodeFooter(huge, at + summary.length + directory.length + FOOTER_BYTES)])
}

function longerSummary(real: Buffer, added: number): Buffer {
  const count = real.readUInt32BE(real.length - 4)
  const realEnd = real.length - 4 * (count + 1)
  const entries = Buffer.alloc(added * ENTRY_BYTES)
  const offsets = Buffer.alloc(4 * (added + count + 1))
  for (let entry = 0, at = 0; entry < added; entry++, at += ENTRY_BYTES) {
    entries.writeUInt32BE(ENTRY_BYTES, at)
    entries.writeUInt16BE(KEY_BYTES, at + 6)
    entries.writeInt32BE(LOWEST, at + 8)
    offsets.writeUInt32BE(at, 4 * entry)
  }
  for (let entry = 0; entry < count; entry++)
    offsets.writeUInt32BE(entries.length + real.readUInt32BE(realEnd + 4 * entry), 4 * (added + entry))
  offsets.writeUInt32BE(added + count, offsets.length - 4)
  return Buffer.concat([entries, real.subarray(0, realEnd), offsets])
}
