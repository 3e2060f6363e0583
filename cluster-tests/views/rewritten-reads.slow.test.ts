// A rewritten read keeps the promises of its tables, and gets the warnings of its view.
import { expect, test } from "vitest"
import { CONSISTENCY } from "../../cql/errors.ts"
import { create, start } from "./rewrite-session.ts"
import { valuesOf } from "../simulated/view-session.ts"

const ONE = { consistency: CONSISTENCY.localOne }

test.each([
  ["int", 2n ** 30n],
  ["bigint", 2n ** 62n],
])("a lookup fails exactly if its sum of %s overflows, as on the table", async (type, half) => {
  const session = await start()
  await session.run(`CREATE TABLE x (p int PRIMARY KEY, a int, b ${type})`)
  for (const row of [`1, 1, ${half}`, `2, 1, ${half}`, `3, 2, ${half}`])
    await session.run(`INSERT INTO x (p, a, b) VALUES (${row})`)
  const sums = "SELECT a, sum(b) AS s FROM x GROUP BY a"
  for (const view of [sums, sums, `${sums} WITH aggregation = 'totals'`, "SELECT * FROM x PRIMARY KEY (a, p)"]) {
    await create(session, view)
    for (const a of [1, 1, 2, 3]) {
      const result = session.run(`SELECT sum(b) AS s FROM x WHERE a = ${a}`, ONE)
      if (a === 1) await expect(result, view).rejects.toThrow("Sum overflow")
      else expect(valuesOf(await result), view).toEqual([{ s: a === 2 ? Number(half) : 0 }])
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

test("collection_sum in a new view fails the read if it overflows, as on the table", async () => {
  const session = await start()
  await session.run("CREATE TABLE x (p int PRIMARY KEY, l list<int>)")
  await session.run("CREATE MATERIALIZED VIEW sums AS SELECT p, collection_sum(l) AS s FROM x")
  await session.run("CREATE MATERIALIZED VIEW tops AS SELECT p, collection_sum(max(l)) AS s FROM x GROUP BY p")
  await session.run("INSERT INTO x (p, l) VALUES (1, [2147483647, 1])")
  await session.run("INSERT INTO x (p, l) VALUES (2, [2147483647, 1, -1])")
  for (const view of ["sums", "tops"]) {
    await session.run(`WAIT FOR VIEW ${view}`)
    await expect(session.run(`SELECT s FROM ${view} WHERE p = 1`), view).rejects.toThrow("too large")
    expect(valuesOf(await session.run(`SELECT s FROM ${view} WHERE p = 2`))).toEqual([{ s: 2147483647 }])
  }
})
