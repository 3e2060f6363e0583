// Builds the view entry for an obligation from the current state of its base row. A row's obligations usually arrive
// consecutively (the old key and the new key, for each view), so each path reads the row once for all of them.
//
// 1. The fast path reads and projects simple rows of simple views without allocating objects (flat-entry.ts).
// 2. The general path decodes the row into objects. It handles collections, rows written after a covering deletion, and
//    reads that must wait for the disk.
import type { DirectRead, DirectSink } from "../../../data/store/direct-read.ts"
import { readInt32 } from "../../../data/support/bytes.ts"
import { FlatEntryWriter, type FlatView, KeyParts, flatViewOf } from "../../../data/entries/flat-entry.ts"
import { FlatRow } from "../../../data/rows/flat-row.ts"
import { readFlatRow } from "../../../data/rows/flat-row-format.ts"
import type { LocalStore, KeyedRow } from "../../../data/store/local-store.ts"
import { MutationWriter } from "../../../data/rows/mutation.ts"
import { murmur3Token, tokenHigh, tokenLow } from "../../../data/ring/murmur3.ts"
import { itemSize } from "../../../data/rows/row-format.ts"
import type { TableSchema } from "../../../data/schema/schema.ts"
import { Buffer, type MaybePromise, isPromise, assert } from "../../../runtime/pure.ts"
import { writeEntry } from "../entries/entry-mutation.ts"
import {
  clusteringStartOf,
  decodeObligation,
  isSameRow,
  keyEndOf,
  keyStart,
  tokenHighOf,
  tokenLowOf,
  viewAt,
  baseOf,
  viewOf,
} from "../entries/obligation.ts"
import { type OneRowSink, readStoredRow } from "../entries/read-row.ts"
import { NO_TIMER, type ViewTimer } from "../state/view-cpu.ts"

const FIRST_ROW_BYTES = 1024
const NO_BYTES = Buffer.alloc(0)

/**
 * An entry encoded as a mutation, valid until the next entry is built. Null if the store no longer has any trace of the
 * row.
 */
export type BuiltEntry = Buffer | null

interface MergedRow {
  readonly obligation: Buffer
  readonly read: MaybePromise<OneRowSink>
  decoded?: MaybePromise<KeyedRow | null>
}

export class EntryBuilder {
  readonly #store: () => LocalStore
  readonly #timer: ViewTimer
  readonly #writer = new MutationWriter(4096)
  readonly #entries = new FlatEntryWriter()
  readonly #parts = new KeyParts()
  readonly #row = new FlatRow()
  /** The view key in the form that flat-entry.ts expects: a row with a single cell. */
  readonly #key = new FlatRow()
  readonly #reader = new DirectRowReader()
  /** The obligation whose base row is cached in `#row`, or null after `newRound`. */
  #rowOf: Buffer | null = null
  /** The last row in this round that no direct read served. With UNNEST, a row has an obligation for each element. */
  #merged: MergedRow | null = null

  constructor(store: () => LocalStore, timer: ViewTimer = NO_TIMER) {
    this.#timer = timer
    this.#store = store
  }

  /** Discards the cached base row. Call it whenever rows may have changed since the last entry was built. */
  newRound(): void {
    this.#rowOf = null
    this.#merged = null
  }

  /**
   * Builds the entry, and returns a promise if the row must be read from disk. REQUIRES: the obligation refers to these
   * tables.
   */
  build(obligation: Buffer, base: TableSchema, view: TableSchema): MaybePromise<BuiltEntry> {
    assert(
      baseOf(obligation) === base.id && viewOf(obligation) === view.id,
      "an entry is built from its obligation's tables",
    )
    const flatView = flatViewOf(base, view)
    if (flatView !== null && !isAtNullKey(obligation, flatView) && this.#readRow(obligation, base))
      return this.#project(obligation, flatView)
    const row = this.#decodedRow(obligation, base)
    if (isPromise(row)) {
      return row.then((read) => {
        const entry = this.#write(obligation, base, view, read)
        // Copy the entry, because another one may overwrite the shared buffer before the caller resumes.
        return entry === null ? null : Buffer.from(entry)
      })
    }
    return this.#write(obligation, base, view, row)
  }

  #decodedRow(obligation: Buffer, base: TableSchema): MaybePromise<KeyedRow | null> {
    const merged = this.#mergedRow(obligation, base)
    const { read } = merged
    return (merged.decoded ??= isPromise(read) ? read.then((sink) => sink.result()) : read.result())
  }

