// For each stored row of a base table, the obligation that a write of it would make to one view.
import { ByteReader, ByteWriter, copyOf } from "../../data/bytes.ts"
import { FlatEntryWriter, type FlatView, KeyParts, KeysToNotify, flatViewOf } from "../../data/flat-entry.ts"
import { FlatRow } from "../../data/flat-row.ts"
import { readFlatRow } from "../../data/flat-row-format.ts"
import type { RowSink } from "../../data/local-store.ts"
import { FLAG, decodeRow, itemFlags } from "../../data/row-format.ts"
import type { TableSchema } from "../../data/schema.ts"
import { tokenOf } from "../../data/token.ts"
import type { Token } from "../../data/topology.ts"
import { keysToNotify } from "../../data/view-entry.ts"
import { Buffer } from "../../runtime/pure.ts"
import { viewPartitionKey } from "./entry-mutation.ts"
import { FlatObligations, encodeObligation } from "./obligation.ts"

export class BuildSink implements RowSink {
  /** Seen so far, and the token of the last partition. */
  rows = 0
  token: Token | null = null
  readonly #base: TableSchema
  readonly #view: TableSchema
  readonly #owe: (obligation: Buffer) => void
  /** Null: its rows go by objects. Those of compact tables may lack clustering values. */
  readonly #flat: FlatView | null
  readonly #row = new FlatRow()
  readonly #parts = new KeyParts()
  readonly #keys = new KeysToNotify()
  readonly #entries = new FlatEntryWriter()
  readonly #obligations = new FlatObligations(0)
  readonly #out = new ByteWriter()
  #key: Buffer = Buffer.alloc(0)

  /** `owe` may keep the bytes (obligation.ts). */
  constructor(base: TableSchema, view: TableSchema, owe: (obligation: Buffer) => void) {
    this.#base = base
    this.#view = view
    this.#owe = owe
    this.#flat = base.descriptor.compact === true ? null : flatViewOf(base, view)
  }

  partition(token: Token, key: Uint8Array): void {
    this.token = token
    this.#key = copyOf(key, 0, key.length)
  }
  /** What a deletion covers is not among the merged cells, and only those make keys. */
  rangeTombstone(): void {}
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
    const cell = this.#keys.cells[0] as number
    this.#entries.place(view, this.#parts, row, cell)
    this.#obligations.begin(this.#base.id, key, 0, key.length, row, this.#parts)
    this.#obligations.write(this.#out, false, view, 0, this.#entries.tokenHigh, this.#entries.tokenLow, row, cell)
    this.#handOver()
  }

  #oweByObjects(bytes: Buffer, from: number): void {
    const row = decodeRow(new ByteReader(bytes, from))
    const state = { row, key: this.#key, token: this.token as Token }
    const place = { base: this.#base.id, view: this.#view.id, key: this.#key, clustering: row.clustering }
    for (const viewKey of keysToNotify(this.#base, this.#view, null, state, state)) {
      const token = tokenOf(viewPartitionKey(this.#view, viewKey))
      encodeObligation({ ...place, viewKey, token, selfWritten: false, incarnation: 0, counter: 0 }, this.#out)
      this.#handOver()
    }
  }

  #handOver(): void {
    this.#owe(copyOf(this.#out.buffer, 0, this.#out.length))
    this.#out.reset()
  }
}
