// Derives the entries that a write of a stored base row would send to one view.
import {
  FlatEntryWriter,
  type FlatView,
  KeyParts,
  KeysToNotify,
  flatViewOf,
  reachesNullKey,
} from "../../../data/flat-entry.ts"
import { readFlatRow } from "../../../data/flat-row-format.ts"
import { FlatRow } from "../../../data/flat-row.ts"
import type { KeyedRow } from "../../../data/local-store.ts"
import type { MutationWriter } from "../../../data/mutation.ts"
import type { BatchPartition } from "../../../data/row-batch.ts"
import { FLAG, itemFlags } from "../../../data/row-format.ts"
import type { TableSchema } from "../../../data/schema.ts"
import type { Buffer } from "../../../runtime/pure.ts"
import type { EntrySource } from "../../builds/entry-scan.ts"
import { writeEntry } from "../entries/entry-mutation.ts"
import type { FailedRows } from "../entries/failed-rows.ts"

export class ViewEntries implements EntrySource {
  readonly base: TableSchema
  readonly view: TableSchema
  readonly #failedRows: FailedRows
  /** Null if rows must be decoded into objects. The rows of a compact table may lack clustering values. */
  readonly #flat: FlatView | null
  readonly #row = new FlatRow()
  readonly #parts = new KeyParts()
  readonly #keys = new KeysToNotify()
  readonly #entries = new FlatEntryWriter()

  constructor(base: TableSchema, view: TableSchema, failedRows: FailedRows) {
    this.base = base
    this.view = view
    this.#failedRows = failedRows
    this.#flat = base.descriptor.compact === true ? null : flatViewOf(base, view)
  }

  writeInPlace(partition: BatchPartition, bytes: Buffer, at: number, out: MutationWriter): boolean {
    const view = this.#flat
    const row = this.#row
    const keys = this.#keys
    const entries = this.#entries
    // No view selects static columns.
    if ((itemFlags(bytes, at) & FLAG.static) !== 0) return true
    if (view === null || partition.covering(this.base, bytes, at) !== null) return false
    if (!readFlatRow(row, bytes, at) || reachesNullKey(view, row)) return false
    this.#parts.set(this.base, partition.keyBytes, partition.keyStart, partition.keyEnd, row)
    keys.find(view, this.#parts, null, row, row)
    if (keys.isSuspect) this.#failedRows.omissions.markRow(this.view, partition)
    // A single state of a row maps to at most one view key.
    if (keys.count === 0) return true
    const keyRow = keys.rows[0] as FlatRow
    const cell = keys.cells[0] as number
    entries.locateWithToken(view, this.#parts, keyRow, cell)
    entries.write(out, view, this.#parts, keyRow, cell, row, entries.tokenHigh, entries.tokenLow)
    return true
  }

  *write(row: KeyedRow, out: MutationWriter): Generator<void> {
    for (const viewKey of this.#failedRows.keysToNotify(this.base, this.view, null, row, row)) {
      writeEntry(out, this.base, this.view, row, viewKey)
      yield
    }
  }
}
