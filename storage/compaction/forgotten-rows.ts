// Rows that a compaction leaves out because they say what is not so: a scrub has others for their place (docs/internals/views.md, section 6).
import type { Buffer } from "../../runtime/pure.ts"
import { clusteringEnd, clusteringStart } from "../../data/row-format.ts"
import type { TableSchema } from "../../data/schema.ts"
import type { Token } from "../../data/topology.ts"

/** Of a compaction's spec: cloneable. */
export interface ForgottenRow {
  readonly token: Token
  readonly key: Uint8Array
  readonly clustering: Uint8Array
}

export class ForgottenRows {
  readonly #table: TableSchema
  readonly #byToken = new Map<number, ForgottenRow[]>()
  /** Of the current partition. */
  #here: readonly ForgottenRow[] = []

  constructor(table: TableSchema, rows: readonly ForgottenRow[]) {
    this.#table = table
    for (const row of rows) this.#byToken.set(row.token.low, [...(this.#byToken.get(row.token.low) ?? []), row])
  }

  partition(tokenHigh: number, tokenLow: number, key: Buffer): void {
    const rows = this.#byToken.get(tokenLow)
    this.#here = rows === undefined ? [] : rows.filter((row) => row.token.high === tokenHigh && key.equals(row.key))
  }

  /** Of the current partition. */
  has(bytes: Buffer, at: number): boolean {
    return this.#here.some(
      ({ clustering }) =>
        this.#table.compareClustering(
          bytes,
          clusteringStart(at),
          clusteringEnd(bytes, at),
          clustering,
          0,
          clustering.length,
        ) === 0,
    )
  }
}
