import { expect, test } from "vitest"
import { CONSISTENCY } from "../../cql/errors.ts"
import { NOTHING_FOUND, ViewSession, scrub } from "../simulated/view-session.ts"

const LONG = "x".repeat(70_000)
const BY_LENGTH = "SELECT count(DISTINCT repeat('x', b)) AS n FROM k.t"

async function withView(query: string, factor = 2): Promise<ViewSession> {
  const session = await ViewSession.start(3, {}, factor)
  await session.run(`CREATE MATERIALIZED VIEW k.v AS ${query}`)
  await session.run("WAIT FOR VIEW k.v")
  return session
}

async function expectOmitted(session: ViewSession, rows: number, waits = true): Promise<void> {
  if (waits) await session.run("WAIT FOR VIEW k.v")
  for (const { parts } of session.cluster.running) {
    const reading = session.run("SELECT * FROM k.v", { consistency: CONSISTENCY.one }, parts.self)
    if (rows > 0) await expect(reading).rejects.toThrow("Materialized view k.v cannot hold")
    else expect((await reading).warnings).toEqual([])
  }
  expect(await session.status()).toMatchObject({ omitted_rows: rows })
}

test.for([
  BY_LENGTH,
  "SELECT percentile_disc(0.5) WITHIN GROUP (ORDER BY repeat('x', b)) AS m FROM k.t",
  "SELECT p FROM k.t ORDER BY repeat('x', b) DESC LIMIT 1",
  "SELECT count(*) AS n FROM (SELECT DISTINCT a, repeat('x', b) AS s FROM k.t) d",
  "SELECT count(*) AS n FROM k.t, unnest(string_to_array(repeat('x,', b), ',')) AS word",
  "SELECT count(*) AS n FROM k.t, unnest(string_to_array((b * b)::text, ',')) AS word",
  "SELECT x.p FROM k.t x JOIN k.t y ON x.b * x.b + 1 = y.a + 1",
  "SELECT g.p FROM (SELECT p, max(b) * max(b) + 1 AS m FROM k.t GROUP BY p) g JOIN k.t y ON g.m = y.a + 5",
])("omitted rows are reported until they are gone: %s", async (query) => {
  const session = await withView(query)
  await expectOmitted(session, 0)
  for (const p of [7, 8, 9, 9]) await session.run(`INSERT INTO k.t (p, b) VALUES (${p}, 70000)`)
  await expectOmitted(session, 3)
  expect(await scrub(session.cluster, "v", false)).toMatchObject({ ...NOTHING_FOUND, omitted: 3 })
  await session.run("DELETE FROM k.t WHERE p = 7")
  await session.run("UPDATE k.t SET b = 1 WHERE p = 8")
  await expectOmitted(session, 1)
  await session.run("TRUNCATE k.t")
  await expectOmitted(session, 0)
})

test("a build reports the existing rows of a plain view, until they expire or are deleted", async () => {
  const session = await ViewSession.start(0)
  await session.run("CREATE TABLE k.u (p int PRIMARY KEY, s text)")
  await session.run(`INSERT INTO k.u (p, s) VALUES (1, '${LONG}') USING TTL 20`)
  await session.run(`INSERT INTO k.u (p, s) VALUES (2, '${LONG}')`)
  await session.run("CREATE MATERIALIZED VIEW k.v AS SELECT * FROM k.u PRIMARY KEY (s, p)")
  await expectOmitted(session, 2)
  await session.cluster.sleep(21_000)
  await expectOmitted(session, 1)
  await session.run("UPDATE k.u SET s = 'short' WHERE p = 2")
  await expectOmitted(session, 0)
})

test("the count survives restarts, and a replica that is down does not keep it up", async () => {
  const session = await withView(BY_LENGTH, 3)
  const { cluster } = session
  await session.run("INSERT INTO k.t (p, b) VALUES (7, 70000)")
  await expectOmitted(session, 1)
  for (const node of [1, 2, 3]) cluster.kill(node)
  await cluster.wait(Promise.all([1, 2, 3].map((node) => cluster.startNode(node))))
  await expectOmitted(session, 1, false)
  await expectOmitted(session, 1)
  cluster.kill(3)
  await session.run("DELETE FROM k.t WHERE p = 7", { consistency: CONSISTENCY.quorum })
  await cluster.sleep(30_000)
  await expectOmitted(session, 0, false)
})

test("a verification finds the rows that no write has reported, except those that WHERE excludes", async () => {
  const session = await withView(`${BY_LENGTH} WHERE a = 1`)
  for (const a of [1, 2]) await session.writeBypassingViews(`INSERT INTO k.t (p, a, b) VALUES (${7 + a}, ${a}, 70000)`)
  expect(await scrub(session.cluster, "v", false)).toMatchObject({ omitted: 1 })
})

