// Reads a table page by page. The page size follows the size of the rows, which bounds memory.
//
// Cassandra ends every query after 2^31-1 rows, as if the table ended there. A scan therefore follows a paging state
// only for a limited number of rows, and then starts new queries after the last key (key-ranges.ts). That key is also
// the position from which a scan resumes, even inside a wide partition.
import type { Row } from "../client/response.ts"
import { type KeyRange, WHOLE_TABLE, isSameKey, rangesAfter } from "./key-ranges.ts"
import { type Layout, whereKey } from "./layout.ts"
import { type CellRow, keyOf, regularRow, staticRow } from "./rows.ts"
import type { Reader } from "./session.ts"

export interface Page {
  readonly rows: readonly CellRow[]
  /** The number of rows as CQL counts them, which is at least 1. */
  readonly count: number
  /** The position after this page. */
  readonly lastKey: readonly Buffer[]
  /** How much of the token ring has been read, or null if the partitioner does not allow an estimate. */
  readonly fraction: number | null
}

export interface ScanOptions {
  /** The `lastKey` of a page, after which the scan starts. */
  readonly afterKey?: readonly Buffer[] | undefined
  /** In place of `afterKey`, a paging state of the query for the whole table, which a state file may hold. */
  readonly pagingState?: Buffer | undefined
  /** The key of the only partition to read. */
  readonly partition?: readonly Buffer[]
  readonly maxRows: number
  /** Infinity means no limit. */
  readonly rowsPerSecond: number
  /** The number of rows after which a query is replaced. */
  readonly rowsPerQuery?: number
}

const PAGE_BYTES = 2 << 20
const FIRST_PAGE_ROWS = 4
const MAX_PAGE_ROWS = 1000
const ROWS_PER_QUERY = 100_000

/** Yields the pages in order, until the table ends or `maxRows` is reached. It reads one page ahead. */
export async function* scan(reader: Reader, layout: Layout, options: ScanOptions): AsyncGenerator<Page> {
  const pages = new Scan(reader, layout, options).pages()
  for (let next = await pages.next(); next.done !== true;) {
    const ahead = pages.next()
    // The caller may stop before it awaits this page.
    ahead.catch(() => undefined)
    yield next.value
    next = await ahead
  }
}

class Scan {
  readonly #reader: Reader
  readonly #layout: Layout
  readonly #options: ScanOptions
  #remainingRows: number
  #pageRows = FIRST_PAGE_ROWS
  #lastKey: readonly Buffer[] | null
  /** The partition whose static row was returned last. */
  #partition: readonly Buffer[] = []

  constructor(reader: Reader, layout: Layout, options: ScanOptions) {
    this.#reader = reader
    this.#layout = layout
    this.#options = options
    this.#remainingRows = options.maxRows
    this.#lastKey = options.afterKey ?? null
  }

  async *pages(): AsyncGenerator<Page> {
    const { partition, pagingState, rowsPerQuery = ROWS_PER_QUERY } = this.#options
    if (partition !== undefined) {
      yield* this.#query({ where: whereKey(this.#layout, partition.length), values: partition }, Infinity, null)
      return
    }
    // A saved paging state may be about to run out, so it is used only to find a key.
    if (pagingState !== undefined && (yield* this.#query(WHOLE_TABLE, 1, pagingState))) return
    for (let isAtEnd = false; !isAtEnd && this.#remainingRows > 0;) {
      const key = this.#lastKey
      for (const range of key === null ? [WHOLE_TABLE] : await rangesAfter(this.#reader, this.#layout, key)) {
        isAtEnd = yield* this.#query(range, rowsPerQuery, null)
        if (!isAtEnd) break
      }
    }
  }

  /** Returns true if the range ended before `rowLimit` rows. */
  async *#query({ where, values }: KeyRange, rowLimit: number, start: Buffer | null): AsyncGenerator<Page, boolean> {
    const reader = this.#reader
    const { select, consistency } = this.#layout
    const text = `${select} ${where}`.trimEnd()
    for (let [pagingState, count] = [start, 0]; this.#remainingRows > 0;) {
      const paging = pagingState === null ? {} : { pagingState }
      const wanted = Math.min(this.#pageRows, this.#remainingRows, rowLimit - count, this.#options.rowsPerSecond / 4)
      const { readAtSeconds, result } = await reader.retry(async (failures) => ({
        readAtSeconds: reader.nowSeconds(),
        // The page may have failed because it is too large.
        result: await reader.select(text, {
          values,
          consistency,
          pageSize: Math.ceil(wanted / 4 ** failures),
          ...paging,
        }),
      }))
      const [first] = result.rows
      const isRepeated = first !== undefined && isSameKey(keyOf(this.#layout, first), this.#lastKey ?? [])
      const rows = isRepeated ? result.rows.slice(1) : result.rows
      if (rows.length > 0) yield this.#take(rows, readAtSeconds)
      count += rows.length
      if (count >= rowLimit) return false
      pagingState = result.pagingState
      if (pagingState === null) return true
    }
    return false
  }

  /** Turns rows into a page, and advances the scan past them. */
  #take(resultRows: readonly Row[], readAtSeconds: number): Page {
    const layout = this.#layout
    const rows: CellRow[] = []
    let bytes = 1
    for (const row of resultRows) {
      for (const value of row) bytes += 4 + (value?.length ?? 0)
      const partition = row.slice(0, layout.partitionKeyLength) as Buffer[]
      const statics = isSameKey(partition, this.#partition) ? null : staticRow(layout, row, readAtSeconds)
      this.#partition = partition
      for (const each of [statics, regularRow(layout, row, readAtSeconds)]) if (each !== null) rows.push(each)
    }
    const [count, last] = [resultRows.length, resultRows.at(-1) as Row]
    this.#remainingRows -= count
    this.#pageRows = Math.max(1, Math.min(MAX_PAGE_ROWS, count * Math.min(4, PAGE_BYTES / bytes)))
    this.#lastKey = keyOf(layout, last)
    const token = layout.hasBigintTokens ? last.at(-1) : null
    const fraction = token?.length === 8 ? token.readInt32BE(0) / 2 ** 32 + 0.5 : null
    return { rows, count, lastKey: this.#lastKey, fraction }
  }
}
