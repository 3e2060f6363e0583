// Turns the stored rows of a base table into updates for one view, during a backfill. For each row it produces the
// obligation that a write of the row would create. For simple rows it also produces the finished entry, which saves
// reading the row a second time.
import { ByteReader, ByteWriter, copyOf } from "../../../data/bytes.ts"
import {
  FlatEntryWriter,
  type FlatView,
  KeyParts,
  KeysToNotify,
  flatViewOf,
  reachesNullKey,
} from "../../../data/flat-entry.ts"
import { FlatRow } from "../../../data/flat-row.ts"
import { readFlatRow } from "../../../data/flat-row-format.ts"
import type { RowSink } from "../../../data/local-store.ts"
import { MutationWriter } from "../../../data/mutation.ts"
import type { Deletion } from "../../../data/row.ts"
import { FLAG, decodeRow, itemFlags } from "../../../data/row-format.ts"
import type { TableSchema } from "../../../data/schema.ts"
import { tokenOf } from "../../../data/token.ts"
import type { Token } from "../../../data/topology.ts"
import { Buffer } from "../../../runtime/pure.ts"
import { viewPartitionKey } from "../entries/entry-mutation.ts"
import type { FailedRows } from "../entries/failed-rows.ts"
import { FlatObligations, encodeObligation } from "../entries/obligation.ts"

/** Receives the view updates that a `BuildSink` produces. */
export interface UpdateSink {
  /** Whether the sink accepts a finished entry along with the next obligation. */
  takesEntry(): boolean
  /**
   * Receives an obligation and optionally its entry, encoded as in obligation.ts and mutation.ts. Both are valid only
   * during the call.
   */
  add(obligation: ByteWriter, entry: ByteWriter | null): void
}

/** With UNNEST, few rows can produce many updates. After this many, the scan's step ends so that the builder can wait. */
const MAX_UNNESTED_PER_STEP = 1000

export class BuildSink implements RowSink {
  /** The number of rows seen so far. `token` is the token of the last partition. */
  rows = 0
  token: Token | null = null
  #base: TableSchema
  #view: TableSchema
  readonly #updates: UpdateSink
  readonly #failedRows: FailedRows
  /**
   * The view's plan for the allocation-free path (flat-entry.ts), or null if rows must be decoded into objects. Compact
   * tables always take the object path, because their rows may lack clustering values.
   */
  #flat: FlatView | null
  readonly #row = new FlatRow()
  readonly #parts = new KeyParts()
  readonly #keys = new KeysToNotify()
  readonly #entries = new FlatEntryWriter()
  readonly #obligations = new FlatObligations(0)
  readonly #out = new ByteWriter()
  readonly #writer = new MutationWriter(256)
  #key: Buffer = Buffer.alloc(0)
  /**
   * Whether an entry can be built from a row of this partition alone. That requires that no partition or range deletion
   * applies and that the table has no dropped columns.
   */
  #isPlain = false
  #unnested = 0

  constructor(base: TableSchema, view: TableSchema, updates: UpdateSink, failedRows: FailedRows) {
    this.#failedRows = failedRows
    this.#base = base
    this.#view = view
    this.#updates = updates
    this.#flat = flatPlan(base, view)
  }

  /** REQUIRES: the next row's partition has yet to be announced. */
  setTables(base: TableSchema, view: TableSchema): void {
    this.#base = base
    this.#view = view
    this.#flat = flatPlan(base, view)
  }

  partition(token: Token, key: Uint8Array, deletion: Deletion | null): void {
    this.#isPlain = deletion === null && this.#base.dropped === null
    this.token = token
    this.#key = copyOf(key, 0, key.length)
  }
  /**
   * The tombstone need not be kept to derive view keys: those come from the merged cells, which exclude the covered
   * ones. An entry would have to carry the deletion, though, so the rest of this partition produces only obligations.
   */
  rangeTombstone(): void {
    this.#isPlain = false
  }
  partitionEnd(): void {}

  row(bytes: Buffer, from: number): boolean {
    if ((itemFlags(bytes, from) & FLAG.static) !== 0) return true
    this.rows++
    if (this.#flat !== null && readFlatRow(this.#row, bytes, from) && !reachesNullKey(this.#flat, this.#row))
      this.#addFlatRow(this.#flat)
    else this.#addDecodedRow(bytes, from)
    if (this.#unnested < MAX_UNNESTED_PER_STEP) return true
    this.#unnested = 0
    return false
  }

  #addFlatRow(view: FlatView): void {
    const row = this.#row
    const key = this.#key
    this.#parts.set(this.#base, key, 0, key.length, row)
    this.#keys.find(view, this.#parts, null, row, row)
    if (this.#keys.isSuspect) this.#failedRows.omissions.markRow(this.#view, this.token as Token)
    // A single state of a row maps to at most one view key.
    if (this.#keys.count === 0) return
    const keyRow = this.#keys.rows[0] as FlatRow
    const cell = this.#keys.cells[0] as number
    this.#entries.locateWithToken(view, this.#parts, keyRow, cell)
    this.#obligations.begin(this.#base.id, key, 0, key.length, row, this.#parts)
    const { tokenHigh, tokenLow } = this.#entries
    this.#obligations.write(this.#out, false, view, 0, tokenHigh, tokenLow, keyRow, cell)
    if (!this.#isPlain || !this.#updates.takesEntry()) return this.#emit(null)
    this.#writer.reset()
    this.#entries.write(this.#writer, view, this.#parts, keyRow, cell, row, tokenHigh, tokenLow)
    this.#emit(this.#writer.out)
  }

  #addDecodedRow(bytes: Buffer, from: number): void {
    const row = decodeRow(new ByteReader(bytes, from))
    const state = { row, key: this.#key, token: this.token as Token }
    const place = { base: this.#base.id, view: this.#view.id, key: this.#key, clustering: row.clustering }
    for (const viewKey of this.#failedRows.keysToNotify(this.#base, this.#view, null, state, state)) {
      const token = tokenOf(viewPartitionKey(this.#view, viewKey))
      encodeObligation({ ...place, viewKey, token, selfWritten: false, incarnation: 0, counter: 0 }, this.#out)
      this.#emit(null)
      if (this.#view.view?.unnest !== undefined) this.#unnested++
    }
  }

  #emit(entry: ByteWriter | null): void {
    this.#updates.add(this.#out, entry)
    this.#out.reset()
  }
}

function flatPlan(base: TableSchema, view: TableSchema): FlatView | null {
  return base.descriptor.compact === true ? null : flatViewOf(base, view)
}
