// The workloads of the single-node benchmarks. Each has a statement, value patterns (request-template.ts) and load
// shapes. The shape 8x16 means 8 connections with 16 requests in flight on each.
import type { Load, Statement } from "./load.ts"

export interface Workload extends Statement, Pick<Load, "inTurnWith"> {
  readonly name: string
  readonly shapes: readonly string[]
  /** Data that is loaded once, before the measurement. */
  readonly fill?: Fill
  /** Data that is loaded after `fill` has been flushed, so that it stays in the memtable. */
  readonly afterFlush?: Fill
}

/** A statement that is executed `count` times to load data. */
export interface Fill extends Statement {
  readonly count: number
}

/** The five text values of a row. With a 10-byte key and an int, the row has about 200 bytes. */
const TEXTS = Array.from({ length: 5 }, () => "b34").join(",")
const INSERT = "(pk, ck, c0, c1, c2, c3, c4) VALUES (?, ?, ?, ?, ?, ?, ?)"
const SLICE_ROWS = 100
const SLICE_PARTITIONS = 1000
const ROWS_PER_OWNER = 5

/** The bytes that a client sends for one row: its seven values and their length prefixes. */
export const ROW_BYTES = 7 * 4 + 10 + 4 + 5 * 34

/** Returns a fill that inserts `count` distinct rows with sequential keys. */
export function rowsInOrder(count: number, table = "rows"): Fill {
  return { query: `INSERT INTO bench.${table} ${INSERT}`, values: `s${count},i1,${TEXTS}`, count }
}

export function writeRow(keys: number): Statement {
  return { query: `INSERT INTO bench.rows ${INSERT}`, values: `k${keys},i1,${TEXTS}` }
}
export function readRow(keys: number, table = "rows"): Statement {
  return { query: `SELECT * FROM bench.${table} WHERE pk = ? AND ck = ?`, values: `k${keys},i1` }
}

export function workloads(keys: number): Workload[] {
  const moving = `k${keys}`
  return [
    { name: "write", ...writeRow(keys), shapes: ["8x128", "8x16", "128x1"] },
    { name: "read", ...readRow(keys), shapes: ["8x128", "8x16", "128x1"], fill: rowsInOrder(keys) },
    {
      name: "slice",
      query: "SELECT * FROM bench.wide WHERE pk = ?",
      values: `k${SLICE_PARTITIONS}`,
      shapes: ["8x16"],
      fill: {
        query: `INSERT INTO bench.wide ${INSERT}`,
        values: `k${SLICE_PARTITIONS},i${SLICE_ROWS},${TEXTS}`,
        count: 6 * SLICE_ROWS * SLICE_PARTITIONS,
      },
    },
    {
      name: "view1",
      query: "INSERT INTO bench.one (pk, k1, c0, c1, c2) VALUES (?, ?, ?, ?, ?)",
      values: `${moving},${moving},b34,b34,b34`,
      shapes: ["8x128", "8x16"],
    },
    {
      name: "view3",
      query: "INSERT INTO bench.three (pk, k1, k2, k3, c0, c1) VALUES (?, ?, ?, ?, ?, ?)",
      values: `${moving},${moving},${moving},${moving},b34,b34`,
      shapes: ["8x128", "8x16"],
    },
  ]
}

/**
 * The slice workload with reads that must merge: an SSTable has all rows, and the memtable has newer versions of about
 * 63% of them.
 */
export function mergedSlice(): Workload {
  const slice = choose(workloads(1), ["slice"])[0] as Required<Workload>
  return { ...slice, name: "merged-slice", afterFlush: { ...slice.fill, count: SLICE_ROWS * SLICE_PARTITIONS } }
}

/** Returns the named workloads, or all of them if `names` is undefined. Throws on an unknown name. */
export function choose(all: readonly Workload[], names: readonly string[] | undefined): readonly Workload[] {
  return (
    names?.map((wanted) => {
      const workload = all.find(({ name }) => name === wanted)
      if (workload === undefined)
        throw new Error(`no workload ${wanted}; there are ${all.map(({ name }) => name).join(", ")}`)
      return workload
    }) ?? all
  )
}

