// How much a copy asks for at once. A source serves no client while it reads a page, and one that has clients makes a copy wait
// (reads/bulk-turns.ts). So pages shrink while answers take long, and grow while they do not. What the quickest answer took is the
// network's, and does not count.
import { DEFAULT_SIZES } from "../../data/internal-sizes.ts"

const LEAST_BYTES = 32 << 10
const MOST_BYTES = 512 << 10
const FIRST_ROWS = 50
/** More than the largest pages of all ranges take together, where nothing else is done. */
const LONG_MS = 100
const STEP = 1.1

export class PageSize {
  rows: number
  readonly #maxRows: number
  #bytes = LEAST_BYTES
  #quickestMs = Infinity

  constructor(maxRows: number = DEFAULT_SIZES.streamPageRows) {
    this.#maxRows = maxRows
    this.rows = Math.min(FIRST_ROWS, maxRows)
  }

  /** The limit on what a source examines for a page. It leaves room for the rows, which usually end the page first. */
  get maxBytes(): number {
    return 2 * this.#bytes
  }

  came(rows: number, bytes: number, tookMs: number): void {
    this.#quickestMs = Math.min(this.#quickestMs, tookMs)
    this.#bytes =
      tookMs - this.#quickestMs > LONG_MS
        ? Math.max(LEAST_BYTES, this.#bytes / STEP)
        : Math.min(MOST_BYTES, this.#bytes * STEP)
    if (rows === 0) return
    this.rows = Math.max(1, Math.min(this.#maxRows, 4 * this.rows, Math.floor((this.#bytes * rows) / bytes)))
  }

  failed(): void {
    this.rows = Math.max(1, this.rows >> 1)
    this.#bytes = Math.max(LEAST_BYTES, this.#bytes / 2)
  }
}
