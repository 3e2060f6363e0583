// A new view that Cassandra would refuse has the number of its coordinator's release as a stamp.
import { expect, test } from "vitest"
import { RELEASE, RELEASE_NAMES } from "../../coordinator/cluster/release.ts"
import { withLatestVersions } from "../../cql/views/stored/versions.ts"
import type { SchemaDescriptor } from "../../data/schema/schema.ts"
import { hasCurrentPlan } from "../../data/views/view-semantics.ts"
import { ownVersion } from "../../node/support/own-version.ts"
import { downgradeAll, holdRecompilation, omitStamps } from "../simulated/previous-release.ts"
import { ViewSession } from "../simulated/view-session.ts"

const REFUSAL = "The materialized view k.v requires every node to be upgraded: 10.0.0.2:7000"
const CASSANDRA = "SELECT * FROM k.t WHERE a IS NOT NULL AND p IS NOT NULL PRIMARY KEY (a, p)"
const STAGED = "SELECT a, count(*) AS n FROM k.t GROUP BY a ORDER BY n DESC LIMIT 1 WITH semantics = 'sql'"

/** The stamps of all views and result tables. */
function stampsIn({ keyspaces }: SchemaDescriptor): (number | undefined)[] {
  const derived = keyspaces.flatMap(({ tables }) => tables).filter(({ view, stage }) => view ?? stage)
  return [...new Set(derived.map(({ featureLevel }) => featureLevel))]
}

test("beside the previous release, only Cassandra's own views are created", async () => {
  const session = await ViewSession.start(1, { nodes: 2 }, 1)
  await downgradeAll(session.cluster)
  await session.run("ALTER TABLE k.t ADD marks frozen<list<int>>")
  for (const query of [
    "SELECT marks[(1)] AS m, count(*) AS n FROM k.t WHERE marks[(1)] IS NOT NULL GROUP BY 1 WITH semantics = 'sql'",
    "SELECT a, count(*) FROM k.t GROUP BY a",
    "SELECT * FROM k.t PRIMARY KEY (a, p)",
    `${CASSANDRA} WITH semantics = 'sql'`,
    `${CASSANDRA} WITH synchronous_updates = true`,
    STAGED,
  ])
    await expect(session.run(`CREATE MATERIALIZED VIEW k.v AS ${query}`), query).rejects.toThrow(REFUSAL)
  await session.run(`CREATE MATERIALIZED VIEW k.v AS ${CASSANDRA}`)
  await session.run(`CREATE MATERIALIZED VIEW k.w AS ${CASSANDRA} WITH semantics = 'cql'`)
  expect(stampsIn(session.cluster.state.schema)).toEqual([undefined])
  expect(await session.rows("PREVIEW SELECT a, count(*) AS n FROM k.t GROUP BY a")).toEqual([{ a: 0, n: 1 }])
})

test("a stamp outlasts schema changes, refreshes and a restore", async () => {
  const session = await ViewSession.start(1, { nodes: 1 }, 1)
  for (const text of [
    "CREATE MATERIALIZED VIEW k.plain AS SELECT * FROM k.t WHERE a IS NOT NULL AND b IS NOT NULL PRIMARY KEY (a, b, p)",
    "ALTER TABLE k.t RENAME p TO q",
    "CREATE INDEX ON k.plain (b)",
    `CREATE MATERIALIZED VIEW k.v AS ${STAGED}`,
    "CREATE MATERIALIZED VIEW k.pairs AS SELECT x.q, y.b FROM k.t x JOIN k.t y ON x.a = y.a",
    "ALTER TABLE k.t ADD c int",
    "ALTER TABLE k.t ALTER a MASKED WITH DEFAULT",
    "ALTER MATERIALIZED VIEW k.v WITH comment = 'best'",
    "REFRESH MATERIALIZED VIEW CONCURRENTLY k.v",
    "ALTER MATERIALIZED VIEW k.v RENAME TO w",
    "TRUNCATE k.t",
    `CREATE OR REPLACE MATERIALIZED VIEW k.w AS ${STAGED}`,
  ]) {
    await session.run(text)
    expect(stampsIn(session.cluster.state.schema), text).toEqual([RELEASE])
  }
  const { schema } = session.cluster.state
  expect(stampsIn(withLatestVersions(schema))).toEqual([RELEASE])
})

test("a stored view is refreshed beside the previous release, and gets a stamp only when it is compiled", async () => {
  const session = await ViewSession.start(1, { nodes: 2 }, 1)
  const { cluster } = session
  const releases = await downgradeAll(cluster)
  const unstamped = omitStamps(cluster)
  await session.run(`CREATE MATERIALIZED VIEW k.v AS ${STAGED} AND refresh = {'every': '10s'}`)
  await session.run("WAIT FOR VIEW k.v")
  unstamped.mockRestore()
  await session.run("INSERT INTO k.t (p, a) VALUES (1, 0)")
  await cluster.sleep(25_000)
  expect(await session.one("SELECT n FROM k.v")).toEqual({ n: 2 })
  for (const text of [
    "INSERT INTO k.t (p, a) VALUES (2, 0)",
    "ALTER TABLE k.t ADD c int",
    "ALTER TABLE k.t DROP b",
    "ALTER MATERIALIZED VIEW k.v WITH refresh = 'on_demand'",
    `CREATE MATERIALIZED VIEW IF NOT EXISTS k.v AS ${STAGED}`,
    "REFRESH MATERIALIZED VIEW k.v",
  ])
    await session.run(text)
  expect(await session.one("SELECT n FROM k.v")).toEqual({ n: 3 })
  expect(stampsIn(cluster.state.schema)).toEqual([undefined])
  const replace = `CREATE OR REPLACE MATERIALIZED VIEW k.v AS ${STAGED}`
  for (const text of [replace, "CREATE INDEX ON k.v (a)"]) await expect(session.run(text)).rejects.toThrow(REFUSAL)
  releases.clear()
  cluster.kill(2)
  await cluster.restart(2)
  await cluster.sleep(1000)
  for (const text of [replace, "WAIT FOR VIEW k.v"]) await session.run(text)
  expect(cluster.table("k", "v").descriptor.featureLevel).toBe(RELEASE)
})

