// A query that succeeds keeps its types and rows, whichever views get query rewrite afterwards.
import { expect, test } from "vitest"
import { CONSISTENCY } from "../../cql/errors.ts"
import { create, forgetOrder, start } from "./rewrite-session.ts"
import { typeName } from "../../data/types/type-name.ts"
import type { ClientResult } from "../../simulation/cluster/simulated-client.ts"
import { pick, shuffled } from "../simulated/random-views.ts"
import { forSeeds } from "../simulated/seeds.ts"
import type { ViewSession } from "../simulated/view-session.ts"

const ONE = { consistency: CONSISTENCY.one }
const JOIN = "FROM t JOIN g ON g.id = t.a"
const MEANS = "SELECT a, avg(b) AS m FROM t GROUP BY a"
const SUMS = "SELECT a, sum(b) AS s, avg(b) AS m FROM t GROUP BY a"
const SUM = "SELECT sum(b) AS s FROM t WHERE a = 1 GROUP BY a"
const RATIOS = `SELECT p, b / nullif(name, 0) AS r ${JOIN}`

/** Views that compete for the same queries. */
const FAMILIES = [
  {
    views: [
      SUMS,
      SUMS.replace(" FROM", ", count(DISTINCT b) AS n FROM"),
      SUMS.replace(" FROM", ", sum(p / b) AS x FROM"),
      SUMS.replace(" FROM", ", (SELECT max(id) FROM g) AS x FROM"),
      "SELECT * FROM t PRIMARY KEY (a, p)",
    ],
    queries: [
      MEANS,
      SUM,
      SUM.replace("sum", "avg"),
      "SELECT sum(b) FROM t WHERE a = 1 ALLOW FILTERING",
      "SELECT p FROM t WHERE a = 1",
    ],
  },
  {
    views: [
      RATIOS,
      `SELECT p, b, name ${JOIN}`,
      `SELECT p, b, name, b / nullif(name, 0) AS r ${JOIN}`,
      `SELECT p, b, name, count(*) OVER (PARTITION BY b / name) AS n ${JOIN}`,
      `SELECT p, b, name, rank() OVER (ORDER BY b) AS n ${JOIN}`,
    ],
    queries: [
      RATIOS,
      `SELECT p ${JOIN}`,
      `SELECT p, b ${JOIN} WHERE name = 1`,
      `SELECT b * 1.5 AS x ${JOIN} WHERE p = 1`,
    ],
  },
]

function answerOf(...pages: ClientResult[]): string[] {
  const rows = pages.flatMap((page) =>
    page.rows.map((row) => row.map((cell) => cell?.toString("hex") ?? "null").join()),
  )
  return [pages[0]!.metadata!.columns.map(({ name, type }) => `${name} ${typeName(type)}`).join(), ...rows.sort()]
}

async function servingView(session: ViewSession): Promise<string> {
  return (await session.run(MEANS, ONE)).metadata!.columns[0]!.table
}

/** Returns a check of the query's present answer: by its text, by its prepared id, and from its second page on. */
async function pinned(
  session: ViewSession,
  query: string,
  consistency: 1 | 4 = CONSISTENCY.one,
): Promise<(when: string) => Promise<void>> {
  const { cluster } = session
  const expected = answerOf(await session.run(query, { consistency }))
  const { id } = (await cluster.wait(cluster.client(1).prepare(query))).prepared!
  const first = await session.run(query, { consistency, pageSize: 1 })
  return async (when) => {
    const { pagingState } = first
    const answers = [
      session.send(query, { consistency }).then(answerOf),
      cluster.client(1).execute(id, { consistency }).then(answerOf),
      ...(pagingState === null
        ? []
        : [session.send(query, { consistency, pagingState }).then((rest) => answerOf(first, rest))]),
    ]
    for (const answer of await cluster.wait(Promise.all(answers.map((each) => each.catch(String)))))
      expect(answer, `${query} at level ${consistency}, ${when}`).toEqual(expected)
  }
}

forSeeds("adding a view changes no settled answer", { all: 40, sample: [1, 2] }, async (seed) => {
  const session = await start(3, seed)
  await session.run("INSERT INTO t (p, a) VALUES (21, 1) USING TTL 86400")
  const random = session.cluster.simulation.random.child("views")
  const { views, queries } = FAMILIES[seed % FAMILIES.length]!
  const checks = new Map<string, (when: string) => Promise<void>>()
  const history: string[] = []
  for (const name of shuffled(random, ["u", "v", "w", "x", "y"])) {
    const refresh = pick(random, ["", "", "REFRESH ON COMMIT", "REFRESH ON COMMIT", "REFRESH ON DEMAND"])
    // The last views of a family may answer nothing.
    const view = pick(random, history.length === 0 ? views.slice(0, 3) : views)
    const option = pick(random, ["ENABLE", "ENABLE", "DISABLE"])
    for (const text of [
      `CREATE MATERIALIZED VIEW ${name} ${refresh} ${option} QUERY REWRITE AS ${view}`,
      `WAIT FOR VIEW ${name}`,
      // A simple view is then rebuilt, because it must keep empty values as its table does.
      ...(option === "DISABLE"
        ? [`ALTER MATERIALIZED VIEW ${name} ENABLE QUERY REWRITE`, `WAIT FOR VIEW ${name}`]
        : []),
    ]) {
      await session.run(text)
      history.push(text)
      for (const check of checks.values()) await check(`after\n${history.join("\n")}\n`)
    }
    for (const query of queries)
      for (const level of [CONSISTENCY.one, CONSISTENCY.quorum]) {
        const check = checks.get(query + level) ?? (await pinned(session, query, level).catch(() => null))
        if (check !== null) checks.set(query + level, check)
      }
  }
  expect(checks.size).toBeGreaterThan(0)
})

