// The SSTable file format, version 4. An SSTable is an immutable file with one table's partitions, ordered by token and
// then by key as unsigned bytes. Integers are big-endian.
//
// The file consists of:
//
//   file header   u32 magic "BLVt", u8 version, 3×u8 0
//   blocks        the data blocks. An index block follows every 128th data block and the last one. A filter block
//                 follows the data block in which the count of partitions since the previous one reaches 4,096.
//   summary       u32 crc of the rest, then an index entry for each index block, in the layout of an index block
//   filter        u32 crc of the rest, then a filter block for the partitions after the last stored filter block
//   statistics    u32 crc of the rest, JSON (SSTableStatistics)
//   dictionary    u32 crc of the rest, the last 4 KiB of the first block, or the dictionary of the file whose blocks were
//                 copied; used by all blocks with codec 5 or 6
//   filter directory
//                 u32 crc of the rest, then for each filter block: i64 last token, u64 offset, u32 storedSize.
//                 Absent (offset and length 0) if there is no filter block.
//   footer        80 bytes: { u64 offset, u32 length } of summary, filter and statistics; u32 blocks; u64 fileSize;
//                 { u64 offset, u32 length } of dictionary and filter directory; u32 crc of the preceding footer
//                 bytes; u32 magic "BLVt"
//
// Data, index and filter blocks are all stored in the same envelope:
//
//   stored block  u32 crc of the rest, u32 uncompressed size, u8 codec (0: none, 1: LZ4, 2: Snappy, 3: zlib,
//                 4: Zstandard, 5: LZ4 with the dictionary, 6: Zstandard with the dictionary; plus 0x80 for a data block
//                 with relative times, see relative-times.ts), u24 space that a reader must reserve after the block
//                 for its lookup tables (sstable-block.ts), then the block's bytes
//
// Their uncompressed contents are:
//
//   filter block  u8 number of hashes, 3×u8 0, then the bits (bloom-filter.ts)
//
//   data block    entries, then u16 number of entries, u16 number of partition headers among them. A block is closed
//                 when its entries reach the size set by the table's compression options (sstable-codec.ts): 4 KiB
//                 by default, at most 64 KiB.
//   entry         a partition header, or an item in the row format. A header is followed by the static row, the range
//                 tombstones (disjoint, in order), and then the rows. A partition may span several blocks.
//   partition header
//   0   u32  size          of this entry
//   4   u8   0x80          0x81 with a partition deletion
//   5   u8   0
//   6   u16  keySize
//   8   [0x81: i64 timestamp, u32 localDeletionTime]
//       key                the token is computed from the key, and is not stored
//
//   index block   index entries, then the u32 offset of each, then u32 number of entries
//   index entry   describes the start of a data block, so that any partition or row is found without reading others
//   0   u32  size          of this entry
//   4   u8   flags         1: the block starts inside a partition; 2: it starts with a row, whose clustering is given
//   5   u8   0
//   6   u16  keySize
//   8   i32  tokenHigh, u32 tokenLow
//   16  u64  offset        of the stored data block; in the summary, of the stored index block
//   24  u32  storedSize    of that block, including its header
//   28  u16  clusteringSize, low half; u16 high half
//   32  key, clustering
//
// The file is written under a temporary name, synced and renamed, and then its directory is synced. A file with its
// final name is therefore complete.
//
// Version 3 lacks codec 6 and relative times. Its blocks are valid in version 4, so streaming copies them.
// Version 2 can still be read; it has no filter blocks, so its whole filter stays in memory. Version 1, with a single
// in-memory index, is rejected, as is any version above 4. testdata/sstable.hex is an annotated example.
//
// Tokens and row offsets are computed instead of stored, which saves a tenth of the file. A third index level would
// save only about 100 MB of memory for 500 GB of data, and add a search to every read.
//
// Drawbacks:
// - The summary and the filter directory stay in memory while the file is open (0.025% of a file of small rows).
// - An index entry repeats the whole key.
// - A partition's range tombstones precede its rows, so reading a page from its middle reads all of them.
// - A corrupt data block loses all of its entries, and a corrupt index block loses half a megabyte of data.
import { Buffer, crc32 } from "../../runtime/pure.ts"
import { CorruptionError } from "../../data/support/bytes.ts"