export const SCHEMA: readonly string[] = [
  "DROP KEYSPACE IF EXISTS bench",
  "CREATE KEYSPACE bench WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}",
  ...["rows", "wide"].map(
    (name) =>
      `CREATE TABLE bench.${name} (pk text, ck int, c0 text, c1 text, c2 text, c3 text, c4 text, PRIMARY KEY (pk, ck))`,
  ),
  ...["one", "three"].map(
    (name) => `CREATE TABLE bench.${name} (pk text PRIMARY KEY, k1 text, k2 text, k3 text, c0 text, c1 text, c2 text)`,
  ),
  ...["one k1", "three k1", "three k2", "three k3"].map((view) => {
    const [table, key] = view.split(" ")
    return `CREATE MATERIALIZED VIEW bench.${table}_by_${key} AS SELECT * FROM bench.${table} WHERE ${key} IS NOT NULL AND pk IS NOT NULL PRIMARY KEY (${key}, pk)`
  }),
]

/**
 * Additional workloads for the comparison with Cassandra (peers.ts). They need MORE_SCHEMA as well as SCHEMA.
 * `coldKeys` is the row count of a table that is larger than the caches.
 */
export function moreWorkloads(keys: number, coldKeys: number): Workload[] {
  const shapes = ["8x16"]
  const fill = rowsInOrder(keys)
  const write = writeRow(keys)
  const owners = Math.ceil(keys / ROWS_PER_OWNER)
  const five = Array.from({ length: 5 }, () => write)
  const batch = (kind: string): Statement => ({
    query: `BEGIN ${kind} ${five.map(({ query }) => query).join("; ")} APPLY BATCH`,
    values: five.map(({ values }) => values).join(),
  })
  return [
    { name: "mixed", ...write, inTurnWith: [readRow(keys)], shapes, fill },
    {
      name: "conditional",
      query: "UPDATE bench.rows SET c0 = ? WHERE pk = ? AND ck = ? IF EXISTS",
      values: `b34,k${keys},i1`,
      shapes,
      fill,
    },
    { name: "counter", query: "UPDATE bench.counts SET n = n + 1 WHERE pk = ?", values: `k${keys}`, shapes },
    { name: "logged-batch", ...batch("BATCH"), shapes },
    { name: "unlogged-batch", ...batch("UNLOGGED BATCH"), shapes },
    {
      name: "scan",
      query: `SELECT * FROM bench.rows WHERE token(pk) > token(?) LIMIT ${SLICE_ROWS}`,
      values: `k${keys}`,
      shapes,
      fill,
    },
    {
      name: "view-read",
      query: "SELECT * FROM bench.one_by_k1 WHERE k1 = ?",
      values: `k${keys}`,
      shapes,
      fill: {
        query: "INSERT INTO bench.one (pk, k1, c0, c1, c2) VALUES (?, ?, ?, ?, ?)",
        values: `s${keys},k${keys},b34,b34,b34`,
        count: keys,
      },
    },
    {
      name: "index-read",
      query: "SELECT * FROM bench.items WHERE owner = ?",
      values: `k${owners}`,
      shapes,
      fill: {
        query: "INSERT INTO bench.items (id, owner, name) VALUES (?, ?, ?)",
        values: `s${keys},s${owners},b34`,
        count: keys,
      },
    },
    { name: "cold-read", ...readRow(coldKeys, "cold"), shapes, fill: rowsInOrder(coldKeys, "cold") },
  ]
}

export const MORE_SCHEMA: readonly string[] = [
  "CREATE TABLE bench.cold (pk text, ck int, c0 text, c1 text, c2 text, c3 text, c4 text, PRIMARY KEY (pk, ck))",
  "CREATE TABLE bench.counts (pk text PRIMARY KEY, n counter)",
  "CREATE TABLE bench.items (id text PRIMARY KEY, owner text, name text)",
  "CREATE INDEX ON bench.items (owner) USING 'sai'",
]
