// Reads the base rows of many ascending token ranges in batches, for a refresh (row-refresh.ts). A few thousand writes
// leave about a thousand dirty ranges with a few rows each, which are too small to be worth a round trip. So one read
// covers ranges that are close together, and the rows between them are discarded. After each page the scan skips to the
// next range, so a gap wastes at most one page however large the table is.
import { partitionPoint } from "../../../data/arrays.ts"
import type { KeyedRow } from "../../../data/local-store.ts"
import { compareTokens } from "../../../data/token.ts"
import type { Token, TokenRange } from "../../../data/topology.ts"
import { bucketIndex } from "../../cluster/ring-buckets.ts"
import type { ReadPosition } from "../../reads/read-position.ts"
import type { BasePage } from "../scrub/scrub-walk.ts"

/** The widest gap that one read crosses. */
const MAX_GAP_BUCKETS = 32
const CELL_OVERHEAD_BYTES = 16

type ReadPage = (range: TokenRange, from: ReadPosition | null) => Promise<BasePage>

export class SparseScan {
  /** The token that the scan has reached. */
  reached: Token
  readonly #ranges: readonly TokenRange[]
  readonly #readPage: ReadPage
  /** The index of the first range that has unread rows, and the position in it. */
  #next = 0
  #from: ReadPosition | null = null

  /** REQUIRES: there is at least one range, and the ranges are ascending, disjoint and do not wrap around. */
  constructor(ranges: readonly TokenRange[], readPage: ReadPage) {
    this.#ranges = ranges
    this.#readPage = readPage
    this.reached = (ranges[0] as TokenRange).start
  }

  get isDone(): boolean {
    return this.#next === this.#ranges.length
  }

  /** Whether one of the ranges contains the token. */
  covers(token: Token): boolean {
    const range = this.#ranges[this.#indexOf(token)]
    return range !== undefined && compareTokens(range.start, token) < 0
  }

  /** Whether all rows with this token have been returned. The partition in which a page ends may have more. */
  hasPassed(token: Token): boolean {
    const order = compareTokens(token, this.reached)
    return this.#from === null ? order <= 0 : order < 0
  }

  /** Reads pages until one of the limits is reached. */
  async nextBatch(maxPages: number, maxBytes: number): Promise<KeyedRow[]> {
    const rows: KeyedRow[] = []
    for (let [pages, bytes] = [0, 0]; pages < maxPages && bytes < maxBytes && !this.isDone; pages++) {
      for (const row of await this.#nextPage()) {
        if (!this.covers(row.token)) continue
        rows.push(row)
        bytes += sizeOf(row)
      }
    }
    return rows
  }

  async #nextPage(): Promise<readonly KeyedRow[]> {
    const at = (index: number): TokenRange => this.#ranges[index] as TokenRange
    const gapAfter = (index: number): number => bucketIndex(at(index + 1).start.high) - bucketIndex(at(index).end.high)
    let last = this.#next
    while (last + 1 < this.#ranges.length && gapAfter(last) <= MAX_GAP_BUCKETS) last++
    const { rows, end } = await this.#readPage({ start: at(this.#next).start, end: at(last).end }, this.#from)
    this.#next = end === null ? last + 1 : this.#indexOf(end.token)
    this.#from = end !== null && this.covers(end.token) ? end : null
    this.reached = this.#from?.token ?? at(this.#next - 1).end
    return rows
  }

  /** Returns the index of the first range that ends at or after the token. */
  #indexOf(token: Token): number {
    return partitionPoint(this.#ranges, ({ end }) => compareTokens(end, token) < 0)
  }
}

function sizeOf({ key, row }: KeyedRow): number {
  let bytes = key.length + row.clustering.length + CELL_OVERHEAD_BYTES
  for (const { path, value } of row.cells) bytes += CELL_OVERHEAD_BYTES + (path?.length ?? 0) + (value?.length ?? 0)
  return bytes
}
