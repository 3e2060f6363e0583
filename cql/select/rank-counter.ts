// Numbers the rows of one partition of a top-N view, which arrive in clustering order.
import { ByteReader } from "../../data/bytes.ts"
import { CELL_KIND } from "../../data/row.ts"
import { clusteringEnd, clusteringStart, decodeRow, rowBytes } from "../../data/row-format.ts"
import { componentEnd } from "../../data/comparator.ts"
import type { ColumnId } from "../../data/schema.ts"
import { Buffer } from "../../runtime/pure.ts"
import type { RankingPlan } from "./ranking-plan.ts"
import type { Partition } from "./source-pages.ts"

/** A ranked row's place in its partition, from which counting can continue. */
export interface RankPosition {
  readonly key: Buffer
  readonly clustering: Buffer
  readonly rowNumber: number
  readonly rank: number
}

export class RankCounter {
  readonly partition: Partition
  /** The clustering of the last row seen, whether or not it took a rank. */
  seen: Buffer | null
  readonly #plan: RankingPlan
  readonly #nowSeconds: number
  #last: RankPosition | null
  #isPastLimit = false

  /** Counts from the head of the partition, or from the row after `last`. */
  constructor(plan: RankingPlan, partition: Partition, nowSeconds: number, last: RankPosition | null) {
    this.partition = partition
    this.seen = last?.clustering ?? null
    this.#plan = plan
    this.#nowSeconds = nowSeconds
    this.#last = last
  }

  /** True if no later row can be within the limit. */
  get isComplete(): boolean {
    const { ranking, table } = this.#plan
    if (this.#isPastLimit || (this.seen !== null && table.clustering.length === 0)) return true
    return ranking.function === "row_number" && this.ranksLeft <= 0
  }

  /** Ends the count before the limit. */
  stop(): void {
    this.#isPastLimit = true
  }

  get ranksLeft(): number {
    return this.#plan.ranking.limit - (this.#last?.rank ?? 0)
  }

  /** Returns the next row's position, or null if it is not among the top rows. It keeps a reference to `bytes`. */
  count(bytes: Buffer): RankPosition | null {
    const { ranking, condition } = this.#plan
    const { key } = this.partition
    const clustering = (this.seen = bytes.subarray(clusteringStart(0), clusteringEnd(bytes, 0)))
    const rank = this.#rankOf(clustering)
    this.#isPastLimit = rank > ranking.limit
    if (this.#isPastLimit || condition?.holds(key, bytes, 0, this.#nowSeconds) === false) return null
    return (this.#last = { key, clustering, rank, rowNumber: (this.#last?.rowNumber ?? 0) + 1 })
  }

  #rankOf(clustering: Buffer): number {
    const { ranking, table } = this.#plan
    const last = this.#last
    if (last === null) return 1
    if (ranking.function === "row_number") return last.rank + 1
    let end = 0
    for (let column = 0; column < ranking.orderColumns; column++) end = componentEnd(clustering, end)
    if (table.compareClustering(clustering, 0, end, last.clustering, 0, last.clustering.length) === 0) return last.rank
    return (ranking.function === "rank" ? last.rowNumber : last.rank) + 1
  }
}

/** Returns a copy of the row with a cell for its rank. */
export function withRank(bytes: Buffer, column: ColumnId, rank: number): Buffer {
  const row = decodeRow(new ByteReader(bytes))
  const value = Buffer.allocUnsafe(8)
  value.writeUInt32BE(rank, value.writeUInt32BE(0))
  // Sharing the timestamp keeps a SIMPLE row SIMPLE, which is faster to project.
  const { timestampHigh = 0, timestampLow = 0 } = row.marker ?? row.cells[0] ?? {}
  const cell = {
    column,
    path: null,
    kind: CELL_KIND.plain,
    timestampHigh,
    timestampLow,
    ttlSeconds: 0,
    expiresAt: 0,
    value,
  }
  const index = row.cells.findLastIndex((each) => each.column < column) + 1
  return rowBytes({ ...row, cells: row.cells.toSpliced(index, 0, cell) })
}
