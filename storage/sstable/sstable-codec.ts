// Compresses and checksums SSTable blocks (sstable-format.ts), and interprets a table's `compression` option.
//
// Cassandra's `chunk_length_in_kb` is the size of a compression chunk, which is cut without regard to rows. Our blocks
// hold whole entries and are the unit that a point read decompresses and searches, so they are a quarter of that size:
// 4 KiB for the default of 16. Small blocks compress badly on their own, so LZ4 and Zstandard blocks share a dictionary,
// which is the end of the file's first block.
//
// Measured on rows of 236 bytes, half of which are random:
//
//   block size               bytes per row
//   4 KiB with dictionary    124.5
//   4 KiB without            128.0
//   8 KiB                    122.8 (a read that misses the block cache takes 1.5 times as long)
//   16 KiB                   121.6
import {
  type Buffer,
  LZ4_MAX_BYTES,
  crc32,
  deflate,
  inflate,
  lz4Compress,
  lz4CompressWith,
  lz4DecompressInto,
  snappyCompress,
  snappyDecompress,
  zstdCompress,
  zstdDecompress,
} from "../../runtime/pure.ts"
import { CorruptionError, type ByteWriter } from "../../data/support/bytes.ts"
import type { BlockCache } from "./block-cache.ts"
import { makeTimesAbsolute, makeTimesRelative } from "./relative-times.ts"
import { zstdCompressWith, zstdDecompressWith } from "./zstd-dictionary.ts"

export const STORED_BLOCK_HEADER_BYTES = 12
export const CODEC = {
  none: 0,
  lz4: 1,
  snappy: 2,
  deflate: 3,
  zstd: 4,
  lz4WithDictionary: 5,
  zstdWithDictionary: 6,
} as const
export type Codec = (typeof CODEC)[keyof typeof CODEC]
/** A flag beside the codec. */
const RELATIVE_TIMES = 0x80

/** The size of the dictionary, which is taken from the end of the file's first block. */
export const DICTIONARY_BYTES = 4 << 10
export const DEFAULT_BLOCK_BYTES = 4 << 10
const MIN_BLOCK_BYTES = 1 << 10
/** Offsets within a block are 16 bits. */
const MAX_BLOCK_BYTES = 64 << 10
const BLOCKS_PER_CHUNK = 4
const DEFAULT_ZSTD_LEVEL = 3
/**
 * A block is stored compressed only if that saves an eighth of its size. Otherwise decompression is not worth the time.
 */
const DEFAULT_RATIO = 8 / 7
/**
 * A sanity limit for a block's uncompressed size. A single row is at most half a commit log segment, which is well
 * below this.
 */
const MAX_PLAIN_BYTES = 1 << 30

export interface Compression {
  readonly codec: Codec
  /** The Zstandard compression level. */
  readonly level: number
  /** A block is closed when its entries reach this size. */
  readonly blockBytes: number
  /** A block is stored uncompressed unless its compression ratio exceeds this. */
  readonly minRatio: number
}

/** What a data block can use to compress better. */
export interface BlockContext {
  /** Null for the first block. */
  readonly dictionary: Buffer | null
  readonly hasExpiringCells: boolean
}

const CODEC_OF: Readonly<Record<string, Codec>> = {
  LZ4Compressor: CODEC.lz4,
  SnappyCompressor: CODEC.snappy,
  DeflateCompressor: CODEC.deflate,
  ZstdCompressor: CODEC.zstd,
  ZstdDictionaryCompressor: CODEC.zstd,
  NoopCompressor: CODEC.none,
}

export function compressionOf(options: Readonly<Record<string, string>>): Compression {
  const {
    enabled,
    class: className,
    sstable_compression: oldName,
    chunk_length_in_kb: chunkLength,
    compression_level: level,
    min_compress_ratio: ratio,
  } = options
  const name = (className ?? oldName ?? "").split(".").at(-1) as string
  const codec = enabled === "false" ? CODEC.none : (CODEC_OF[name] ?? CODEC.none)
  const blockBytes = chunkLength === undefined ? DEFAULT_BLOCK_BYTES : (Number(chunkLength) * 1024) / BLOCKS_PER_CHUNK
  return {
    codec,
    level: level === undefined ? DEFAULT_ZSTD_LEVEL : Number(level),
    blockBytes: Math.min(Math.max(blockBytes, MIN_BLOCK_BYTES), MAX_BLOCK_BYTES),
    minRatio: ratio === undefined ? DEFAULT_RATIO : Number(ratio),
  }
}

/**
 * Appends the stored form of the block to `out`, and returns its size. `extra` is the space that a reader must reserve
 * after the block for its lookup tables, and must be below 2^24. `context` is null except for a data block, whose
 * bytes may be changed.
 */
