// Whether two answers hold the same rows, in whatever order: a view and its query recomputed, or the same read through
// two nodes.
import { type Rows, differing } from "./workload.ts"

/** A line for each row that `found` lacks or should not have. Empty: they are the same. */
export function rowDifferences(expected: Rows, found: Rows): string[] {
  const wanted = new Set(numbered(expected))
  return differing(wanted, new Set(numbered(found))).map((row) => `${wanted.has(row) ? "missing" : "ghost"} row ${row}`)
}

/** A row that comes again is another row. */
function numbered(rows: Rows): string[] {
  const counts = new Map<string, number>()
  return rows.map((row) => {
    const line = row.join(" | ")
    const count = (counts.get(line) ?? 0) + 1
    counts.set(line, count)
    return count === 1 ? line : `${line} (${count} times)`
  })
}