export const SSTABLE_VERSION = 4
const OLDEST_VERSION = 2
export const SSTABLE_MAGIC = 0x424c5674
export const FILE_HEADER_BYTES = 8
export const FOOTER_BYTES = 80
/** The number of data blocks per index block. */
export const INDEX_FANOUT = 128
/** The minimum number of partitions per filter block. This gives 5 KB at a false positive rate of 1%. */
export const FILTER_PARTITIONS = 4096
export const FILTER_ENTRY_BYTES = 20
export const PARTITION_FLAG = 0x80
export const PARTITION_DELETED_FLAG = 0x81
export const PARTITION_HEADER_BYTES = 8
export const DELETION_BYTES = 12
export const INDEX_ENTRY_BYTES = 32
export const INDEX_FLAG = { continues: 1, atRow: 2 } as const

/**
 * The statistics of an SSTable. Serialized as JSON in the file; property names are part of the format. Timestamps and
 * tokens are decimal strings, because they may be any int64.
 */
export interface SSTableStatistics {
  readonly partitions: number
  readonly rows: number
  /** Row, cell, range, partition and complex deletions. */
  readonly tombstones: number
  readonly expiringCells: number
  /**
   * The number of things that are not tombstones and never expire: cells, row markers, and rows in the simple encoding,
   * which count once each. If it is 0, the whole file eventually becomes purgeable. The witness and the interval of a view
   * entry do not count, but a stored file may have counted them.
   */
  readonly lasting: number
  readonly minTimestamp: string
  readonly maxTimestamp: string
  /** The range of local deletion times and expiry times, in seconds. Null if nothing is deleted or expires. */
  readonly minLocalDeletionTime: number | null
  readonly maxLocalDeletionTime: number | null
  readonly firstToken: string
  readonly lastToken: string
  /** The total size of the data blocks before compression. */
  readonly plainBytes: number
  /** The range of TTLs, in seconds. Null if nothing expires. */
  readonly minTtl: number | null
  readonly maxTtl: number | null
  /**
   * A histogram of deletion and expiry times: ascending pairs of [start of the bucket in seconds, count]. `spanSeconds`
   * is the bucket width. Empty buckets are omitted.
   */
  readonly tombstoneTimes: { readonly spanSeconds: number; readonly counts: readonly (readonly [number, number])[] }
  /**
   * True if the file has no partition deletion, range tombstone or static row. A read that selects none of its rows can
   * then skip it.
   */
  readonly onlyRows: boolean
  /**
   * Filter blocks in base64 (head-filters.ts): of the partitions with a partition deletion or range tombstone, and of
   * those with a static row. Null stands for no partition. Absent with `onlyRows`. Other files may lack it too.
   */
  readonly heads?: { readonly deletions: string | null; readonly statics: string | null }
  /**
   * The lowest and highest encoded clustering of any row, in hexadecimal. Null if there are no clustering columns or no
   * rows.
   */
  readonly minClustering: string | null
  readonly maxClustering: string | null
  /** A stored file may lack it. */
  readonly partitionSizes?: PartitionSizes
  /** A hash of the CRCs of all blocks, so that different files have different statistics. A stored file may lack it. */
  readonly checksum?: string
}

/** Sizes are bytes before compression (partition-sizes.ts). */
export interface PartitionSizes {
  readonly min: number
  readonly max: number
  /** A histogram: ascending pairs of [the largest size of the bucket, count]. Empty buckets are omitted. */
  readonly counts: readonly (readonly [number, number])[]
  /** The partitions with the most bytes and tombstones. Keys are in hexadecimal. */
  readonly largest: readonly (readonly [measure: "size" | "tombstones", key: string, value: number])[]
}

