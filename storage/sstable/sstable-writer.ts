// Writes one SSTable (sstable-format.ts). It runs in flushes, compactions and streams.
//
// For each partition in token order, call `beginPartition`, and then `item` for its static row, range tombstones and
// rows, in that order. Finally call `finish` or `abandon`.
import { Buffer, assert } from "../../runtime/pure.ts"
import { type AppendFile, type Disk, syncDirectory, syncFile } from "../../runtime/disk.ts"
import { ByteWriter, readUint16, writeInt32, writeUint16 } from "../../data/support/bytes.ts"
import type { LargePartition, PartitionMeasures } from "../../data/store/local-store.ts"
import { murmur3Token, tokenHigh as hashHigh, tokenLow as hashLow } from "../../data/ring/murmur3.ts"
import type { Deletion } from "../../data/rows/row.ts"
import { FLAG, clusteringEnd, clusteringStart, itemFlags, itemSize } from "../../data/rows/row-format.ts"
import type { ColumnId, TableSchema } from "../../data/schema/schema.ts"
import { compareInt64, int64Text } from "../../data/support/timestamp.ts"
import { FilterWriter } from "./filter-writer.ts"
import { PartitionMeter } from "./partition-sizes.ts"
import { removeQuietly } from "../directory/data-directory.ts"
import {
  DELETION_BYTES,
  FOOTER_BYTES,
  INDEX_ENTRY_BYTES,
  INDEX_FANOUT,
  INDEX_FLAG,
  PARTITION_DELETED_FLAG,
  PARTITION_FLAG,
  PARTITION_HEADER_BYTES,
  type SSTableStatistics,
  type Section,
  encodeFileHeader,
  encodeFooter,
  encodeSection,
} from "./sstable-format.ts"
import { type BlockContext, CODEC, type Compression, DICTIONARY_BYTES, storeBlock } from "./sstable-codec.ts"
import { tableBytes } from "./sstable-block.ts"
import { StatisticsCollector } from "./sstable-statistics.ts"

const WRITE_BYTES = 256 * 1024
/**
 * The file is synced after every this many bytes. One large final sync would be slow, and would delay the syncs of
 * other files.
 */
const SYNC_BYTES = 8 << 20
const FNV_PRIME = 0x01000193

export interface SSTableWriterOptions {
  readonly compression: Compression
  readonly bloomFilterFpChance: number
  /** Null if the table has no clustering columns. */
  readonly compareClustering: TableSchema["compareClustering"] | null
  /** The columns of a view that only describe an entry, and are purged with its other cells. They are not `lasting`. */
  readonly annotations?: readonly ColumnId[]
  readonly partitionLimits?: PartitionMeasures | null
  /** The dictionary of the SSTable whose stored blocks are copied. */
  readonly dictionary?: Buffer
}

export interface SSTableSummary {
  readonly bytes: number
  readonly statistics: SSTableStatistics
  /** The largest of the partitions that exceed `partitionLimits`. */
  readonly largePartitions: readonly LargePartition[]
}

export class SSTableWriter {
  readonly #disk: Disk
  readonly #path: string
  readonly #options: SSTableWriterOptions
  readonly #file: AppendFile
  readonly #statistics: StatisticsCollector
  #checksum = 0
  readonly #meter: PartitionMeter
  /** The output buffer: stored blocks that have not been written to the file yet. */
  readonly #out = new ByteWriter()
  readonly #block = new ByteWriter(16 << 10)
  #entryCount = 0
  #partitionCount = 0
  /** The entries of the current index block and their offsets, followed by the same two for the summary. */
  readonly #index = new ByteWriter(16 << 10)
  readonly #indexEntries: number[] = []
  readonly #summary = new ByteWriter(4096)
  readonly #summaryEntries: number[] = []
  #dictionary: Buffer | null
  /** True between `beginStoredBlock` and `endStoredBlock`. */
  #isCopyingBlock = false
  /** The number of expiring cells before the current block. */
  #expiringCells = 0
  #blocks = 0
  #offset = 0
  #unsynced = 0
  #plainBytes = 0
  readonly #filters: FilterWriter
  #firstToken: string | null = null
  #tokenHigh = 0
  #tokenLow = 0
  /** The current partition's key. */
  readonly #key = new ByteWriter(64)

  constructor(disk: Disk, path: string, options: SSTableWriterOptions) {
    this.#disk = disk
    this.#path = path
    this.#options = options
    this.#dictionary = options.dictionary ?? null
    this.#statistics = new StatisticsCollector(options.compareClustering, options.annotations)
    this.#meter = new PartitionMeter(options.partitionLimits ?? null)
    this.#filters = new FilterWriter(options.bloomFilterFpChance)
    this.#file = disk.appendFile(this.#temporaryPath, { truncateTo: 0 })
    this.#append(encodeFileHeader())
  }

