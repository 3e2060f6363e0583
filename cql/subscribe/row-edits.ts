// Computes the edits that turn one ordered list of rows into another. Rows are matched by key. The longest run of
// unchanged rows that kept their order stays in place, so a row that moves in a ranking costs one edit.

export interface KeyedRow {
  /** Unique within its list. */
  readonly key: string
  readonly bytes: Buffer
}

/** Removes the row at `from`, then inserts `row` at `to`. Either step may be absent. */
export interface RowEdit {
  readonly row: Buffer
  readonly from: number | null
  readonly to: number | null
}

/** Limits the product of insertions and rows, since each insertion searches and shifts an array. */
const MAX_STEPS = 10_000_000

/** Returns the edits, deletions first, or null if there are so many that the list should be replaced. */
export function rowEdits(before: readonly KeyedRow[], after: readonly KeyedRow[]): RowEdit[] | null {
  const indexByKey = new Map(after.map(({ key }, index) => [key, index]))
  const edits: RowEdit[] = []
  // Both lists hold indexes into `after`. `copy` follows the edits.
  const copy: number[] = []
  const unchanged: number[] = []
  for (const { key, bytes } of before) {
    const index = indexByKey.get(key)
    if (index === undefined) {
      edits.push({ row: bytes, from: copy.length, to: null })
      continue
    }
    copy.push(index)
    if (bytes.equals((after[index] as KeyedRow).bytes)) unchanged.push(index)
  }
  const staying = longestIncreasing(unchanged)
  if ((after.length - staying.size) * after.length > MAX_STEPS) return null
  for (const [index, { bytes }] of after.entries()) {
    if (staying.has(index)) continue
    const from = copy.indexOf(index)
    if (from >= 0) copy.splice(from, 1)
    const to = copy.indexOf(index - 1) + 1
    copy.splice(to, 0, index)
    edits.push({ row: bytes, from: from < 0 ? null : from, to })
  }
  return edits
}

/** Returns a longest increasing subsequence of distinct values. */
function longestIncreasing(values: readonly number[]): Set<number> {
  // `ends[n]` is the least value that ends a subsequence of length n + 1.
  const ends: number[] = []
  const previous = new Map<number, number | undefined>()
  for (const value of values) {
    let low = 0
    for (let high = ends.length; low < high;) {
      const middle = (low + high) >> 1
      if ((ends[middle] as number) < value) low = middle + 1
      else high = middle
    }
    previous.set(value, ends[low - 1])
    ends[low] = value
  }
  const longest = new Set<number>()
  for (let value = ends.at(-1); value !== undefined; value = previous.get(value)) longest.add(value)
  return longest
}
