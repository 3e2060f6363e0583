// A view with an index, a dependent view and a subscriber, whose versions have different plans but equal groups. No write
// touches the groups 0 to 2, so every read of every version must return them whole.
import { expect } from "vitest"

type Row = Readonly<Record<string, unknown>>

const SOURCES = [
  "t",
  "t JOIN u USING (a)",
  "(SELECT a, b FROM t WHERE p % 2 = 0 UNION ALL SELECT a, b FROM t WHERE p % 2 = 1) AS x",
  "(SELECT a, p, max(b) AS b FROM t GROUP BY a, p) AS x",
]
const FIXED = ["0 18", "1 22", "2 26"]

export function definition(version: number, shape: number, isRefreshed = false): string {
  return (
    `CREATE OR REPLACE MATERIALIZED VIEW v AS SELECT a, sum(b) AS total, ${version} AS version ` +
    `FROM ${SOURCES[shape % SOURCES.length]} GROUP BY a${isRefreshed ? " WITH refresh = 'on_demand'" : ""}`
  )
}

export const KEYSPACE = "CREATE KEYSPACE ks WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 3}"
export const SETUP = [
  "CREATE TABLE t (p int PRIMARY KEY, a int, b int)",
  "CREATE TABLE u (a int PRIMARY KEY)",
  ...Array.from({ length: 12 }, (_, p) => `INSERT INTO t (p, a, b) VALUES (${p}, ${p % 3}, ${p})`),
  ...[0, 1, 2, 3, 4].map((a) => `INSERT INTO u (a) VALUES (${a})`),
  definition(0, 0),
  "CREATE INDEX ON v (total)",
  "CREATE MATERIALIZED VIEW d AS SELECT a, total, version FROM v WHERE total > 0",
  "WAIT FOR VIEW v",
  "WAIT FOR VIEW d",
]
export const BY_INDEX = "SELECT * FROM v WHERE total IN (18, 22, 26)"
export const READS = ["SELECT * FROM v", "SELECT * FROM d", BY_INDEX]
export const SUBSCRIBE = "SUBSCRIBE TO (SELECT a, total, version FROM v) WITH heartbeat = 1s"

export function write(number: number): string {
  const p = 100 + (number % 7)
  return number % 5 === 0
    ? `DELETE FROM t WHERE p = ${p}`
    : `INSERT INTO t (p, a, b) VALUES (${p}, ${3 + (number % 2)}, ${100 + number})`
}

export function expectWhole(rows: readonly Row[], what: string): void {
  expect(groupsOf(rows.filter(({ a }) => Number(a) < 3)), what).toEqual(FIXED)
  expect(new Set(rows.map(({ version }) => version)).size, what).toBe(1)
}

export function groupsOf(rows: readonly Row[]): string[] {
  return rows.map(({ a, total }) => `${a} ${total}`).sort()
}

/** Runs the view's query on the rows of `t`. */
export function expectedGroups(base: readonly Row[]): string[] {
  const groups = [...Map.groupBy(base, ({ a }) => a)]
  return groupsOf(groups.map(([a, rows]) => ({ a, total: rows.reduce((sum, { b }) => sum + Number(b), 0) })))
}