export interface Section {
  readonly offset: number
  readonly length: number
}

export interface Footer {
  readonly summary: Section
  readonly filter: Section
  readonly statistics: Section
  readonly dictionary: Section
  readonly filterDirectory: Section
  readonly blocks: number
}

export function encodeFileHeader(): Buffer {
  const header = Buffer.alloc(FILE_HEADER_BYTES)
  header.writeUInt32BE(SSTABLE_MAGIC, 0)
  header[4] = SSTABLE_VERSION
  return header
}

/** Returns null if this release can read an SSTable with this header, and otherwise the reason why not. */
export function checkFileHeader(bytes: Buffer): "damaged" | "newer" | "older" | null {
  if (bytes.length < FILE_HEADER_BYTES || bytes.readUInt32BE(0) !== SSTABLE_MAGIC) return "damaged"
  const version = bytes[4] as number
  if (version >= OLDEST_VERSION && version <= SSTABLE_VERSION) return null
  return version > SSTABLE_VERSION ? "newer" : "older"
}

/**
 * Whether one flipped bit turns a readable version into this one. The header has no checksum, so such a version counts as
 * corruption, and a later format must not use it.
 */
export function isFlippedVersion(version: number): boolean {
  const originals = Array.from({ length: 8 }, (_, bit) => version ^ (1 << bit))
  return originals.some((original) => original >= OLDEST_VERSION && original <= SSTABLE_VERSION)
}

export function encodeFooter(footer: Footer, fileSize: number): Buffer {
  const bytes = Buffer.alloc(FOOTER_BYTES)
  const section = (at: number, { offset, length }: Section): void => {
    bytes.writeBigUInt64BE(BigInt(offset), at)
    bytes.writeUInt32BE(length, at + 8)
  }
  section(0, footer.summary)
  section(12, footer.filter)
  section(24, footer.statistics)
  bytes.writeUInt32BE(footer.blocks, 36)
  bytes.writeBigUInt64BE(BigInt(fileSize), 40)
  section(48, footer.dictionary)
  section(60, footer.filterDirectory)
  bytes.writeUInt32BE(crc32(bytes.subarray(0, 72)), 72)
  bytes.writeUInt32BE(SSTABLE_MAGIC, 76)
  return bytes
}

/** Throws CorruptionError, with an offset relative to the start of the file. */
export function decodeFooter(bytes: Buffer, fileSize: number): Footer {
  const start = fileSize - FOOTER_BYTES
  if (bytes.length !== FOOTER_BYTES || bytes.readUInt32BE(76) !== SSTABLE_MAGIC)
    throw new CorruptionError("expected the footer of an SSTable", start)
  if (crc32(bytes.subarray(0, 72)) !== bytes.readUInt32BE(72))
    throw new CorruptionError("expected a footer with a matching CRC", start)
  if (Number(bytes.readBigUInt64BE(40)) !== fileSize)
    throw new CorruptionError(`expected a file of ${bytes.readBigUInt64BE(40)} bytes, found ${fileSize}`, start)
  const section = (at: number): Section => ({
    offset: Number(bytes.readBigUInt64BE(at)),
    length: bytes.readUInt32BE(at + 8),
  })
  return {
    summary: section(0),
    filter: section(12),
    statistics: section(24),
    blocks: bytes.readUInt32BE(36),
    dictionary: section(48),
    filterDirectory: section(60),
  }
}

/** Encodes a section: the CRC of the content, followed by the content. */
export function encodeSection(content: Uint8Array): Buffer {
  const bytes = Buffer.allocUnsafe(4 + content.length)
  bytes.writeUInt32BE(crc32(content), 0)
  bytes.set(content, 4)
  return bytes
}
