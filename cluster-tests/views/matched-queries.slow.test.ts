// Queries that only a view can answer (cql/matching). PREVIEW computes the expected rows from the tables.
import { expect, test } from "vitest"
import { CONSISTENCY } from "../../cql/errors.ts"
import { valuesOf } from "../simulated/view-session.ts"
import { create, editSchema, start } from "./rewrite-session.ts"

const ONE = { consistency: CONSISTENCY.one }
const QUORUM = { consistency: CONSISTENCY.quorum }
const JOIN = "FROM t JOIN g ON g.id = t.a"
const GROUPS = `SELECT g.name, count(*) AS n ${JOIN} GROUP BY g.name`
const RANKED = "SELECT p, a, b, row_number() OVER (PARTITION BY a ORDER BY p DESC) AS r FROM t"
const UNION = "SELECT p, a FROM t UNION ALL SELECT id, name FROM g"
const LEFT = "SELECT p, name FROM t LEFT JOIN g ON g.id = t.a"
const EXISTS = "SELECT p, b FROM t WHERE EXISTS (SELECT * FROM g WHERE g.id = t.a)"

/** A view's query, other queries that it answers, and similar ones that it must not answer. */
const CASES: readonly (readonly [string, readonly string[], readonly string[]])[] = [
  [
    GROUPS,
    [
      "SELECT count(*) + 1 AS m, name FROM g x, k.t y WHERE (y.a = x.id) GROUP BY 2 ORDER BY m DESC, name LIMIT 1 OFFSET 1",
      `SELECT count(*) AS name ${JOIN} WHERE g.name = 1 GROUP BY g.name`,
      `${GROUPS} HAVING count(*) > 4`,
      `WITH q AS (${GROUPS}) SELECT n FROM q WHERE n < 5 OR name = 7`,
    ],
    [
      `SELECT count(*) ${JOIN}`,
      `SELECT name ${JOIN}`,
      `SELECT name, max(name) ${JOIN} GROUP BY name`,
      `SELECT name ${JOIN} WHERE b > 1 GROUP BY name`,
      GROUPS.replace("JOIN", "LEFT JOIN"),
      GROUPS.replace("t.a", "t.b"),
      `SELECT * FROM (${GROUPS} ORDER BY n LIMIT 1) q WHERE name = 0`,
    ],
  ],
  [
    `SELECT p, b, name ${JOIN} WHERE b BETWEEN 1 AND 9`,
    [`SELECT name ${JOIN} AND 1 <= t.b WHERE b <= 9 AND p % 2 = 0 ORDER BY p DESC`],
    [`SELECT p ${JOIN} WHERE b >= 1`, `SELECT token(p) ${JOIN} WHERE b BETWEEN 1 AND 9`],
  ],
  [`SELECT p, a ${JOIN}`, [`SELECT p ${JOIN} WHERE g.id = 1`], []],
  [LEFT, [`${LEFT} WHERE name IS NULL`], [`${LEFT} AND name = 1`, "SELECT p FROM g LEFT JOIN t ON g.id = t.a"]],
  [`SELECT count(*) AS n ${JOIN}`, [], [`SELECT count(*) ${JOIN} WHERE 1 = 0`, `SELECT 1 AS one ${JOIN}`]],
  ["SELECT a, count(DISTINCT b) AS n FROM t GROUP BY a HAVING max(p) > 11", [], ["SELECT a FROM t GROUP BY a"]],
  [
    `SELECT * FROM (${RANKED}) q WHERE r <= 2`,
    [`${RANKED} WHERE a = 1 QUALIFY r = 1`, `SELECT p FROM (${RANKED}) q WHERE r < 3 AND b < 9`],
    [RANKED, `${RANKED} QUALIFY r <= 3`, `${RANKED} WHERE b < 9 QUALIFY r <= 2`],
  ],
  ["SELECT DISTINCT ON (a) a, b FROM t ORDER BY a, p DESC", [], ["SELECT DISTINCT ON (a) a, b FROM t ORDER BY a, p"]],
  [
    "SELECT p, a FROM t ORDER BY b DESC, p LIMIT 4",
    ["SELECT p FROM t ORDER BY b DESC, p LIMIT 2 OFFSET 1"],
    ["SELECT p FROM t ORDER BY b DESC, p LIMIT 4 OFFSET 1", "SELECT p FROM t WHERE a = 1 ORDER BY b DESC, p LIMIT 2"],
  ],
  [UNION, [`SELECT a FROM (${UNION}) u WHERE p < 2`], [UNION.replace(" ALL", "")]],
  ["SELECT a FROM t EXCEPT SELECT id FROM g", [], ["SELECT id FROM g EXCEPT SELECT a FROM t"]],
  [EXISTS, [`${EXISTS} AND b > 3`], [EXISTS.replace("t.a", "g.name"), EXISTS.replace("EXISTS", "NOT EXISTS")]],
]

