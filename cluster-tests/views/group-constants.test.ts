// Tests reads of the columns of an aggregate view that have no aggregate: constants, and expressions over the group key.
import { expect, test } from "vitest"
import { ViewSession } from "../simulated/view-session.ts"

test.each(["k.t t", "k.t t JOIN k.u u ON t.p = u.p"])("columns without an aggregate, FROM %s", async (from) => {
  const session = await ViewSession.start(3, { nodes: 1 }, 1)
  await session.run("CREATE TABLE k.u (p int PRIMARY KEY)")
  for (const p of [0, 1, 2]) await session.run(`INSERT INTO k.u (p) VALUES (${p})`)
  for (const [name, query] of Object.entries({
    groups: `SELECT t.p, 1 AS one, t.p AS again, t.p + 1 AS next, count(*) FROM ${from} GROUP BY t.p`,
    whole: `SELECT 1 AS one FROM ${from} HAVING count(*) = 3`,
    none: `SELECT 1 AS one, count(*) FROM ${from} WHERE t.b > 9`,
  })) {
    await session.run(`CREATE MATERIALIZED VIEW k.${name} AS ${query}`)
    await session.run(`WAIT FOR VIEW k.${name}`)
  }
  const values = async (query: string): Promise<string[]> =>
    (await session.rows(query)).map((row) => Object.values(row).join(" ")).toSorted()
  expect(await values("SELECT one FROM k.groups")).toEqual(["1", "1", "1"])
  expect(await values("SELECT again FROM k.groups WHERE next > 1")).toEqual(["1", "2"])
  expect(await values("SELECT next FROM k.groups WHERE p = 2")).toEqual(["3"])
  expect(await values("SELECT one FROM k.groups WHERE p = 7")).toEqual([])
  expect(await values("SELECT sum(one), max(next) FROM k.groups")).toEqual(["3 3"])
  expect(await values("SELECT one FROM k.whole")).toEqual(["1"])
  expect(await values("SELECT one FROM k.none")).toEqual(["1"])
  // The column has a type, which the literal 1 would not give to the list.
  expect(await values("SELECT toJson([one, 2]) FROM k.groups WHERE p = 0")).toEqual(["[1, 2]"])
})
