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
