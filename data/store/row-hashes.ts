// Hashes each row of a token range, so that repair can tell which rows differ without reading the range again. A
// partition deletion and a range tombstone count as rows here. A leaf's digest is the sum of its rows' hashes.
//
// As in range-digest.ts, hashes exclude what died before the cutoff, and cover clusterings in key form. An incremental
// repair also excludes every cell and deletion below a timestamp. Older data cannot shadow what remains, so the hashes
// do not depend on whether compaction has merged the two.
//
// A row's place is two records, each after a u32 size. Replicas send them to each other. Big-endian.
//
//   partition  i64 token, key
//   item       u8 ITEM, followed by a row's clustering or by a range tombstone (row-format.ts)
import { ByteReader, ByteWriter, readUint32 } from "../support/bytes.ts"
import { KeyedHash } from "../support/keyed-hash.ts"
import type { RowSink } from "./local-store.ts"
import { purgeRow } from "../rows/purge-row.ts"
import type { ClusteringSlice } from "./read-command.ts"
import {
  FLAG,
  clusteringEnd,
  clusteringStart,
  decodeRangeTombstone,
  decodeRow,
  encodeRangeTombstone,
  itemFlags,
  rowBytes,
} from "../rows/row-format.ts"
import { hasDead, visitTimes } from "../rows/row-times.ts"
import type { Deletion, RangeTombstone, Row } from "../rows/row.ts"
import type { TableSchema } from "../schema/schema.ts"
import { compareInt64, highOfBigInt, lowOfBigInt } from "../support/timestamp.ts"
import { compareTokens, equalTokens } from "../ring/token.ts"
import type { Token, TokenRange } from "../ring/topology.ts"
import { Buffer } from "../../runtime/pure.ts"

export const HASH_BYTES = 8
/** A head is what has no clustering: a partition deletion, a static row, or the only row that a partition can have. */
export const ITEM = { head: 0, row: 1, rangeTombstone: 2 } as const
const BYTES_PER_STEP = 1 << 20
/** The size field of a row is not hashed. */
const FLAGS_AT = 4

export interface RowHashing {
  /** The random key of the hashes, so that a collision does not repeat in the next comparison. */
  readonly seed: number
  /** If set, only data with at least this timestamp is hashed. */
  readonly writtenFrom: bigint | undefined
  /** The limit on the size of all `LeafRows`. Leaves that do not fit get only a digest. */
  readonly maxBytes: number
}

/** The rows of one leaf, in order. */
export interface LeafRows {
  readonly hashes: Uint8Array
  /** Two u32 for each row: where its partition record and its item record start in `records`. */
  readonly offsets: Uint8Array
  readonly records: Uint8Array
}

/** The digest of one replica's data in one Merkle tree leaf. */
export interface LeafDigest {
  /** The leaf's index in `RangeDigestSpec.leaves`. */
  readonly leaf: number
  /** 16 bytes. */
  readonly digest: Uint8Array
  /** The number of rows and their size in bytes, including dead rows. With row hashes, `rows` is their number. */
  readonly rows: number
  readonly bytes: number
  readonly hashed?: LeafRows | undefined
  /** Set if the cutoff excluded data from `writtenFrom` on. It may delete older data that another replica still has. */
  readonly hasUnhashedDeaths?: boolean
}

export interface RowPlace {
  readonly token: Token
  readonly key: Buffer
  readonly item: number
  /** Null for a head. */
  readonly slice: ClusteringSlice | null
}

export class RowHasher implements RowSink {
  readonly #keyForm: TableSchema["keyForms"]["clustering"]
  readonly #leaves: readonly TokenRange[]
  readonly #cut: number
  readonly #seed: number
  readonly #from: { readonly high: number; readonly low: number } | null
  readonly #found: LeafDigest[] = []
  readonly #partitionHash = new KeyedHash()
  readonly #hash = new KeyedHash()
  readonly #scratch = new ByteWriter()
  readonly #hashes = new ByteWriter()
  readonly #offsets = new ByteWriter()
  readonly #records = new ByteWriter()
  #bytesLeft: number
  #stepBytes = 0
  // The current leaf.
  #leaf = 0
  #sumHigh = 0
  #sumLow = 0
  #rows = 0
  #bytes = 0
  #hasUnhashedDeaths = false
  // The current partition. Its record is written with its first hash.
  readonly #key = new ByteWriter()
  #token: Token | null = null
  #partitionAt = -1
  /** True if it continues from an earlier cursor step, which repeats its deletions and its static row. */
  #isResumed = false
  // What the current row has, relative to `#from`.
  #hasOld = false
  #hasNew = false