test("an earlier release's view keeps its rows when it gets an index or another aggregation", async () => {
  holdRecompilation()
  const session = await ViewSession.start(1, { nodes: 1 }, 1)
  await session.run("CREATE TABLE k.z (p int PRIMARY KEY, x double)")
  await session.run("INSERT INTO k.z (p, x) VALUES (1, -0.0)")
  const unstamped = omitStamps(session.cluster)
  await session.run("CREATE MATERIALIZED VIEW k.v AS SELECT count(*) FROM k.z WITH semantics = 'sql'")
  await session.run("CREATE MATERIALIZED VIEW k.w AS SELECT p, p + 1 AS q, x FROM k.z WITH semantics = 'sql'")
  unstamped.mockRestore()
  for (const text of ["ALTER MATERIALIZED VIEW k.v WITH aggregation = 'totals'", "CREATE INDEX ON k.w (q)"]) {
    await session.run(text)
    await session.run("WAIT FOR VIEW k.v, k.w")
    expect.soft(await session.rows("SELECT p FROM k.w WHERE q = 2 AND x = 0")).toEqual([])
  }
  expect(hasCurrentPlan(session.cluster.table("k", "v").descriptor)).toBe(false)
})

test("view_status names the release that compiled a view, until the view is compiled again", async () => {
  const recompile = holdRecompilation()
  const session = await ViewSession.start(1, { nodes: 1 }, 1)
  const create = (name: string, query: string): Promise<unknown> =>
    session.run(`CREATE MATERIALIZED VIEW k.${name} AS ${query}`)
  const releases = async (): Promise<Record<string, unknown>> => {
    await session.run("WAIT FOR ALL VIEWS IN KEYSPACE k")
    const rows = await session.rows("SELECT view_name, release FROM system_views.view_status")
    return Object.fromEntries(rows.map((row) => [row["view_name"], row["release"]]))
  }
  const stamp = omitStamps(session.cluster)
  await create("filtered", "SELECT p, a FROM k.t WHERE b > 0")
  await create("staged", STAGED)
  await create("sums", "SELECT count(*) AS n FROM k.t WITH semantics = 'sql'")
  await create("dependent", "SELECT a, n FROM k.staged WITH semantics = 'sql'")
  stamp.mockReturnValue(10)
  await create("stamped", STAGED)
  stamp.mockRestore()
  await create("cassandra", CASSANDRA)
  await session.run("WAIT FOR ALL VIEWS IN KEYSPACE k")
  // These statements keep the views' plans.
  await session.run("ALTER MATERIALIZED VIEW k.cassandra WITH synchronous_updates = true")
  await session.run("ALTER MATERIALIZED VIEW k.sums WITH aggregation = 'totals'")
  await session.run("REFRESH MATERIALIZED VIEW CONCURRENTLY k.stamped")
  const [old, own] = ["0.5.0 or earlier", RELEASE_NAMES[RELEASE]]
  const others = { filtered: old, sums: old, stamped: "0.6.0", cassandra: null }
  expect(await releases()).toEqual({ ...others, staged: old, dependent: old })

  const described = await session.one("DESCRIBE MATERIALIZED VIEW k.staged")
  await session.run(String(described["create_statement"]).replace("CREATE", "CREATE OR REPLACE"))
  expect(await releases()).toEqual({ ...others, staged: own, dependent: own })
  recompile()
  expect(new Set(Object.values(await releases()))).toEqual(new Set([own]))
})

test.for([true, false])(
  "a view with a relation of Cassandra 6 is not outdated (extensions: %s)",
  async (hasViewExtensions) => {
    const session = await ViewSession.start(
      0,
      { nodes: 1, configure: () => ({ hasViewExtensions, dialect: "cassandra-6" }) },
      1,
    )
    await session.run("CREATE TABLE k.u (p int, c int, d int, PRIMARY KEY (p, c, d))")
    await session.run(
      "CREATE MATERIALIZED VIEW k.v AS SELECT * FROM k.u WHERE p IS NOT NULL AND (c, d) > (1, 2) PRIMARY KEY (c, d, p)",
    )
    const { descriptor } = session.cluster.table("k", "v")
    await session.cluster.sleep(5000)
    expect(session.cluster.table("k", "v").descriptor).toEqual(descriptor)
    expect(await session.status()).toMatchObject({ release: null })
  },
)

test("the release has the name in package.json", () => {
  expect(RELEASE_NAMES[RELEASE]).toBe(ownVersion())
})
