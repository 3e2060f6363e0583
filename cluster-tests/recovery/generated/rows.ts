// The model of the generated recovery workload (run.ts). It knows only what clients saw, and exempts no row: whatever an
// intact copy proves must survive, even after the operator has accepted a loss.

/** The column `v`, which is unique for each write, or null if the row is absent. */
export type Value = number | null

export interface Row {
  /** What a QUORUM read may return. */
  acknowledged: Set<Value>
  /** What any one intact replica may have: the last value that reached all replicas, and every later one. */
  proven: Set<Value>
}

export const TABLES = ["wide", "plain", "locks", "accounts"] as const
export type Table = (typeof TABLES)[number]
export const ROW_COUNT = 12
export type Rows = Record<Table, Row[]>

export function emptyTable(): Row[] {
  return Array.from({ length: ROW_COUNT }, () => ({ acknowledged: new Set([null]), proven: new Set([null]) }))
}

export function emptyRows(): Rows {
  return { wide: emptyTable(), plain: emptyTable(), locks: emptyTable(), accounts: emptyTable() }
}

export function noteWrite(row: Row, value: Value, reached: "all" | "quorum" | "unknown"): void {
  if (reached !== "unknown") row.acknowledged.clear()
  if (reached === "all") row.proven.clear()
  row.acknowledged.add(value)
  row.proven.add(value)
}

export function noteRepair(rows: Rows): void {
  for (const row of Object.values(rows).flat()) row.proven = new Set(row.acknowledged)
}

/** The operator gives up the writes that may have missed the last intact replica. */
export function noteLoss(rows: readonly Row[]): void {
  for (const row of rows) row.acknowledged = new Set(row.proven)
}

/** Old rows were loaded into a table that has data. Each cell's timestamp decides, unless its tombstone is purged. */
export function noteMerge(rows: readonly Row[], loaded: readonly Row[]): void {
  rows.forEach((row, id) => {
    for (const value of loaded[id]!.proven) noteWrite(row, value, "unknown")
  })
}