test("a view answers exactly the queries whose rows it has", async () => {
  const session = await start()
  for (const [definition, answered, refused] of CASES) {
    await create(session, definition)
    for (const query of [definition, ...answered]) {
      const rows = await session.rows(query, ONE).catch((error) => [{ error: String(error) }])
      const isOrdered = /ORDER BY [^)]*$/.test(query) && !query.includes("DISTINCT ON")
      const lines = (all: readonly object[]): string[] =>
        all.map((row) => JSON.stringify(row))[isOrdered ? "slice" : "sort"]()
      expect.soft(lines(rows), query).toEqual(lines(await session.rows(`PREVIEW ${query}`)))
    }
    for (const query of refused)
      await expect.soft(session.rows(query, ONE), query).rejects.toThrow(/line 1|JOIN|upported|FILTERING/)
    await session.run("DROP MATERIALIZED VIEW v")
  }
})

test.for([
  "SELECT p, a FROM # ORDER BY a, p LIMIT 5 OFFSET 1",
  "SELECT p, a FROM # ORDER BY a, p LIMIT 5",
  "SELECT DISTINCT ON (a) p, a FROM # ORDER BY a, p LIMIT 5 OFFSET 1",
])("the search for a view gives up before 15 levels of ranks multiply: %s", async (level) => {
  const session = await start()
  await create(session, "SELECT p, a FROM t ORDER BY a, p LIMIT 5")
  let query = level.replace("#", "t")
  for (let depth = 1; depth < 15; depth++) query = level.replace("#", `(${query}) q`)
  await expect(session.run(query, ONE)).rejects.toThrow("PREVIEW SELECT")
})

test("a view is not used for rows that its key leaves out, nor to filter without ALLOW FILTERING", async () => {
  const session = await start()
  await create(session, "SELECT p, b, a + 1 AS c FROM t WHERE a IS NOT NULL PRIMARY KEY (c, p)")
  await create(session, "SELECT p, a FROM t WHERE a IS NOT NULL PRIMARY KEY (a, p)", "", "w")
  await expect(session.run("SELECT p FROM t WHERE p = 1 OR p = 20", ONE)).rejects.toThrow("line 1")
  expect(await session.rows("SELECT p FROM t WHERE a + 1 = 2 AND b < 5", ONE)).toEqual([{ p: 1 }])
  await create(session, "SELECT p, b FROM t PRIMARY KEY (p)")
  await expect(session.run("SELECT p FROM t WHERE b = 1", ONE)).rejects.toThrow("ALLOW FILTERING")
})

test("a condition that can tell equal values apart does not move past their groups or windows", async () => {
  const session = await start()
  await session.run("CREATE TABLE x (p int PRIMARY KEY, d decimal)")
  for (const row of ["1, 1.5", "2, 1.50"]) await session.run(`INSERT INTO x (p, d) VALUES (${row})`)
  for (const [over, groups] of [
    ["", "GROUP BY d"],
    ["OVER (PARTITION BY d)", ""],
  ]) {
    const query = (where: string): string => `SELECT d, count(*) ${over} AS n FROM x ${where} ${groups}`
    await create(session, `${query("")}`)
    expect((await session.rows(query("WHERE d IN (1.500, 2) OR d IS NULL OR d > 7"), ONE))[0]).toMatchObject({ n: 2 })
    await expect(session.run(query("WHERE CAST(d AS text) = '1.50'"), ONE)).rejects.toThrow("line 1")
  }
})