test.each([
  ["a lookup", SUM, `${SUMS.replace(" FROM", ", count(DISTINCT b) AS n FROM")}`, SUMS],
  ["a view that leaves a failing expression to the read", RATIOS, RATIOS, `SELECT p, b, name ${JOIN}`],
  ...[
    "SELECT p, count(*) OVER (PARTITION BY 1 / a) AS x FROM t",
    "SELECT p, (SELECT id FROM g) AS x FROM t",
    "SELECT p, 1 / a AS x FROM t PRIMARY KEY (x, p)",
    "SELECT p, 1 / a AS x FROM t",
  ].map((failing) => [failing, "SELECT y.p FROM t y", "SELECT p FROM t", failing]),
])("the answer stays after adding %s", async (_, query, older, newer) => {
  const session = await start()
  await create(session, older)
  const check = await pinned(session, query)
  await create(session, newer, "REFRESH ON COMMIT", "a")
  await check("afterwards")
})

test("a later view with the same meaning serves the queries that its key suits", async () => {
  const session = await start()
  await create(session, "SELECT p, a, b FROM t PRIMARY KEY (a, p)")
  await create(session, "SELECT p, a, b FROM t PRIMARY KEY (b, p)", "", "w")
  expect(JSON.stringify(await session.rows("EXPLAIN SELECT x.p FROM t x WHERE x.b = 1", ONE))).toContain(
    "read materialized view k.w",
  )
})

test("a view keeps its place until its option is switched off, and DESCRIBE keeps the order", async () => {
  const session = await start()
  const answer = async (): Promise<string[]> => answerOf(await session.run(MEANS, ONE))
  await session.run(`CREATE MATERIALIZED VIEW a AS ${SUMS}`)
  await create(session, MEANS)
  const expected = await answer()
  for (const text of [
    "ALTER MATERIALIZED VIEW a ENABLE QUERY REWRITE",
    `CREATE OR REPLACE MATERIALIZED VIEW v ENABLE QUERY REWRITE AS ${SUMS}`,
    "ALTER MATERIALIZED VIEW v ENABLE QUERY REWRITE",
    "REFRESH MATERIALIZED VIEW CONCURRENTLY v",
    "ALTER MATERIALIZED VIEW v RENAME TO z",
    "CREATE MATERIALIZED VIEW b AS SELECT * FROM z",
  ])
    for (const step of [text, "WAIT FOR ALL VIEWS"]) {
      await session.run(step)
      expect(await answer(), text).toEqual(expected)
    }
  expect(await servingView(session)).toBe("z")
  expect((await session.rows("DESCRIBE KEYSPACE k")).map(({ name }) => name).join()).toBe("k,g,t,z,b,a")
  for (const verb of ["DISABLE", "ENABLE"]) await session.run(`ALTER MATERIALIZED VIEW z ${verb} QUERY REWRITE`)
  expect(await servingView(session)).toBe("a")
})

test("views without a recorded order are preferred by ON COMMIT and by name, and before all others", async () => {
  const session = await start()
  await create(session, MEANS, "", "w")
  await create(session, MEANS)
  await forgetOrder(session)
  await create(session, MEANS, "", "a")
  await create(session, SUMS)
  expect(await servingView(session)).toBe("v")
  await create(session, MEANS, "REFRESH ON COMMIT", "w")
  expect(await servingView(session)).toBe("w")
})

test.each([
  ["is stale", "SELECT p, s FROM u", "REFRESH ON DEMAND"],
  ["may fail", "SELECT p, s, count(*) OVER (PARTITION BY 1 / (p - 1)) AS x FROM u", ""],
])("a view that omits a row does not yield to a later one that %s", async (_, newer, refresh) => {
  const session = await start()
  await session.run("CREATE TABLE u (p int PRIMARY KEY, s text)")
  await create(session, "SELECT p, s FROM u PRIMARY KEY (s, p)")
  await create(session, newer, refresh, "a")
  await session.run("INSERT INTO u (p, s) VALUES (1, 'x')")
  await session.run(`INSERT INTO u (p, s) VALUES (2, '${"y".repeat(70_000)}')`)
  await session.cluster.sleep(5000)
  await expect(session.run("SELECT y.p FROM u y", ONE)).rejects.toThrow("k.v cannot hold the row with p = 2")
})