test("a stage's list of several thousand elements is kept", async () => {
  const list = "SELECT string_to_array(repeat('0123456789,', 1826 * max(b)), ',') AS l FROM k.t"
  const session = await withView(`SELECT count(*) AS n FROM (${list}) s, unnest(l) AS word`)
  expect(await session.one("SELECT n FROM k.v")).toEqual({ n: 3653 })
  await expectOmitted(session, 0)
})

test.for([
  "SELECT p FROM k.t y WHERE p > 0 AND NOT EXISTS (SELECT 1 FROM k.t x WHERE x.b * x.b = y.p)",
  "SELECT y.p FROM k.t y JOIN (SELECT b * b AS m FROM k.t WHERE b * b IS NOT NULL GROUP BY 1) g ON g.m = y.p + 1",
  "SELECT p FROM k.t y WHERE p > 0 AND NOT EXISTS (SELECT 1 FROM (SELECT max(b) * max(b) AS m FROM k.t) x WHERE m = y.p)",
])("a failed key is reported although the stage's result is keyed for the join: %s", async (query) => {
  const session = await withView(query)
  await session.run("INSERT INTO k.t (p, b) VALUES (7, 70000)")
  await expectOmitted(session, 1)
  await session.run("DELETE FROM k.t WHERE p = 7")
  await expectOmitted(session, 0)
})

test("a Cassandra-style view answers without the row, and warns", async () => {
  const session = await ViewSession.start(0)
  await session.run("CREATE TABLE k.u (p int PRIMARY KEY, s text)")
  await session.run(`INSERT INTO k.u (p, s) VALUES (1, '${LONG}')`)
  await session.run(
    "CREATE MATERIALIZED VIEW k.v AS SELECT * FROM k.u WHERE s IS NOT NULL AND p IS NOT NULL PRIMARY KEY (s, p)",
  )
  expect(await session.run("SELECT * FROM k.v")).toMatchObject({
    rows: [],
    warnings: [expect.stringContaining("omits 1 row")],
  })
})

const GROUPS = "SELECT g, h, count(DISTINCT s) AS n FROM k.u GROUP BY g, h"

/** The row 7 of the group (1, 2) has a value that no key can hold. */
async function withLongValue(options: Parameters<typeof ViewSession.start>[1] = {}): Promise<ViewSession> {
  const session = await ViewSession.start(0, options)
  await session.run("CREATE TABLE k.u (p int PRIMARY KEY, g int, h int, s text, l frozen<list<int>>)")
  const list = (length: number): string => JSON.stringify(Array.from({ length }, (_, at) => at))
  for (const [p, g, h] of [
    [1, 1, 1],
    [2, 1, 2],
    [3, 1, 3],
    [4, 2, 2],
    [5, null, 2],
  ])
    await session.run(`INSERT INTO k.u (p, g, h, s, l) VALUES (${p}, ${g}, ${h}, 'a', ${list(2)})`)
  await session.run(`INSERT INTO k.u (p, g, h, s, l) VALUES (7, 1, 2, '${LONG}', ${list(1002)})`)
  return session
}

test.for([
  [
    `${GROUPS} PRIMARY KEY (g, h)`,
    ["g = 2", "g = 1 AND h = 1", "g = 1 AND h > 2", "g = 1 AND h < 2"],
    ["g = 1", "g = 1 AND h >= 2", "g IN (2, 1) AND h = 2"],
  ],
  [
    `${GROUPS} PRIMARY KEY (g, h) WITH CLUSTERING ORDER BY (h DESC)`,
    ["g = 1 AND h > 2", "g = 1 AND h < 2"],
    ["g = 1 AND h <= 2"],
  ],
  ["SELECT p, g, s FROM k.u PRIMARY KEY (g, s, p)", ["g = 2", "g = 1 AND s = 'a'"], ["g = 1", "g = 1 AND s >= 'a'"]],
  ["SELECT p, s FROM k.u PRIMARY KEY (s, p)", ["s = 'a'"], []],
  ["SELECT g, count(*) AS n FROM k.u, unnest(l) AS e GROUP BY g", ["g = 2"], ["g = 1"]],
  [
    "SELECT g, count(*) AS n FROM k.u, unnest(l) AS e WHERE g IS NOT NULL GROUP BY g WITH aggregation = 'totals'",
    ["g = 2"],
    ["g = 1"],
  ],
  ["SELECT g, p FROM k.u QUALIFY row_number() OVER (PARTITION BY g ORDER BY s DESC) = 1", ["g = 2"], ["g = 1"]],
  [`SELECT g, max(n) AS m FROM (${GROUPS}) s GROUP BY g`, ["g = 2"], ["g = 1"]],
  [`SELECT h, sum(n) AS m FROM (${GROUPS}) s GROUP BY h`, ["h = 1", "h = 3"], ["h = 2"]],
  [`SELECT n, count(*) AS m FROM (${GROUPS}) s GROUP BY n`, [], ["n = 1", "n = 2"]],
] as const)("only the reads that may need the row fail: %s", async ([query, answered, failing]) => {
  const session = await withLongValue()
  await session.run(`CREATE MATERIALIZED VIEW k.v AS ${query}`)
  // No wait comes first, because a build ends only once readers know of the row.
  for (const where of ["", ...failing.map((each) => `WHERE ${each}`)])
    for (const form of ["_", "PREVIEW _", "SUBSCRIBE TO (_)"]) {
      const text = form.replace("_", `SELECT * FROM k.v ${where}`)
      await expect(session.run(text, { pageSize: 100 }, 2), text).rejects.toThrow("cannot hold the row with p = 7")
    }
  const read = async () => {
    const results = []
    for (const where of answered) results.push(await session.rows(`SELECT * FROM k.v WHERE ${where}`))
    return results
  }
  const found = await read()
  expect(found.filter((rows) => rows.length === 0)).toEqual([])
  await session.run("DELETE FROM k.u WHERE p = 7")
  await session.run("WAIT FOR VIEW k.v")
  expect(await read()).toEqual(found)
  expect(await session.rows("SELECT * FROM k.v")).not.toEqual([])
})

