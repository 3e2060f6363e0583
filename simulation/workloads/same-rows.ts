// Compares two results as unordered collections of rows: a view and its recomputed query, or the same read through two
// nodes.
import { type Rows, differing } from "./workload.ts"

/**
 * Returns one line for each row that is missing from `found` or should not be in it (a ghost row). The list is empty if
 * the results are equal.
 */
export function rowDifferences(expected: Rows, found: Rows): string[] {
  const wanted = new Set(numbered(expected))
  return differing(wanted, new Set(numbered(found))).map((row) => `${wanted.has(row) ? "missing" : "ghost"} row ${row}`)
}

/** Formats the rows as lines and numbers the repeats, so that a duplicate counts as a distinct row. */
function numbered(rows: Rows): string[] {
  const counts = new Map<string, number>()
  return rows.map((row) => {
    const line = row.join(" | ")
    const count = (counts.get(line) ?? 0) + 1
    counts.set(line, count)
    return count === 1 ? line : `${line} (${count} times)`
  })
}
