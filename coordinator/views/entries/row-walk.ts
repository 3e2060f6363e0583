// Paged scans over this node's rows of a table in a token range. The view builder uses one scan to produce view
// updates, and another to compute a digest that it compares with another replica's.
import { ByteReader, ByteWriter, copyOf } from "../../../data/bytes.ts"
import type { LocalStore, RowSink, KeyedRow } from "../../../data/local-store.ts"
import { copyTombstone } from "../../../data/range-tombstones.ts"
import { coveringDeletion, mergeRows } from "../../../data/reconcile.ts"
import type { Deletion, RangeTombstone } from "../../../data/row.ts"
import { FLAG, decodeRow, encodeRangeTombstone, itemFlags } from "../../../data/row-format.ts"
import type { TableSchema } from "../../../data/schema.ts"
import type { Token, TokenRange } from "../../../data/topology.ts"
import { Buffer, md5 } from "../../../runtime/pure.ts"

const ROWS_PER_STEP = 500
/**
 * The digest hashes its input in chunks of about this size. Chunk boundaries depend only on the rows, so that equal
 * rows give equal digests on every node.
 */
const HASHED_AT_ONCE = 64 * 1024

/**
 * Passes the rows of the range to the sink, and awaits `pause` after each page. Returns false if `pause` stopped the
 * scan by returning false.
 */
export async function walkRows(
  store: LocalStore,
  table: TableSchema,
  range: TokenRange,
  sink: RowSink,
  pause: () => Promise<boolean>,
): Promise<boolean> {
  const cursor = store.cursor(table.id, range, null)
  try {
    for (;;) {
      const isMore = await cursor.next(ROWS_PER_STEP, sink)
      if (!(await pause())) return false
      if (!isMore) return true
    }
  } finally {
    cursor.close()
  }
}

/** Calls back with each non-static row, after folding any covering partition or range deletion into it. */
export class KeyedRowSink implements RowSink {
  readonly #table: TableSchema
  readonly #row: (row: KeyedRow) => void
  #token: Token = { high: 0, low: 0 }
  #key: Buffer = Buffer.alloc(0)
  #deletion: Deletion | null = null
  #tombstones: RangeTombstone[] = []

  constructor(table: TableSchema, row: (row: KeyedRow) => void) {
    this.#table = table
    this.#row = row
  }
  partition(token: Token, key: Uint8Array, deletion: Deletion | null): void {
    this.#token = token
    this.#key = Buffer.from(key)
    this.#deletion = deletion
    this.#tombstones = []
  }
  rangeTombstone(tombstone: RangeTombstone): void {
    this.#tombstones.push(copyTombstone(tombstone))
  }
  row(bytes: Uint8Array, from: number, to: number): boolean {
    const found = decodeRow(new ByteReader(Buffer.from(bytes.subarray(from, to))))
    if (found.isStatic) return true
    const deletion = coveringDeletion(this.#table, found.clustering, this.#deletion, this.#tombstones)
    const covering = { ...found, marker: null, deletion, complexDeletions: [], cells: [] }
    const merged = mergeRows(deletion === null ? [found] : [found, covering], null)
    if (merged !== null) this.#row({ row: merged, key: this.#key, token: this.#token })
    return true
  }
  partitionEnd(): void {}
}

/**
 * Returns a digest of 16 bytes, which is equal on two replicas if they hold the same rows and deletions in the range.
 * Static rows are ignored.
 */
export async function digestRows(store: LocalStore, table: TableSchema, range: TokenRange): Promise<Buffer> {
  const sink = new DigestSink()
  const cursor = store.cursor(table.id, range, null)
  try {
    while (await cursor.next(ROWS_PER_STEP, sink));
  } finally {
    cursor.close()
  }
  return sink.result()
}

class DigestSink implements RowSink {
  readonly #out = new ByteWriter()
  #digest: Buffer = Buffer.alloc(16)
  #key: Buffer = Buffer.alloc(0)
  #tokenLow = 0

  partition(token: Token, key: Uint8Array, deletion: Deletion | null): void {
    // The cursor announces a partition again when it continues on the next page. Hash its key only once.
    if (token.low === this.#tokenLow && this.#key.equals(key)) return
    this.#tokenLow = token.low
    this.#key = copyOf(key, 0, key.length)
    this.#out.uint16(key.length)
    this.#out.bytes(key)
    if (deletion !== null) this.#out.timestamp(deletion.timestampHigh, deletion.timestampLow)
  }
  rangeTombstone(tombstone: RangeTombstone): void {
    encodeRangeTombstone(tombstone, this.#out)
  }
  row(bytes: Uint8Array, from: number, to: number): boolean {
    const source = Buffer.isBuffer(bytes) ? bytes : Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength)
    if ((itemFlags(source, from) & FLAG.static) !== 0) return true
    this.#out.copy(source, from, to)
    if (this.#out.length >= HASHED_AT_ONCE) this.#fold()
    return true
  }
  partitionEnd(): void {}

  result(): Buffer {
    this.#fold()
    return this.#digest
  }
  #fold(): void {
    this.#digest = md5(this.#digest, this.#out.view())
    this.#out.reset()
  }
}