test("a query of a refreshed view is not answered from that view's table", async () => {
  const session = await start()
  const query = "SELECT p, name FROM r JOIN g ON g.id = r.a"
  await session.run("CREATE MATERIALIZED VIEW r AS SELECT p, a FROM t")
  await create(session, query)
  expect(await session.rows(query, ONE)).toHaveLength(9)
  await session.run("ALTER MATERIALIZED VIEW r REFRESH ON DEMAND")
  await session.run("INSERT INTO t (p, a) VALUES (-1, 1)")
  await session.run("WAIT FOR VIEW v")
  expect([(await session.rows("SELECT * FROM v")).length, (await session.rows(query, ONE)).length]).toEqual([10, 9])
})

test("a request gets only a view that is built and keeps its consistency level", async () => {
  const session = await start(3)
  const query = `SELECT count(*) AS n ${JOIN} WHERE name = 1 GROUP BY name`
  await session.run(`CREATE MATERIALIZED VIEW v ENABLE QUERY REWRITE AS ${GROUPS}`)
  await expect(session.run(query, ONE)).rejects.toThrow("k.v is not used: it is being built")
  await session.run("WAIT FOR VIEW v")
  await expect(session.run(query, QUORUM)).rejects.toThrow("above ONE it needs synchronous_updates")
  await create(session, GROUPS, "REFRESH ON COMMIT", "w")
  for (const n of [4, 5, 6]) {
    await session.run(`INSERT INTO k.t (p, a) VALUES (${-n}, 1)`, QUORUM, 2)
    expect(await session.rows(query, QUORUM)).toEqual([{ n }])
  }
  expect(await session.rows(query)).toEqual([{ n: 6 }])
  await expect(session.run(query, { consistency: CONSISTENCY.serial })).rejects.toThrow("a serial read needs")
})

test("a refreshed view answers within its max_staleness, or with a warning if it has none", async () => {
  const session = await start()
  await create(session, GROUPS, "TABLESPACE example PARALLEL 4 BUILD IMMEDIATE REFRESH COMPLETE")
  const warnings = async (): Promise<string> => String((await session.run(GROUPS, ONE)).warnings)
  expect(await warnings()).toContain("since the last refresh of materialized view k.v")
  await session.run("ALTER MATERIALIZED VIEW v WITH max_staleness = '10s'")
  expect(await session.rows(GROUPS, ONE)).toHaveLength(2)
  expect(await warnings()).not.toContain("refresh")
  await expect(session.run(GROUPS, QUORUM)).rejects.toThrow("above ONE")
  await session.cluster.sleep(11_000)
  await expect(session.run(GROUPS, ONE)).rejects.toThrow("older than its max_staleness")
})

test("pages continue across a replacement, and a prepared statement ends with its view", async () => {
  const session = await start()
  const { cluster } = session
  await create(session, GROUPS)
  const first = await session.run(GROUPS, { ...ONE, pageSize: 1 })
  await create(session, `${GROUPS} ORDER BY n`)
  await create(session, GROUPS, "", "a")
  const rest = await session.rows(GROUPS, { ...ONE, pagingState: first.pagingState })
  expect([...valuesOf(first), ...rest].map(({ n }) => n).sort()).toEqual([3, 6])
  await session.run("DROP MATERIALIZED VIEW a")
  const { id } = (await cluster.wait(cluster.client(1).prepare(GROUPS))).prepared!
  expect((await cluster.wait(cluster.client(1).execute(id, ONE))).rows).toHaveLength(2)
  await session.run("ALTER MATERIALIZED VIEW v DISABLE QUERY REWRITE")
  await expect(cluster.wait(cluster.client(1).execute(id, ONE))).rejects.toThrow("not found")
  await expect(session.run(GROUPS, ONE)).rejects.toThrow("SELECT cannot have a JOIN")
})

