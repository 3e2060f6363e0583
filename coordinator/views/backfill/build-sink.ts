// For each stored row of a base table, the obligation that a write of it would make to one view; for usual rows, the entry as well.
import { ByteReader, ByteWriter, copyOf } from "../../../data/bytes.ts"
import { FlatEntryWriter, type FlatView, KeyParts, KeysToNotify, flatViewOf } from "../../../data/flat-entry.ts"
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

export interface Debtor {
  /** Whether the next obligation may come with its entry. */
  takesEntry(): boolean
  /** As obligation.ts and mutation.ts lay them out; valid during the call. */
  owe(obligation: ByteWriter, entry: ByteWriter | null): void
}

export class BuildSink implements RowSink {
  /** Seen so far, and the token of the last partition. */
  rows = 0
  token: Token | null = null
  readonly #base: TableSchema
  readonly #view: TableSchema
  readonly #debtor: Debtor
  readonly #failedRows: FailedRows
  /** Null: its rows go by objects. Those of compact tables may lack clustering values. */
  readonly #flat: FlatView | null
  readonly #row = new FlatRow()
  readonly #parts = new KeyParts()
  readonly #keys = new KeysToNotify()
  readonly #entries = new FlatEntryWriter()
  readonly #obligations = new FlatObligations(0)
  readonly #out = new ByteWriter()
  readonly #writer = new MutationWriter(256)
  #key: Buffer = Buffer.alloc(0)
  /** Whether a row of this partition says all that its entry must: no deletion lies over it, no column was dropped. */
  #isPlain = false

  constructor(base: TableSchema, view: TableSchema, debtor: Debtor, failedRows: FailedRows) {
    this.#failedRows = failedRows
    this.#base = base
    this.#view = view
    this.#debtor = debtor
    this.#flat = base.descriptor.compact === true ? null : flatViewOf(base, view)
  }

  partition(token: Token, key: Uint8Array, deletion: Deletion | null): void {
    this.#isPlain = deletion === null && this.#base.dropped === null
    this.token = token
    this.#key = copyOf(key, 0, key.length)
  }
  /** What a deletion covers is not among the merged cells, and only those make keys. */
  rangeTombstone(): void {
    this.#isPlain = false
  }
  partitionEnd(): void {}

  row(bytes: Buffer, from: number): boolean {
    if ((itemFlags(bytes, from) & FLAG.static) !== 0) return true
    this.rows++
    if (this.#flat !== null && readFlatRow(this.#row, bytes, from)) this.#oweFlat(this.#flat)
    else this.#oweByObjects(bytes, from)
    return true
  }

  #oweFlat(view: FlatView): void {
    const row = this.#row
    const key = this.#key
    this.#parts.set(this.#base, key, 0, key.length, row)
    this.#keys.find(view, this.#parts, null, row, row)
    // One state of a row has one key at most.
    if (this.#keys.count === 0) return
    const keyRow = this.#keys.rows[0] as FlatRow
    const cell = this.#keys.cells[0] as number
    this.#entries.place(view, this.#parts, keyRow, cell)
    this.#obligations.begin(this.#base.id, key, 0, key.length, row, this.#parts)
    const { tokenHigh, tokenLow } = this.#entries
    this.#obligations.write(this.#out, false, view, 0, tokenHigh, tokenLow, keyRow, cell)
    if (!this.#isPlain || !this.#debtor.takesEntry()) return this.#handOver(null)
    this.#writer.reset()
    this.#entries.write(this.#writer, view, this.#parts, keyRow, cell, row, tokenHigh, tokenLow)
    this.#handOver(this.#writer.out)
  }

  #oweByObjects(bytes: Buffer, from: number): void {
    const row = decodeRow(new ByteReader(bytes, from))
    const state = { row, key: this.#key, token: this.token as Token }
    const place = { base: this.#base.id, view: this.#view.id, key: this.#key, clustering: row.clustering }
    for (const viewKey of this.#failedRows.keysToNotify(this.#base, this.#view, null, state, state)) {
      const token = tokenOf(viewPartitionKey(this.#view, viewKey))
      encodeObligation({ ...place, viewKey, token, selfWritten: false, incarnation: 0, counter: 0 }, this.#out)
      this.#handOver(null)
    }
  }

  #handOver(entry: ByteWriter | null): void {
    this.#debtor.owe(this.#out, entry)
    this.#out.reset()
  }
}
