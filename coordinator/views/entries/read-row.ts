// Reads one base row together with the partition and range deletions that cover it. The rows of materialized views are
// built from the result.
import { ByteReader } from "../../../data/bytes.ts"
import type { LocalStore, RowSink, KeyedRow } from "../../../data/local-store.ts"
import { NO_LIMIT, type ReadCommand } from "../../../data/read-command.ts"
import { copyTombstone } from "../../../data/range-tombstones.ts"
import { coveringDeletion, mergeRows } from "../../../data/reconcile.ts"
import type { Deletion, RangeTombstone, Row } from "../../../data/row.ts"
import { decodeRow } from "../../../data/row-format.ts"
import type { TableSchema } from "../../../data/schema.ts"
import { tokenOf } from "../../../data/token.ts"
import type { Token } from "../../../data/topology.ts"
import { Buffer, type MaybePromise, isPromise } from "../../../runtime/pure.ts"

/**
 * Reads a row from the local store. Its `deletion` is the newest deletion that covers it. Returns null if there is
 * neither a row nor a covering deletion. The result references `key` and `clustering` without copying them.
 */
export function readRowView(
  store: LocalStore,
  table: TableSchema,
  key: Uint8Array,
  clustering: Uint8Array,
): MaybePromise<KeyedRow | null> {
  const sink = new OneRowSink(table, key, tokenOf(key), clustering)
  const reading = store.read(readOneRow(table, key, clustering, 0), sink)
  return isPromise(reading) ? reading.then(() => sink.result()) : sink.result()
}

/** Returns the command that reads one row. Its result is meant for a `OneRowSink`. */
export function readOneRow(
  table: TableSchema,
  key: Uint8Array,
  clustering: Uint8Array,
  nowSeconds: number,
): ReadCommand {
  return {
    table,
    nowSeconds,
    target: { kind: "partition", token: tokenOf(key), key },
    slices:
      clustering.length === 0
        ? null
        : [{ start: clustering, startInclusive: true, end: clustering, endInclusive: true }],
    reversed: false,
    limit: NO_LIMIT,
    perPartitionLimit: NO_LIMIT,
    after: null,
  }
}

/** Collects the result of `readOneRow`, and folds any covering deletion into the row. */
export class OneRowSink implements RowSink {
  readonly #table: TableSchema
  readonly #key: Uint8Array
  readonly #token: Token
  readonly #clustering: Uint8Array
  #partitionDeletion: Deletion | null = null
  readonly #tombstones: RangeTombstone[] = []
  #row: Row | null = null

  constructor(table: TableSchema, key: Uint8Array, token: Token, clustering: Uint8Array) {
    this.#table = table
    this.#key = key
    this.#token = token
    this.#clustering = clustering
  }

  partition(_token: Token, _key: Uint8Array, deletion: Deletion | null): void {
    this.#partitionDeletion = deletion
  }
  rangeTombstone(tombstone: RangeTombstone): void {
    this.#tombstones.push(copyTombstone(tombstone))
  }
  row(bytes: Uint8Array, from: number, to: number): boolean {
    // Copy the bytes. They belong to the store, and the row is used after this call returns.
    const row = decodeRow(new ByteReader(Buffer.from(bytes.subarray(from, to))))
    if (!row.isStatic) this.#row = row
    return true
  }
  partitionEnd(): void {}

  result(): KeyedRow | null {
    const covering = coveringDeletion(this.#table, this.#clustering, this.#partitionDeletion, this.#tombstones)
    if (this.#row === null && covering === null) return null
    const empty: Row = {
      isStatic: false,
      clustering: this.#clustering,
      marker: null,
      deletion: covering,
      complexDeletions: [],
      cells: [],
    }
    const rows = this.#row === null ? [empty] : covering === null ? [this.#row] : [this.#row, empty]
    const row = mergeRows(rows, null)
    return row === null ? null : { row, key: this.#key, token: this.#token }
  }
}