export function storeBlock(
  block: Buffer,
  extra: number,
  compression: Compression,
  context: BlockContext | null,
  out: ByteWriter,
): number {
  const isRelative = context?.hasExpiringCells === true && compression.codec !== CODEC.none
  if (isRelative) makeTimesRelative(block)
  const dictionary = block.length <= LZ4_MAX_BYTES ? (context?.dictionary ?? null) : null
  const codec = codecFor(compression.codec, dictionary !== null)
  const compressed = compress(block, codec, compression.level, dictionary)
  const isSmaller = compressed.length * compression.minRatio < block.length
  const content = isSmaller ? compressed : block
  const size = STORED_BLOCK_HEADER_BYTES + content.length
  const at = out.grow(size)
  const bytes = out.buffer
  bytes.writeUInt32BE(block.length, at + 4)
  bytes.writeUInt32BE(extra, at + 8)
  bytes[at + 8] = (isSmaller ? codec : CODEC.none) | (isRelative ? RELATIVE_TIMES : 0)
  bytes.set(content, at + STORED_BLOCK_HEADER_BYTES)
  bytes.writeUInt32BE(crc32(bytes.subarray(at + 4, at + size)), at)
  return size
}

/** Returns the space that must be reserved after the block in memory, for its lookup tables. */
export function extraOf(stored: Buffer): number {
  return stored.readUInt32BE(8) & 0xffffff
}

/**
 * Verifies the stored block's checksum and decompresses it into space reserved in the cache, including its extra bytes.
 * Returns the uncompressed size. Throws CorruptionError, which reports `offset`, the block's position in the file.
 */
export function loadBlock(
  stored: Buffer,
  offset: number,
  dictionary: Buffer,
  cache: Pick<BlockCache, "reserve" | "reservedBytes" | "reservedAt">,
): number {
  if (stored.length < STORED_BLOCK_HEADER_BYTES || crc32(stored.subarray(4)) !== stored.readUInt32BE(0)) {
    throw new CorruptionError("expected a block with a matching CRC", offset)
  }
  const size = stored.readUInt32BE(4)
  const codec = (stored[8] as number) & ~RELATIVE_TIMES
  const length = stored.length - STORED_BLOCK_HEADER_BYTES
  if (size > MAX_PLAIN_BYTES || (codec === CODEC.none && size !== length))
    throw new CorruptionError(`expected a valid block size, found ${size}`, offset + 4)
  cache.reserve(size + extraOf(stored))
  const target = cache.reservedBytes
  const at = cache.reservedAt
  try {
    if (codec === CODEC.none) {
      stored.copy(target, at, STORED_BLOCK_HEADER_BYTES)
    } else if (codec === CODEC.lz4 || codec === CODEC.lz4WithDictionary) {
      lz4DecompressInto(
        stored,
        STORED_BLOCK_HEADER_BYTES,
        length,
        target,
        at,
        size,
        codec === CODEC.lz4 ? undefined : dictionary,
      )
    } else {
      const plain = decompress(stored.subarray(STORED_BLOCK_HEADER_BYTES), codec, size, dictionary)
      if (plain === null || plain.length !== size)
        throw new CorruptionError(
          plain === null ? `expected a codec, found ${codec}` : `expected a block of ${size} bytes`,
          offset + 8,
        )
      plain.copy(target, at)
    }
    if (((stored[8] as number) & RELATIVE_TIMES) !== 0) makeTimesAbsolute(target, at, at + size)
    return size
  } catch (error) {
    if (error instanceof CorruptionError || !(error instanceof Error)) throw error
    // The checksum matched, so the block was already corrupt when it was written.
    throw new CorruptionError(`expected a compressed block: ${error.message}`, offset)
  }
}

function codecFor(wanted: Codec, hasDictionary: boolean): Codec {
  if (wanted === CODEC.lz4 || wanted === CODEC.lz4WithDictionary)
    return hasDictionary ? CODEC.lz4WithDictionary : CODEC.lz4
  if (wanted === CODEC.zstd || wanted === CODEC.zstdWithDictionary)
    return hasDictionary ? CODEC.zstdWithDictionary : CODEC.zstd
  return wanted
}

function compress(block: Buffer, codec: Codec, level: number, dictionary: Buffer | null): Uint8Array {
  switch (codec) {
    case CODEC.none:
      return block
    case CODEC.lz4:
      return lz4Compress(block)
    case CODEC.lz4WithDictionary:
      return lz4CompressWith(block, dictionary as Buffer)
    case CODEC.snappy:
      return snappyCompress(block)
    case CODEC.deflate:
      return deflate(block)
    case CODEC.zstd:
      return zstdCompress(block, level)
    case CODEC.zstdWithDictionary:
      return zstdCompressWith(block, dictionary as Buffer, level)
  }
}

/** Returns null for an unknown codec. */
function decompress(content: Buffer, codec: number, size: number, dictionary: Buffer): Buffer | null {
  if (codec === CODEC.snappy) return snappyDecompress(content, size)
  if (codec === CODEC.deflate) return inflate(content, size)
  if (codec === CODEC.zstd) return zstdDecompress(content, size)
  if (codec === CODEC.zstdWithDictionary) return zstdDecompressWith(content, dictionary, size)
  return null
}