test.for([
  GROUPS,
  "SELECT count(*) FROM k.u, unnest(l) AS e",
  `SELECT max(n) FROM (${GROUPS}) s`,
  "SELECT e FROM k.u, unnest(l) AS e",
])("a computed query fails instead of omitting a row: %s", async (query) => {
  const session = await withLongValue()
  await expect(session.run(`PREVIEW ${query}`)).rejects.toThrow("The query cannot hold the row with p = 7")
})

test("many omitted rows in one group leave the other groups readable", async () => {
  const session = await withView("SELECT a, count(DISTINCT repeat('x', b)) AS n FROM k.t GROUP BY a", 3)
  await session.cluster.wait(
    Promise.all(
      Array.from({ length: 150 }, (_, p) => session.send(`INSERT INTO k.t (p, a, b) VALUES (${10 + p}, 1, 70000)`)),
    ),
  )
  await expectOmitted(session, 150)
  expect(await session.rows("SELECT n FROM k.v WHERE a = 2")).toEqual([{ n: 1 }])
  await expect(session.run("SELECT n FROM k.v WHERE a = 1")).rejects.toThrow("cannot hold")
})

test("a query that its table can answer does not go to a view that omits rows", async () => {
  const session = await withLongValue()
  await session.run(
    "CREATE MATERIALIZED VIEW k.v ENABLE QUERY REWRITE AS SELECT * FROM k.u WHERE g IS NOT NULL AND s IS NOT NULL PRIMARY KEY (g, s, p)",
  )
  await session.run("WAIT FOR VIEW k.v")
  const query = "SELECT p FROM k.u WHERE g = 1 AND s > 'b' ALLOW FILTERING"
  expect(await session.rows(query, { consistency: CONSISTENCY.one })).toEqual([{ p: 7 }])
})

test("a refreshed view lacks its row until the next refresh", async () => {
  const session = await withLongValue()
  const { cluster } = session
  await session.run("CREATE MATERIALIZED VIEW k.v REFRESH ON DEMAND AS SELECT p, s FROM k.u PRIMARY KEY (s, p)")
  await session.run("WAIT FOR VIEW k.v")
  await session.run("UPDATE k.u SET s = 'b' WHERE p = 7")
  for (const node of [1, 2, 3]) cluster.kill(node)
  await cluster.wait(Promise.all([1, 2, 3].map((node) => cluster.startNode(node))))
  await cluster.sleep(5000)
  await expect(session.run("SELECT p FROM k.v")).rejects.toThrow("cannot hold the row with p = 7")
  await session.run("REFRESH MATERIALIZED VIEW k.v")
  expect(await session.rows("SELECT p FROM k.v")).toContainEqual({ p: 7 })
})

test.for(["", "WHERE a = 1"])("a subscriber learns of an omitted row: %s", async (where) => {
  const session = await withView(
    "SELECT p, a, repeat('x', b) AS s FROM k.t WHERE a IS NOT NULL AND b IS NOT NULL PRIMARY KEY (a, s, p)",
  )
  const text = `SUBSCRIBE TO (SELECT p FROM k.v ${where}) WITH heartbeat = 60s`
  const { pagingState } = await session.run(text, { pageSize: 100 })
  const next = session.send(text, { pageSize: 100, pagingState }).catch((error: Error) => error.message)
  for (const a of [2, 1]) {
    await session.run(`INSERT INTO k.t (p, a, b) VALUES (${10 + a}, ${a}, 70000)`)
    await session.cluster.sleep(3000)
  }
  expect(await session.cluster.wait(next)).toContain("cannot hold")
})
