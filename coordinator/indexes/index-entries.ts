// Derives the entries of stored base rows for the build of one index.
import { ByteReader } from "../../data/bytes.ts"
import { type IndexEntry, indexEntries } from "../../data/index-terms.ts"
import type { KeyedRow, LogPosition } from "../../data/local-store.ts"
import type { MutationWriter } from "../../data/mutation.ts"
import type { BatchPartition } from "../../data/row-batch.ts"
import { decodeRow, itemSize } from "../../data/row-format.ts"
import type { IndexSchema, TableSchema } from "../../data/schema.ts"
import type { Buffer } from "../../runtime/pure.ts"
import type { EntrySource } from "../builds/entry-scan.ts"
import { entriesOf } from "./row-entries.ts"

/** A larger row may have so many entries that the build must pause within it. So may any row under a SASI index. */
const MAX_SMALL_ROW_BYTES = 4096

export class IndexEntries implements EntrySource {
  readonly base: TableSchema
  readonly #source: { readonly index: IndexSchema; readonly position: LogPosition }

  /** `position` is the end of the commit log when the rows are read. */
  constructor(base: TableSchema, index: IndexSchema, position: LogPosition) {
    this.base = base
    this.#source = { index, position }
  }

  writeInPlace(partition: BatchPartition, bytes: Buffer, at: number, out: MutationWriter): boolean {
    if (this.#source.index.sasi !== null || itemSize(bytes, at) > MAX_SMALL_ROW_BYTES) return false
    const row = decodeRow(new ByteReader(bytes, at))
    indexEntries(this.base, partition, partition.key(), row, (entry) => writeEntry(entry, out), this.#source)
    return true
  }

  *write(row: KeyedRow, out: MutationWriter): Generator<void> {
    for (const entries of entriesOf(this.base, this.#source, row))
      for (const entry of entries) yield writeEntry(entry, out)
  }
}

function writeEntry({ index, shardToken, shardKey, row }: IndexEntry, out: MutationWriter): void {
  out.beginWithToken(shardKey, 0, shardKey.length, shardToken.high, shardToken.low)
  out.beginUpdate(index.table.id)
  out.row(row)
  out.endUpdate()
  out.finish()
}
