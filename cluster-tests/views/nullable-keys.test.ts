// Statements name a key column that can be null by its own name, although the view stores it in a wrapper.
import { expect, test } from "vitest"
import { ViewSession } from "../simulated/view-session.ts"

async function start(): Promise<ViewSession> {
  const session = await ViewSession.start(0, { nodes: 1 }, 1)
  await session.run("CREATE TABLE k.l (p int PRIMARY KEY, a int, marks list<int>)")
  await session.run("CREATE TABLE k.r (a int PRIMARY KEY, n int)")
  await session.run("INSERT INTO k.l (p, a) VALUES (7, 1)")
  return session
}

test.each([
  "SELECT l.p FROM k.l LEFT JOIN k.r x ON x.n = l.a",
  "SELECT l.p, y.n FROM k.l LEFT JOIN k.r x ON x.n = l.a LEFT JOIN k.r y ON y.a - 1 = l.a",
])("the joined column keeps its name beside another table's key: %s", async (query) => {
  const session = await start()
  const created = await session.run(`CREATE MATERIALIZED VIEW k.v AS ${query}`)
  expect(JSON.stringify(created.warnings)).toContain("PRIMARY KEY (a, p, x_a")
  await session.run("WAIT FOR VIEW k.v")
  expect(await session.one("SELECT count(*)::int AS n FROM k.v WHERE a = 1")).toEqual({ n: 1 })
})

test("a warning does not call the partition key by the name of another column", async () => {
  const session = await start()
  const created = await session.run(
    "CREATE MATERIALIZED VIEW k.v AS SELECT l.p, x.a FROM k.l LEFT JOIN k.r x ON x.n = l.a",
  )
  expect(JSON.stringify(created.warnings)).not.toContain("PRIMARY KEY (a")
})

test.each([
  ["a = 1", "1"],
  ["a IS NULL", "null"],
])("a subscription to the group %s gets one upsert for a change", async (where, value) => {
  const session = await start()
  await session.run("INSERT INTO k.l (p) VALUES (8)")
  await session.run("CREATE MATERIALIZED VIEW k.v AS SELECT a, count(*) AS n FROM k.l GROUP BY a")
  await session.run("WAIT FOR VIEW k.v")
  const text = `SUBSCRIBE TO (SELECT n FROM k.v WHERE ${where})`
  const { pagingState } = await session.run(text, { pageSize: 100 })
  await session.run(`INSERT INTO k.l (p, a) VALUES (9, ${value})`)
  await session.run("WAIT FOR VIEW k.v")
  const changes = await session.rows(text, { pageSize: 100, pagingState })
  expect(changes.filter(({ op }) => op !== "progress")).toMatchObject([{ op: "upsert", n: 2 }])
})

test.each([
  ["SELECT * FROM k.l PRIMARY KEY (a, p)", "a = 1"],
  ["SELECT * FROM k.l PRIMARY KEY (a, p)", "a IN (1, 3)"],
  ["SELECT a, count(*) AS n FROM k.l GROUP BY a", "a = 1"],
  ["SELECT * FROM k.l PRIMARY KEY (p, a)", "p IN (7, 8) AND a >= 0 AND a < 2"],
])("REPAIR and PRUNE of %s accept %s", async (query, where) => {
  const session = await start()
  await session.run("INSERT INTO k.l (p, a) VALUES (8, 2)")
  await session.run(`CREATE MATERIALIZED VIEW k.v AS ${query}`)
  await session.run("WAIT FOR VIEW k.v")
  for (const action of ["REPAIR", "PRUNE"])
    expect(await session.one(`${action} MATERIALIZED VIEW k.v WHERE ${where}`)).toMatchObject({ checked: 1 })
})

test("the refusal of a nullable key beside a list's elements names the cure", async () => {
  const session = await start()
  const create = (where: string): Promise<unknown> =>
    session.run(
      `CREATE MATERIALIZED VIEW k.v AS SELECT a, p, m FROM k.l, UNNEST(marks) AS m ${where} PRIMARY KEY (a, p)`,
    )
  await expect(create("")).rejects.toThrow("IS NOT NULL")
  await create("WHERE a IS NOT NULL")
})
