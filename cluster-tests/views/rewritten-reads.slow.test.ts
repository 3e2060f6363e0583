// A rewritten read keeps the promises of its tables, and gets the warnings of its view.
import { expect, test } from "vitest"
import { CONSISTENCY } from "../../cql/errors.ts"
import { create, start } from "./rewrite-session.ts"
import { valuesOf } from "../simulated/view-session.ts"

const ONE = { consistency: CONSISTENCY.localOne }

test.each([
  ["int", 2n ** 30n],
  ["bigint", 2n ** 62n],
])("a lookup warns exactly if its sum of %s has wrapped around", async (type, half) => {
  const session = await start()
  await session.run(`CREATE TABLE x (p int PRIMARY KEY, a int, b ${type})`)
  for (const row of [`1, 1, ${half}`, `2, 1, ${half}`, `3, 2, ${half}`])
    await session.run(`INSERT INTO x (p, a, b) VALUES (${row})`)
  const sums = "SELECT a, sum(b) AS s FROM x GROUP BY a"
  for (const view of [sums, sums, `${sums} WITH aggregation = 'totals'`, "SELECT * FROM x PRIMARY KEY (a, p)"]) {
    await create(session, view)
    for (const a of [1, 1, 2, 3]) {
      const result = await session.run(`SELECT sum(b) AS s FROM x WHERE a = ${a}`, ONE)
      expect(valuesOf(result)).toEqual([{ s: Number([-2n * half, half, 0][a - 1]) }])
      expect.soft(String(result.warnings).includes("wrapped around"), `${view}: ${a}`).toBe(a === 1)
    }
  }
})

test("a read of named partitions of a 'full' table is a transaction, or is refused", async () => {
  const session = await start(3)
  await session.run("CREATE TABLE x (p int, c int, a int, PRIMARY KEY (p, c)) WITH transactional_mode = 'full'")
  const counts = (where: string): string => `SELECT p, a, count(*) AS n FROM x y ${where} GROUP BY p, a`
  const queries = [
    counts("WHERE p = 1"),
    counts("WHERE p IN (1, 2)"),
    `SELECT * FROM (${counts("")}) q WHERE p = 1`,
    "SELECT count(*) AS n FROM x WHERE p = 1 AND a = 0",
  ]
  const scan = counts("WHERE 1 = p OR p = 2")
  await create(session, `${counts("")} PRIMARY KEY (p, a)`)
  for (const query of [...queries, scan])
    await expect(session.run(query, ONE), query).rejects.toThrow("it lacks REFRESH ON COMMIT")
  for (const where of ["", "WHERE p > 1", "WHERE p = 1 OR a = 1", "WHERE p NOT IN (1, 2)"])
    expect(await session.rows(counts(where), ONE)).toEqual([])
  await create(session, `${counts("")} PRIMARY KEY (p, a)`, "REFRESH ON COMMIT", "w")
  await expect(session.run(scan, ONE)).rejects.toThrow("serial_scans")
  for (const [at, query] of queries.entries()) {
    await session.run(`INSERT INTO k.x (p, c, a) VALUES (1, ${at}, 0)`, ONE, 2)
    expect(await session.rows(query, ONE), query).toMatchObject([{ n: at + 1 }])
    expect(JSON.stringify(await session.rows(`EXPLAIN ${query}`, ONE))).toContain("Runs as a transaction")
  }
  const join = "SELECT p, c, name FROM x JOIN g ON g.id = x.p"
  await create(session, join, "REFRESH ON COMMIT", "j")
  await expect(session.run(`${join} WHERE id = 1`, ONE)).rejects.toThrow("a quorum if it also reads an ordinary table")
  expect(await session.rows(`${join} WHERE id = 1`, { consistency: CONSISTENCY.quorum })).toHaveLength(4)
})