  constructor(
    table: TableSchema,
    leaves: readonly TokenRange[],
    cut: number,
    { seed, writtenFrom, maxBytes }: RowHashing,
  ) {
    this.#keyForm = table.keyForms.clustering
    this.#leaves = leaves
    this.#cut = cut
    this.#seed = seed | 0
    this.#from = writtenFrom === undefined ? null : { high: highOfBigInt(writtenFrom), low: lowOfBigInt(writtenFrom) }
    this.#bytesLeft = maxBytes
  }

  nextStep(): void {
    this.#stepBytes = 0
  }

  partition(token: Token, key: Uint8Array, deletion: Deletion | null): void {
    this.#isResumed = this.#token !== null && equalTokens(token, this.#token) && this.#key.view().equals(key)
    if (this.#isResumed) return
    while (compareTokens(token, (this.#leaves[this.#leaf] as TokenRange).end) > 0) this.#endLeaf()
    this.#token = token
    this.#key.reset()
    this.#key.bytes(key)
    this.#partitionAt = -1
    this.#partitionHash.compute(this.#seed, 0, key, 0, key.length)
    if (deletion === null || !this.#includes(deletion)) return
    const out = this.#scratch
    out.reset()
    out.timestamp(deletion.timestampHigh, deletion.timestampLow)
    out.uint32(deletion.localDeletionTime)
    this.#add(ITEM.head, out.buffer, 0, out.length)
    this.#keep(ITEM.head, out.buffer, 0, 0)
  }

  rangeTombstone(tombstone: RangeTombstone): void {
    if (this.#isResumed || !this.#includes(tombstone.deletion)) return
    const out = this.#scratch
    out.reset()
    encodeRangeTombstone({ ...tombstone, start: this.#formOf(tombstone.start), end: this.#formOf(tombstone.end) }, out)
    this.#add(ITEM.rangeTombstone, out.buffer, 0, out.length)
    out.reset()
    encodeRangeTombstone(tombstone, out)
    this.#keep(ITEM.rangeTombstone, out.buffer, 0, out.length)
  }

  row(source: Uint8Array, from: number, to: number): boolean {
    const bytes = source as Buffer
    const isStatic = (itemFlags(bytes, from) & FLAG.static) !== 0
    if (isStatic && this.#isResumed) return true
    this.#stepBytes += to - from
    this.#hasOld = false
    this.#hasNew = this.#from === null
    if (this.#from !== null) visitTimes(bytes, from, this.#classify)
    if (this.#hasNew) {
      this.#bytes += to - from
      // oxlint-disable-next-line typescript/no-unnecessary-condition -- `#classify` sets it.
      if (this.#hasOld || hasDead(bytes, from, this.#cut)) this.#partOfRow(decodeRow(new ByteReader(bytes, from)))
      else this.#row(bytes, from, to)
    }
    // A cursor cannot resume after a static row.
    return isStatic || this.#stepBytes < BYTES_PER_STEP
  }

  partitionEnd(): void {}

  result(): LeafDigest[] {
    this.#endLeaf()
    return this.#found
  }

  readonly #classify = (high: number, low: number, second: number): void => {
    if (!this.#isNew(high, low)) this.#hasOld = true
    else if (second >= this.#cut) this.#hasNew = true
    else this.#hasUnhashedDeaths = true
  }

  #isNew(high: number, low: number): boolean {
    return this.#from === null || compareInt64(high, low, this.#from.high, this.#from.low) >= 0
  }

  #includes({ timestampHigh, timestampLow, localDeletionTime }: Deletion): boolean {
    if (this.#from !== null) this.#classify(timestampHigh, timestampLow, localDeletionTime)
    return localDeletionTime >= this.#cut && this.#isNew(timestampHigh, timestampLow)
  }

  #partOfRow(row: Row): void {
    const isNew = (part: Pick<Deletion, "timestampHigh" | "timestampLow"> | null): boolean =>
      part !== null && this.#isNew(part.timestampHigh, part.timestampLow)
    const left = purgeRow(
      { ...row, marker: isNew(row.marker) ? row.marker : null, cells: row.cells.filter(isNew) },
      {
        purgesRetractions: false,
        shadowsNothing: () => true,
        canPurge: (high, low, second) => second < this.#cut || !this.#isNew(high, low),
      },
    )
    if (left === null) return
    const bytes = rowBytes(left)
    this.#row(bytes, 0, bytes.length)
  }

  #row(bytes: Buffer, from: number, to: number): void {
    const start = clusteringStart(from)
    const end = clusteringEnd(bytes, from)
    if (this.#keyForm === null) this.#add(ITEM.row, bytes, from + FLAGS_AT, to)
    else {
      const out = this.#scratch
      out.reset()
      out.uint8(itemFlags(bytes, from))
      out.bytes(this.#formOf(bytes.subarray(start, end)))
      out.copy(bytes, end, to)
      this.#add(ITEM.row, out.buffer, 0, out.length)
    }
    this.#keep(start === end ? ITEM.head : ITEM.row, bytes, start, end)
  }

  #formOf(clustering: Uint8Array): Uint8Array {
    return this.#keyForm === null || clustering.length === 0 ? clustering : this.#keyForm(clustering)
  }

  #add(kind: number, bytes: Buffer, from: number, to: number): void {
    this.#hash.compute(this.#partitionHash.high, this.#partitionHash.low ^ kind, bytes, from, to)
    this.#sumHigh = (this.#sumHigh + this.#hash.high) | 0
    this.#sumLow = (this.#sumLow + this.#hash.low) | 0
    this.#rows++
  }

  /** Stores the last hash with its place, unless the leaf has outgrown the limit. */
  #keep(item: number, bytes: Buffer, from: number, to: number): void {
    if (this.#keptBytes > this.#bytesLeft) return
    const records = this.#records
    if (this.#partitionAt < 0) {
      const { high, low } = this.#token as Token
      this.#partitionAt = records.length
      records.uint32(8 + this.#key.length)
      records.timestamp(high, low)
      records.copy(this.#key.buffer, 0, this.#key.length)
    }
    this.#hashes.int32(this.#hash.high)
    this.#hashes.int32(this.#hash.low)
    this.#offsets.uint32(this.#partitionAt)
    this.#offsets.uint32(records.length)
    records.uint32(1 + to - from)
    records.uint8(item)
    records.copy(bytes, from, to)
  }

  get #keptBytes(): number {
    return this.#hashes.length + this.#offsets.length + this.#records.length
  }

  #endLeaf(): void {
    const leaf = this.#leaf++
    const hasUnhashedDeaths = this.#hasUnhashedDeaths
    if (this.#rows > 0 || hasUnhashedDeaths) {
      const digest = Buffer.allocUnsafe(16).fill(0)
      digest.writeInt32BE(this.#sumHigh, 0)
      digest.writeInt32BE(this.#sumLow, 4)
      digest.writeUInt32BE(this.#rows, 8)
      this.#found.push({
        leaf,
        digest,
        rows: this.#rows,
        bytes: this.#bytes,
        hashed: this.#takeRows(),
        hasUnhashedDeaths,
      })
    }
    this.#hashes.reset()
    this.#offsets.reset()
    this.#records.reset()
    this.#sumHigh = this.#sumLow = this.#rows = this.#bytes = 0
    this.#hasUnhashedDeaths = false
  }

  #takeRows(): LeafRows | undefined {
    if (this.#keptBytes > this.#bytesLeft) return undefined
    this.#bytesLeft -= this.#keptBytes
    return { hashes: this.#hashes.take(), offsets: this.#offsets.take(), records: this.#records.take() }
  }
}

export function writePlace({ offsets, records }: LeafRows, row: number, out: ByteWriter): void {
  for (const at of [readUint32(offsets, 8 * row), readUint32(offsets, 8 * row + 4)])
    out.bytes(records.subarray(at, at + 4 + readUint32(records, at)))
}

/** The result refers to the reader's bytes. Throws CorruptionError. */
export function readPlace(reader: ByteReader): RowPlace {
  const keySize = reader.uint32("size of a partition record") - 8
  const token = { high: reader.int32("token"), low: reader.uint32("token") }
  const key = reader.bytes(keySize, "key")
  const size = reader.uint32("size of an item record") - 1
  const item = reader.uint8("item")
  if (item === ITEM.rangeTombstone) return { token, key, item, slice: decodeRangeTombstone(reader) }
  const start = reader.bytes(size, "clustering")
  const slice = item === ITEM.head ? null : { start, startInclusive: true, end: start, endInclusive: true }
  return { token, key, item, slice }
}
