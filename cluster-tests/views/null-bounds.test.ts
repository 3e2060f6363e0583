// Under 'sql', a condition that is bound to null selects what it does in SQLite, whatever the view's key is.
import { DatabaseSync } from "node:sqlite"
import { expect, test } from "vitest"
import { ViewSession } from "../simulated/view-session.ts"

const TESTS = ["= ?", "> ?", "<= ?", "!= ?", "> 1 + ?", "IN (1, ?)", "NOT IN (2, ?)", "BETWEEN ? AND 5"]
const OPERANDS = ["p", "a", "p = 1 AND c", "a = 1 AND b"]

test.each([
  ["SELECT * FROM k.u", "WITH"],
  ["SELECT * FROM k.u", "PRIMARY KEY (p, c) WITH CLUSTERING ORDER BY (c DESC) AND"],
  ["SELECT * FROM k.u", "PRIMARY KEY (a, b, p, c) WITH"],
  ["SELECT p, c, min(a) AS a, max(b) AS b FROM k.u GROUP BY p, c", "WITH"],
  ["SELECT a, b, min(p) AS p, max(c) AS c FROM k.u GROUP BY a, b", "WITH"],
  ["SELECT min(a) AS a, min(b) AS b, min(p) AS p, min(c) AS c FROM k.u", "WITH"],
  ["SELECT x.p, x.c, x.a, y.b FROM k.u x LEFT JOIN k.u y ON x.p = y.p", "WITH"],
])("%s %s", async (query, clause) => {
  const session = await ViewSession.start(0, { nodes: 1 }, 1)
  const sqlite = new DatabaseSync(":memory:")
  sqlite.exec("ATTACH ':memory:' AS k")
  const rows = ["1, 1, 1, 1", "1, 2, null, null", "1, 3, 1, null", "2, 1, 2, 2"]
  for (const text of [
    "CREATE TABLE k.u (p int, c int, a int, b int, PRIMARY KEY (p, c))",
    ...rows.map((row) => `INSERT INTO k.u (p, c, a, b) VALUES (${row})`),
  ]) {
    sqlite.exec(text)
    await session.run(text)
  }
  sqlite.exec(`CREATE VIEW k.v AS ${query}`)
  await session.run(`CREATE MATERIALIZED VIEW k.v AS ${query} ${clause} semantics = 'sql'`)
  await session.run("WAIT FOR VIEW k.v")
  const sorted = (all: readonly Record<string, unknown>[]): unknown[] => all.map(({ c }) => c).sort()
  for (const where of OPERANDS.flatMap((operand) => TESTS.map((each) => `${operand} ${each}`)))
    for (const selected of ["c", "count(*) AS c"]) {
      const text = `SELECT ${selected} FROM k.v WHERE ${where}`
      const found = await session.rows(text, { values: [null] }).then(sorted, String)
      expect.soft(found, text).toEqual(sorted(sqlite.prepare(text).all(null)))
    }
  expect(await session.rows("SELECT c FROM k.v WHERE p IN ?", { values: [null] })).toEqual([])
})

const TUPLES = ["(1, ?, 1)", "(0, 1, ?)", "(?, 1, 1)"]
const TUPLE_TESTS = TUPLES.flatMap((tuple) => [
  ...["=", "!=", ">", ">=", "<", "<="].map((operator) => `${operator} ${tuple}`),
  ...["IN", "NOT IN"].map((operator) => `${operator} (${tuple}, (2, 0, 0))`),
])

test.each([
  [
    "cassandra-5",
    "int",
    "SELECT * FROM k.u PRIMARY KEY (p, a, b, c) WITH CLUSTERING ORDER BY (a ASC, b DESC, c ASC) AND",
  ],
  ["cassandra-5", "double", "SELECT * FROM k.u WITH"],
  ["cassandra-6", "int", "SELECT * FROM k.u WITH"],
  ["scylla", "int", "SELECT p, a, b, c, max(n) AS n FROM k.u GROUP BY p, a, b, c PRIMARY KEY (p, a, b, c) WITH"],
] as const)("a null in a tuple of clustering columns: %s, %s, %s", async (dialect, type, definition) => {
  const session = await ViewSession.start(0, { nodes: 1, configure: () => ({ dialect }) }, 1)
  const sqlite = new DatabaseSync(":memory:")
  sqlite.exec("ATTACH ':memory:' AS k")
  const rows = Array.from({ length: 18 }, (_, n) => [1, n % 3, Math.floor(n / 6), n % 2, n])
  for (const text of [
    `CREATE TABLE k.u (p int, a ${type}, b int, c int, n int, PRIMARY KEY (p, a, b, c))`,
    ...rows.map((row) => `INSERT INTO k.u (p, a, b, c, n) VALUES (${row})`),
  ]) {
    sqlite.exec(text)
    await session.run(text)
  }
  await session.run(`CREATE MATERIALIZED VIEW k.v AS ${definition} semantics = 'sql'`)
  await session.run("WAIT FOR VIEW k.v")
  const sorted = (all: readonly Record<string, unknown>[]): unknown[] => all.map(({ n }) => n).sort()
  const found = (where: string): Promise<unknown> =>
    session.rows(`SELECT n FROM k.v WHERE ${where}`, { values: [null] }).then(sorted, String)
  for (const where of TUPLE_TESTS.flatMap((each) => [`(a, b, c) ${each}`, `p = 1 AND (a, b, c) ${each}`]))
    expect.soft(await found(where), where).toEqual(sorted(sqlite.prepare(`SELECT n FROM k.u WHERE ${where}`).all(null)))
  expect.soft(await found("(b, c) >= (1, ?)")).toEqual([12, 13, 14, 15, 16, 17])
  for (const each of ["= ?", ">= ?", "IN ?", "IN (?, (7, 7))"])
    expect.soft(await found(`p = 1 AND (a, b) ${each}`), each).toEqual([])
})
