// Derives the entries that a write of a stored base row would send to one view.
import { ByteWriter } from "../../../data/support/bytes.ts"
import {
  FlatEntryWriter,
  type FlatView,
  KeyParts,
  KeysToNotify,
  flatViewOf,
  reachesNullKey,
} from "../../../data/entries/flat-entry.ts"
import { readFlatRow } from "../../../data/rows/flat-row-format.ts"
import { FlatRow } from "../../../data/rows/flat-row.ts"
import type { InternalSizes } from "../../../data/support/internal-sizes.ts"
import type { KeyedRow } from "../../../data/store/local-store.ts"
import type { MutationWriter } from "../../../data/rows/mutation.ts"
import type { BatchPartition } from "../../../data/store/row-batch.ts"
import { FLAG, itemFlags } from "../../../data/rows/row-format.ts"
import type { TableSchema } from "../../../data/schema/schema.ts"
import { tokenOf } from "../../../data/ring/token.ts"
import type { Buffer, MaybePromise } from "../../../runtime/pure.ts"
import type { EntrySource } from "../../builds/entry-scan.ts"
import { viewPartitionKey, writeEntry } from "../entries/entry-mutation.ts"
import type { FailedRows } from "../entries/failed-rows.ts"
import { encodeObligation } from "../entries/obligation.ts"
import type { Outbox } from "../outbox/outbox.ts"

/** The most obligations that a build has pending. */
const MAX_OPEN = 2000

type ViewKey = ReturnType<FailedRows["keysToNotify"]>[number]

export interface ViewEntriesDeps {
  readonly failedRows: FailedRows
  readonly outbox: Outbox
  readonly sizes: InternalSizes
}

export class ViewEntries implements EntrySource {
  readonly base: TableSchema
  readonly view: TableSchema
  readonly #deps: ViewEntriesDeps
  /** Null if rows must be decoded into objects. The rows of a compact table may lack clustering values. */
  readonly #flat: FlatView | null
  readonly #row = new FlatRow()
  readonly #parts = new KeyParts()
  readonly #keys = new KeysToNotify()
  readonly #entries = new FlatEntryWriter()

  constructor(base: TableSchema, view: TableSchema, deps: ViewEntriesDeps) {
    this.base = base
    this.view = view
    this.#deps = deps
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
    if (keys.isSuspect) this.#deps.failedRows.omissions.markRow(this.view, partition)
    // A single state of a row maps to at most one view key.
    if (keys.count === 0) return true
    const keyRow = keys.rows[0] as FlatRow
    const cell = keys.cells[0] as number
    entries.locateWithToken(view, this.#parts, keyRow, cell)
    entries.write(out, view, this.#parts, keyRow, cell, row, entries.tokenHigh, entries.tokenLow)
    return true
  }

  /** Each entry of a row can repeat its large values, so those that exceed a run go through the outbox. */
  *write(row: KeyedRow, out: MutationWriter): Generator<MaybePromise<unknown>> {
    const { failedRows, outbox, sizes } = this.#deps
    const keys = failedRows.keysToNotify(this.base, this.view, null, row, row)
    let at = 0
    for (let bytes = 0; at < keys.length && bytes < sizes.buildRunBytes; at++) {
      writeEntry(out, this.base, this.view, row, keys[at] as ViewKey)
      bytes += out.out.length
      yield
    }
    for (; at < keys.length; at += MAX_OPEN)
      yield Promise.all(keys.slice(at, at + MAX_OPEN).map((key) => sendAsUpdate(outbox, this, row, key)))
  }
}

/** Sends the entry as a write would. Resolves once all view replicas have it. */
function sendAsUpdate(
  outbox: Outbox,
  { base, view }: Pick<ViewEntries, "base" | "view">,
  { key, row }: KeyedRow,
  viewKey: ViewKey,
): Promise<void> {
  const out = new ByteWriter()
  const place = { base: base.id, view: view.id, key, clustering: row.clustering, viewKey }
  const token = tokenOf(viewPartitionKey(view, viewKey))
  encodeObligation({ ...place, token, selfWritten: false, incarnation: 0, counter: 0 }, out)
  return new Promise((resolve) => outbox.addBuilt(out.take(), resolve))
}
