// What the workloads and engines of ../view-costs.ts have in common. All statements are valid in CQL and in SQL.

export type Value = number | string
export type Rows = readonly (readonly unknown[])[]

export interface Change {
  readonly text: string
  readonly values: readonly Value[]
}

export interface View {
  readonly query: string
  /** A WHERE clause, possibly empty, that selects the row which `Workload.probe` changes. */
  readonly probed: string
}

/** Every instance of one size generates the same changes. */
export interface Workload {
  readonly tables: readonly string[]
  /** The referring columns, as `table (column)`, which PostgreSQL and the oracle index. */
  readonly references: readonly string[]
  readonly views: Readonly<Record<string, View>>
  /** A change that every view shows, and the one that undoes it. */
  readonly probe: readonly [Change, Change]
  initialRows(): Change[]
  /** Returns about `count` changes, each of another row. REQUIRES: `initialRows` was called. */
  burst(count: number): Change[]
}

/** Methods that return a number return the CPU time that they took, in microseconds. The view is named `v`. */
export interface Engine {
  load(workload: Workload, rows: readonly Change[]): Promise<void>
  createView(query: string): Promise<number>
  dropView(): Promise<void>
  /** Includes bringing the view up to date, if there is one. */
  change(changes: readonly Change[]): Promise<number>
  /** Reads the whole view. */
  read(): Promise<{ readonly rows: Rows; readonly cpuUs: number }>
  stop(): Promise<void>
}

export function insert(table: string, row: Readonly<Record<string, Value>>): Change {
  const names = Object.keys(row)
  const text = `INSERT INTO ${table} (${names.join(", ")}) VALUES (${names.map(() => "?").join(", ")})`
  return { text, values: Object.values(row) }
}

export function times<T>(count: number, make: (index: number) => T): T[] {
  return Array.from({ length: count }, (_, index) => make(index))
}