  get #temporaryPath(): string {
    return `${this.#path}.tmp`
  }

  /** The size of the file so far. A compaction with several output files uses it to decide when to start the next. */
  get bytesWritten(): number {
    return this.#offset
  }

  beginPartition(tokenHigh: number, tokenLow: number, key: Buffer, deletion: Deletion | null): void {
    this.#begin(tokenHigh, tokenLow, key, 0, key.length)
    const block = this.#block
    const at = block.grow(PARTITION_HEADER_BYTES)
    const header = block.buffer
    writeInt32(header, at, PARTITION_HEADER_BYTES + (deletion === null ? 0 : DELETION_BYTES) + key.length)
    header[at + 4] = deletion === null ? PARTITION_FLAG : PARTITION_DELETED_FLAG
    header[at + 5] = 0
    writeUint16(header, at + 6, key.length)
    if (deletion !== null) {
      block.timestamp(deletion.timestampHigh, deletion.timestampLow)
      block.uint32(deletion.localDeletionTime)
      this.#statistics.deletion(this.#tokenHigh, this.#tokenLow, deletion)
    }
    block.copy(key, 0, key.length)
  }

  /** Like `beginPartition`, with the header at offset `at` of another SSTable's block. */
  copyHeader(bytes: Buffer, at: number): void {
    const end = at + itemSize(bytes, at)
    const key = end - readUint16(bytes, at + 6)
    murmur3Token(bytes, key, end - key)
    this.#begin(hashHigh, hashLow, bytes, key, end)
    this.#block.copy(bytes, at, end)
    if (bytes[at + 4] !== PARTITION_DELETED_FLAG) return
    this.#statistics.deletion(this.#tokenHigh, this.#tokenLow, deletionBefore(bytes, key))
  }

  /** Starts the copy of another SSTable's block. All its entries must follow, and then `endStoredBlock`. */
  beginStoredBlock(): void {
    if (this.#entryCount > 0) this.#endBlock()
    this.#isCopyingBlock = true
  }

  /** Writes the block in its stored form, instead of compressing the entries again. */
  endStoredBlock(stored: Buffer): void {
    this.#isCopyingBlock = false
    this.#endBlock(stored)
  }

  /** Copies the encoded static row, range tombstone or row at offset `at` into the current partition. */
  item(bytes: Buffer, at: number): void {
    const flags = itemFlags(bytes, at)
    const isRow = (flags & (FLAG.static | FLAG.range)) === 0
    this.#beginEntry(INDEX_FLAG.continues | (isRow ? INDEX_FLAG.atRow : 0), isRow ? bytes : null, at)
    const to = this.#block.length
    this.#block.copy(bytes, at, at + itemSize(bytes, at))
    if (isRow) return this.#countRow(to)
    if ((flags & FLAG.range) !== 0)
      this.#statistics.deletion(this.#tokenHigh, this.#tokenLow, deletionBefore(bytes, at + itemSize(bytes, at)))
    else this.#statistics.staticRow(this.#tokenHigh, this.#tokenLow, bytes, at)
  }

  /**
   * Copies a whole partition, `bytes[from, to)`, from a block of another SSTable. It is equivalent to `beginPartition`
   * and `item`, but usually needs only one copy. REQUIRES: the partition contains only rows.
   */
  copyPartition(tokenHigh: number, tokenLow: number, bytes: Buffer, from: number, to: number): void {
    const rows = from + itemSize(bytes, from)
    this.#begin(tokenHigh, tokenLow, bytes, from + PARTITION_HEADER_BYTES, rows)
    const block = this.#block
    const shift = block.length - from
    const fits = to + shift <= this.#options.compression.blockBytes
    block.copy(bytes, from, fits ? to : rows)
    for (let at = rows; at < to; at += itemSize(bytes, at)) {
      if (fits) {
        this.#entryCount++
        this.#countRow(at + shift)
      } else {
        this.item(bytes, at)
      }
    }
  }

  /** Syncs the file if SYNC_BYTES have been written since the last sync. Call this regularly. */
  async drain(): Promise<void> {
    if (this.#unsynced < SYNC_BYTES) return
    this.#unsynced = 0
    await syncFile(this.#file)
  }

  /**
   * Writes the remaining blocks and sections, and makes the file durable under its final name. REQUIRES: at least one
   * partition.
   */
  async finish(): Promise<SSTableSummary> {
    assert(this.#firstToken !== null, "an SSTable has a partition")
    this.#endPartition()
    if (this.#entryCount > 0) this.#endBlock()
    if (this.#indexEntries.length > 0) this.#endIndexBlock()
    writeOffsets(this.#summary, this.#summaryEntries)
    const summary = this.#section(this.#summary.view())
    const filter = this.#section(this.#filters.take())
    const lastToken = int64Text(this.#tokenHigh, this.#tokenLow >>> 0)
    const checksum = (this.#checksum >>> 0).toString(16).padStart(8, "0")
    const statistics = {
      ...this.#statistics.finish(this.#firstToken, lastToken, this.#plainBytes),
      partitionSizes: this.#meter.sizes,
      checksum,
    }
    const statisticsSection = this.#section(Buffer.from(JSON.stringify(statistics)))
    const dictionary = this.#section(this.#dictionary as Buffer)
    const { directory } = this.#filters
    const filterDirectory = directory.length === 0 ? { offset: 0, length: 0 } : this.#section(directory.view())
    const bytes = this.#offset + FOOTER_BYTES
    this.#append(
      encodeFooter(
        { summary, filter, statistics: statisticsSection, dictionary, filterDirectory, blocks: this.#blocks },
        bytes,
      ),
    )
    this.#writeOut()
    await syncFile(this.#file)
    this.#close()
    this.#disk.rename(this.#temporaryPath, this.#path)
    await syncDirectory(this.#disk, this.#path.slice(0, this.#path.lastIndexOf("/")))
    return { bytes, statistics, largePartitions: this.#meter.overLimits }
  }

  /** Closes and deletes the unfinished file. */
  abandon(): void {
    this.#close()
    removeQuietly(this.#disk, this.#temporaryPath)
  }

  /** Does the bookkeeping for a new partition with the key `bytes[from, to)`. The caller writes the header. */
  #begin(tokenHigh: number, tokenLow: number, bytes: Buffer, from: number, to: number): void {
    const key = this.#key
    // Without this check, a partition that is out of order would be written but could never be found.
    const order =
      this.#firstToken === null
        ? 1
        : compareInt64(tokenHigh, tokenLow, this.#tokenHigh, this.#tokenLow) ||
          bytes.compare(key.buffer, 0, key.length, from, to)
    assert(order > 0, "the partitions of an SSTable ascend")
    this.#endPartition()
    this.#tokenHigh = tokenHigh
    this.#tokenLow = tokenLow
    key.reset()
    key.copy(bytes, from, to)
    this.#noteLastRow()
    this.#isFirstRow = true
    this.#statistics.partitions++
    this.#firstToken ??= int64Text(tokenHigh, tokenLow >>> 0)
    this.#beginEntry(0, null, 0)
    this.#filters.add(tokenHigh, tokenLow)
    this.#partitionCount++
  }

  /** Updates the statistics for the row at offset `at` of the current block. */
  #countRow(at: number): void {
    const bytes = this.#block.buffer
    if (this.#isFirstRow) this.#statistics.firstRow(bytes, at)
    this.#isFirstRow = false
    this.#lastRowAt = at
    this.#statistics.row(bytes, at)
  }

  #endPartition(): void {
    if (this.#firstToken !== null)
      this.#meter.endPartition(this.#key, this.#plainBytes + this.#block.length, this.#statistics.tombstones)
  }

  #close(): void {
    if (!this.#isClosed) this.#file.close()
    this.#isClosed = true
  }
  #isClosed = false

  /**
   * Starts an entry, first closing the current block if it is full. If the entry begins a block, that block's index
   * entry gets these flags and the row's clustering.
   */
  #beginEntry(flags: number, row: Buffer | null, at: number): void {
    if (this.#block.length >= this.#options.compression.blockBytes && !this.#isCopyingBlock) this.#endBlock()
    if (this.#entryCount === 0) this.#beginIndexEntry(flags, row, at)
    this.#entryCount++
  }

  #beginIndexEntry(flags: number, row: Buffer | null, at: number): void {
    const index = this.#index
    this.#indexEntries.push(index.length)
    const from = row === null ? 0 : clusteringStart(at)
    const to = row === null ? 0 : clusteringEnd(row, at)
    index.uint32(INDEX_ENTRY_BYTES + this.#key.length + (to - from))
    index.uint8(flags)
    index.uint8(0)
    index.uint16(this.#key.length)
    index.int32(this.#tokenHigh)
    index.uint32(this.#tokenLow)
    index.uint32(Math.floor(this.#offset / 2 ** 32))
    index.uint32(this.#offset >>> 0)
    // The stored size is filled in when the block ends.
    this.#storedSizeAt = index.length
    index.uint32(0)
    index.uint16((to - from) & 0xffff)
    index.uint16((to - from) >>> 16)
    index.bytes(this.#key.view())
    if (row !== null) index.copy(row, from, to)
  }
  #storedSizeAt = 0

  /** The offset of the partition's latest row in the current block, or -1 if there is none. */
  #lastRowAt = -1
  #isFirstRow = true
  #noteLastRow(): void {
    if (this.#lastRowAt >= 0) this.#statistics.lastRow(this.#block.buffer, this.#lastRowAt)
    this.#lastRowAt = -1
  }

  #endBlock(stored: Buffer | null = null): void {
    this.#noteLastRow()
    const block = this.#block
    block.uint16(this.#entryCount)
    block.uint16(this.#partitionCount)
    this.#plainBytes += block.length
    const { expiringCells } = this.#statistics
    const at = this.#out.length
    if (stored === null) {
      const hasExpiringCells = expiringCells > this.#expiringCells
      const context: BlockContext = { dictionary: this.#dictionary, hasExpiringCells }
      const extra = tableBytes(this.#entryCount, this.#partitionCount)
      storeBlock(block.view(), extra, this.#options.compression, context, this.#out)
    } else {
      assert(stored.readUInt32BE(4) === block.length, "a copied block has all its entries")
      this.#out.bytes(stored)
    }
    this.#expiringCells = expiringCells
    this.#index.patchUint32(this.#storedSizeAt, this.#out.length - at)
    this.#appended(this.#out.length - at)
    // The dictionary is a sample of the table's rows. With it, small blocks compress nearly as well as large ones.
    this.#dictionary ??= Buffer.from(block.buffer.subarray(Math.max(block.length - DICTIONARY_BYTES, 0), block.length))
    this.#blocks++
    block.reset()
    this.#entryCount = 0
    this.#partitionCount = 0
    if (this.#indexEntries.length === INDEX_FANOUT) this.#endIndexBlock()
    // Filter blocks can be written only between data blocks, because a data block's offset is recorded in the index
    // when it begins.
    if (this.#filters.isFull) {
      this.#filters.endBlock(this.#offset, (filter) =>
        this.#store(filter, { ...this.#options.compression, codec: CODEC.none }),
      )
    }
  }

  /**
   * Writes the index block after its data blocks. Its first entry is copied to the summary, with the offset and size of
   * the index block itself.
   */
  #endIndexBlock(): void {
    const index = this.#index
    const summary = this.#summary
    const at = summary.length
    this.#summaryEntries.push(at)
    summary.copy(index.buffer, 0, index.buffer.readUInt32BE(0))
    summary.patchUint32(at + 16, Math.floor(this.#offset / 2 ** 32))
    summary.patchUint32(at + 20, this.#offset >>> 0)
    writeOffsets(index, this.#indexEntries)
    summary.patchUint32(at + 24, this.#store(index.view()))
    index.reset()
    this.#indexEntries.length = 0
  }

  #store(block: Buffer, compression = this.#options.compression): number {
    const size = storeBlock(block, 0, compression, null, this.#out)
    this.#appended(size)
    return size
  }

  #section(content: Uint8Array): Section {
    const offset = this.#offset
    const bytes = encodeSection(content)
    this.#append(bytes)
    return { offset, length: bytes.length }
  }

  #append(bytes: Buffer): void {
    this.#out.bytes(bytes)
    this.#appended(bytes.length)
  }
  #appended(size: number): void {
    // Every block and section begins with its CRC.
    this.#checksum = Math.imul(this.#checksum ^ this.#out.buffer.readInt32BE(this.#out.length - size), FNV_PRIME)
    this.#offset += size
    if (this.#out.length >= WRITE_BYTES) this.#writeOut()
  }

  #writeOut(): void {
    this.#file.write(this.#out.view())
    this.#unsynced += this.#out.length
    this.#out.reset()
  }
}

/** Writes the trailer of an index block or summary: the u32 offset of each entry, then their u32 count. */
function writeOffsets(out: ByteWriter, entries: readonly number[]): void {
  for (const offset of entries) out.uint32(offset)
  out.uint32(entries.length)
}

function deletionBefore(bytes: Buffer, end: number): Deletion {
  return {
    timestampHigh: bytes.readInt32BE(end - 12),
    timestampLow: bytes.readUInt32BE(end - 8),
    localDeletionTime: bytes.readUInt32BE(end - 4),
  }
}