  #mergedRow(obligation: Buffer, base: TableSchema): MergedRow {
    if (this.#merged === null || !isSameRow(this.#merged.obligation, obligation)) {
      const key = obligation.subarray(keyStart, keyEndOf(obligation))
      const clustering = obligation.subarray(clusteringStartOf(obligation), viewAt(obligation))
      this.#merged = { obligation, read: readStoredRow(this.#store(), base, key, clustering) }
    }
    return this.#merged
  }

  #write(obligation: Buffer, base: TableSchema, view: TableSchema, row: KeyedRow | null): BuiltEntry {
    if (row === null) return null
    this.#writer.reset()
    const begun = this.#timer.begin()
    const entry = writeEntry(this.#writer, base, view, row, decodeObligation(obligation).viewKey)
    this.#timer.end(view, begun)
    return entry
  }

  /** Loads the obligation's base row into `#row`. Returns false if the row needs the general path. */
  #readRow(obligation: Buffer, base: TableSchema): boolean {
    if (this.#rowOf !== null && isSameRow(this.#rowOf, obligation)) return true
    this.#rowOf = null
    const row = this.#reader.read(this.#store(), base, obligation)
    if (row === null) {
      // An updated or deleted row usually has versions in a memtable and in an SSTable.
      const { read } = this.#mergedRow(obligation, base)
      if (isPromise(read) || !read.flatResult(this.#row)) return false
    } else if (!readFlatRow(this.#row, row, 0)) return false
    this.#parts.set(base, obligation, keyStart, keyEndOf(obligation), this.#row)
    this.#rowOf = obligation
    return true
  }

  #project(obligation: Buffer, view: FlatView): Buffer {
    const writer = this.#writer
    writer.reset()
    const cell = this.#takeKey(obligation, view)
    this.#entries.locate(view, this.#parts, this.#key, cell)
    this.#entries.write(
      writer,
      view,
      this.#parts,
      this.#key,
      cell,
      this.#row,
      tokenHighOf(obligation),
      tokenLowOf(obligation),
    )
    return writer.out.view()
  }

  /**
   * Points the cell of `#key` at the value of the column that the view adds to its key, within the obligation. Returns
   * the cell's index, which is 0, or -1 if the view adds no column.
   */
  #takeKey(obligation: Buffer, view: FlatView): number {
    if (view.newKey < 0) return -1
    const at = newKeyAt(obligation, view)
    this.#key.setOnly(view.newKey, obligation, at + 4, at + 4 + readInt32(obligation, at))
    return 0
  }
}

/** Returns the offset in the obligation of the [bytes] that hold the view's new key column, inside any wrapper. */
function newKeyAt(obligation: Buffer, view: FlatView): number {
  let at = viewAt(obligation) + 4
  for (let index = 0; (view.parts[index] as number) >= 0; index++) at += 4 + readInt32(obligation, at)
  return view.wrapperFlag === null ? at : at + 4 + view.wrapperFlag.length
}

function isAtNullKey(obligation: Buffer, view: FlatView): boolean {
  return view.isNullable && readInt32(obligation, newKeyAt(obligation, view)) < 0
}

/**
 * Reads one row through the store's direct read path. To avoid allocations, the object is both the request and the
 * sink.
 */
class DirectRowReader implements DirectRead, DirectSink {
  table!: TableSchema
  tokenHigh = 0
  tokenLow = 0
  key: Buffer = Buffer.alloc(0)
  slices: DirectRead["slices"] = []
  readonly isOneRow = true
  readonly reversed = false
  readonly after = null
  /** No cell has expired at time 0, so expired cells are returned too. The view must receive them. */
  readonly nowSeconds = 0
  /** A view entry needs the exact timestamp of each cell, and the tombstones. */
  readonly isExact = true
  #bytes = Buffer.alloc(FIRST_ROW_BYTES)
  #isFound = false

  /**
   * Returns a buffer with the row at offset 0, valid until the next call. Returns null if the direct path cannot serve
   * the read, or if the row contains only deletions.
   */
  read(store: LocalStore, base: TableSchema, obligation: Buffer): Buffer | null {
    this.#isFound = false
    this.table = base
    this.key = obligation.subarray(keyStart, keyEndOf(obligation))
    murmur3Token(obligation, keyStart, this.key.length)
    this.tokenHigh = tokenHigh
    this.tokenLow = tokenLow
    const clustering =
      base.clustering.length === 0 ? NO_BYTES : obligation.subarray(clusteringStartOf(obligation), viewAt(obligation))
    this.slices = [{ start: clustering, startInclusive: true, end: clustering, endInclusive: true }]
    // oxlint-disable-next-line typescript/no-unnecessary-condition -- The read sets it.
    return store.readDirect(this, this) && this.#isFound ? this.#bytes : null
  }

  directRow(bytes: Buffer, at: number): boolean {
    const size = itemSize(bytes, at)
    if (size > this.#bytes.length) this.#bytes = Buffer.alloc(2 * size)
    bytes.copy(this.#bytes, 0, at, at + size)
    this.#isFound = true
    return false
  }
  /** The store must always consult older data too, because the entry needs all cells of the row. */
  isSufficientAlone(): boolean {
    return false
  }
}