test("the request continues as a read of the view: by an index, or as a transaction", async () => {
  const session = await start()
  await create(session, `SELECT p, b, name ${JOIN}`)
  await session.run("CREATE INDEX by_name ON v (name)")
  await session.run("WAIT FOR VIEW v")
  const query = `SELECT p ${JOIN} WHERE name = 1`
  expect(JSON.stringify(await session.rows(`EXPLAIN ${query}`, ONE))).toContain("Reading index by_name")
  const { pagingState } = await session.run(query, { ...ONE, pageSize: 1 })
  expect(await session.rows(query, { ...ONE, pagingState })).toHaveLength(2)
  await session.run("CREATE TABLE x (p int PRIMARY KEY, a int) WITH transactional_mode = 'full'")
  await create(session, "SELECT a, count(*) AS n FROM x GROUP BY a HAVING count(*) > 0", "REFRESH ON COMMIT", "w")
  await session.run("INSERT INTO x (p, a) VALUES (1, 1)")
  const total = "SELECT count(*) AS n FROM x WHERE a = 1 GROUP BY a HAVING count(*) > 0"
  expect(await session.rows(total, { consistency: CONSISTENCY.serial })).toEqual([{ n: 1 }])
})

test("'now' in a query is not the 'now' of a view's creation", async () => {
  const session = await start()
  await session.run("CREATE TABLE e (p int PRIMARY KEY, due timestamp)")
  const query = "SELECT e.p FROM e JOIN g ON g.id = e.p WHERE e.due < 'now'"
  await create(session, query)
  await session.cluster.sleep(1000)
  await session.run("INSERT INTO e (p, due) VALUES (1, 'now')")
  await session.cluster.sleep(1000)
  expect(await session.rows(`PREVIEW ${query}`)).toHaveLength(1)
  await expect(session.rows(query, ONE)).rejects.toThrow("SELECT cannot have a JOIN")
})

test("a view that 0.6.0 stored with the time 'now' answers no query, but one with the text 'now' does", async () => {
  const session = await start()
  await session.run("CREATE TABLE e (p int PRIMARY KEY, due timestamp, s text)")
  await session.run("INSERT INTO e (p, due, s) VALUES (0, '2000-01-01', 'now')")
  const join = "SELECT e.p FROM e JOIN g ON g.id = e.p WHERE"
  const ofText = `${join} e.s = 'now' AND e.due > '1999-01-01'`
  const ofTimes = [
    `${join} e.due < 'now'`,
    "WITH c AS (SELECT 'now' AS x) SELECT p, due, x FROM e, c WHERE due < x",
    "SELECT p FROM e WHERE due < (SELECT 'now')",
    "SELECT * FROM (SELECT p, due FROM e UNION ALL SELECT p + 1, due FROM e) q WHERE due < 'now'",
    "SELECT p FROM e WHERE due IN ('now', '2000-01-01') EXCEPT SELECT id FROM g",
  ]
  for (const [at, query] of [ofText, ...ofTimes].entries()) await create(session, query, "", `v${at}`)
  await editSchema(session, (_, value) =>
    typeof value === "string" ? value.replaceAll(/'20[^']*T[^']*Z'/g, "'now'") : value,
  )
  expect(await session.rows(ofText, ONE)).toEqual([{ p: 0 }])
  const answered = []
  for (const query of ofTimes)
    await session.rows(query, ONE).then(
      () => answered.push(query),
      () => undefined,
    )
  expect(answered).toEqual([])
})

test("a computed query evaluates 'now' at each request", async () => {
  const session = await start()
  await session.run("CREATE TABLE e (p int PRIMARY KEY, due timestamp)")
  await session.run("CREATE MATERIALIZED VIEW a AS SELECT p, due FROM e")
  await session.run("WAIT FOR VIEW a")
  const query = "SELECT a.p FROM a JOIN g ON g.id = a.p WHERE a.due < 'now'"
  expect(await session.rows(query)).toEqual([])
  await session.cluster.sleep(1000)
  await session.run("INSERT INTO e (p, due) VALUES (1, 'now')")
  await session.cluster.sleep(1000)
  expect(await session.rows(query)).toEqual([{ p: 1 }])
})
