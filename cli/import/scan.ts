// Reads a table page by page. The position is the server's paging state, so a scan works with every partitioner and can
// resume inside a wide partition. The page size follows the size of the rows, which bounds memory.
import type { Row } from "../client/response.ts"
import type { Layout } from "./layout.ts"
import { type CellRow, regularRow, staticRow } from "./rows.ts"
import type { Reader } from "./session.ts"

export interface Page {
  readonly rows: readonly CellRow[]
  /** The number of rows as CQL counts them. */
  readonly count: number
  /** The position after this page, or null at the end of the table. */
  readonly pagingState: Buffer | null
  /** How much of the token ring has been read, or null if the partitioner does not allow an estimate. */
  readonly fraction: number | null
}

export interface ScanOptions {
  readonly pagingState: Buffer | null
  readonly maxRows: number
  /** Infinity means no limit. */
  readonly rowsPerSecond: number
}

const PAGE_BYTES = 2 << 20
const FIRST_PAGE_ROWS = 4
const MAX_PAGE_ROWS = 1000

/** Yields the pages in order. It reads one page ahead. */
export async function* scan(reader: Reader, layout: Layout, options: ScanOptions): AsyncGenerator<Page> {
  let remaining = options.maxRows
  let partition: Row = []
  const fetch = (pagingState: Buffer | null, wantedRows: number) => {
    const fetching = reader.retry(async (failures) => {
      // The page may have failed because it is too large.
      const rows = Math.min(wantedRows, MAX_PAGE_ROWS, remaining, options.rowsPerSecond / 4) / 4 ** failures
      const request = { pageSize: Math.ceil(rows), ...(pagingState === null ? {} : { pagingState }) }
      const readAtSeconds = reader.nowSeconds()
      return { readAtSeconds, result: await reader.select(layout.select, request) }
    })
    // The caller may stop before it awaits this page.
    fetching.catch(() => undefined)
    return fetching
  }
  for (let next = remaining > 0 ? fetch(options.pagingState, FIRST_PAGE_ROWS) : null; next !== null;) {
    const { readAtSeconds, result }: Awaited<ReturnType<typeof fetch>> = await next
    const count = result.rows.length
    const rows: CellRow[] = []
    let bytes = 1
    for (const row of result.rows) {
      for (const value of row) bytes += 4 + (value?.length ?? 0)
      const key = row.slice(0, layout.partitionKeyLength)
      const isNewPartition = key.some((value, at) => partition[at]?.equals(value as Buffer) !== true)
      partition = key
      const statics = isNewPartition ? staticRow(layout, row, readAtSeconds) : null
      for (const each of [statics, regularRow(layout, row, readAtSeconds)]) if (each !== null) rows.push(each)
    }
    remaining -= count
    const { pagingState } = result
    const nextRows = Math.max(1, count * Math.min(4, PAGE_BYTES / bytes))
    next = pagingState === null || remaining <= 0 ? null : fetch(pagingState, nextRows)
    const token = layout.hasBigintTokens ? result.rows.at(-1)?.at(-1) : null
    yield { rows, count, pagingState, fraction: token?.length === 8 ? token.readInt32BE(0) / 2 ** 32 + 0.5 : null }
  }
}
