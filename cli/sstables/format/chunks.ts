// Decompresses Data.db and verifies its checksums, which are all CRC-32. No chunk is used before it is verified.
//
//   CompressionInfo.db   text codec, u32 options, { text, text } × options, u32 chunk size,
//                        [since na: u32 size from which a chunk is stored uncompressed],
//                        u64 uncompressed size, u32 chunks, u64 offset × chunks
//   Data.db              if compressed: { content, u32 checksum } × chunks
//   CRC.db               if not: u32 chunk size, u32 checksum × chunks
//   Digest.crc32         the checksum of all of Data.db, in decimal
import { crc32, inflate, lz4DecompressInto, snappyDecompress, zstdDecompress } from "../../../runtime/pure.ts"
import type { SSTableFiles } from "../files/components.ts"
import { FileError, blocksOf, contentOf, naming } from "../files/file-tree.ts"
import { Input } from "./input.ts"

type Codec = (stored: Buffer, maxBytes: number) => Buffer

const MAX_CHUNK_BYTES = 128 << 20
const LIST_BLOCK_BYTES = 16 << 10
const CODECS: ReadonlyMap<string, Codec> = new Map<string, Codec>([
  ["LZ4Compressor", lz4],
  ["SnappyCompressor", snappyDecompress],
  ["DeflateCompressor", inflate],
  ["ZstdCompressor", zstdDecompress],
  ["NoopCompressor", (stored) => stored],
])

/** Returns the uncompressed content of Data.db, which is read in blocks of `blockBytes`. */
export function openData(files: SSTableFiles, blockBytes: number): Input {
  const { path, bytes } = files.data
  const data = new Input(path, digestedBlocks(files, blockBytes), bytes)
  const list = Input.of(files.chunks, LIST_BLOCK_BYTES)
  if (!files.isCompressed) return new Input(path, plainChunks(data, list), bytes)
  const name = list.shortText()
  const codec = CODECS.get(name.replace("org.apache.cassandra.io.compress.", "")) ?? list.fail(`unknown codec ${name}`)
  for (let texts = 2 * list.uint32(); texts > 0; texts--) list.shortText()
  const chunkBytes = chunkSize(list)
  const plainFromBytes = files.version.startsWith("m") ? Infinity : list.uint32()
  const length = list.uint64()
  const decode = (stored: Buffer, left: number): Buffer =>
    // A short last chunk that is stored uncompressed has padding.
    stored.length >= plainFromBytes ? stored.subarray(0, left) : naming(files.data, () => codec(stored, chunkBytes))
  return new Input(path, compressedChunks(data, list, length, decode), length)
}

function* compressedChunks(data: Input, list: Input, length: number, decode: Codec): Generator<Buffer> {
  const count = list.uint32()
  if (list.remaining !== 8 * count || (count > 0 && list.uint64() !== 0)) list.fail("the list of chunks is damaged")
  let left = length
  for (let index = 1; index <= count; index++) {
    const size = (index < count ? list.uint64() - data.position : data.remaining) - 4
    if (size < 0 || size > 2 * MAX_CHUNK_BYTES) data.fail("the file does not match its CompressionInfo.db")
    const stored = data.bytes(size)
    if (crc32(stored) !== data.uint32()) data.fail(`chunk ${index} has a wrong checksum`)
    // Compaction can leave an empty chunk at the end.
    const chunk = size === 0 ? stored : decode(stored, left)
    left -= chunk.length
    if (left < 0) data.fail("the file has more data than its CompressionInfo.db says")
    if (chunk.length > 0) yield chunk
  }
  data.end()
}

function* plainChunks(data: Input, list: Input): Generator<Buffer> {
  const chunkBytes = chunkSize(list)
  for (let index = 1; data.remaining > 0; index++) {
    const chunk = data.bytes(Math.min(chunkBytes, data.remaining))
    if (crc32(chunk) !== list.uint32()) data.fail(`chunk ${index} does not have the checksum in CRC.db`)
    yield chunk
  }
  // The checksum of an empty chunk is 0.
  while (list.remaining > 0) if (list.uint32() !== 0) data.fail("the file ends too early")
  data.end()
}

function* digestedBlocks({ data, digest }: SSTableFiles, blockBytes: number): Generator<Buffer> {
  let checksum = 0
  for (const block of blocksOf(data, blockBytes)) {
    checksum = crc32(block, checksum)
    yield block
  }
  if (digest !== null && contentOf(digest).toString().trim() !== String(checksum))
    throw new FileError(data.path, "the file does not have the checksum in Digest.crc32")
}

function chunkSize(list: Input): number {
  const bytes = list.uint32()
  return bytes > 0 && bytes <= MAX_CHUNK_BYTES ? bytes : list.fail(`the chunk size ${bytes} is out of range`)
}

function lz4(stored: Buffer, maxBytes: number): Buffer {
  const size = stored.readUInt32LE(0)
  if (size > maxBytes) throw new Error("a chunk is larger than CompressionInfo.db allows")
  const chunk = Buffer.allocUnsafe(size)
  if (size > 0) lz4DecompressInto(stored, 4, stored.length - 4, chunk, 0, size)
  return chunk
}
