// What the readers of a view with REFRESH ON COMMIT and stages see at each level, and which of their pages wait.
import { expect, test, vi } from "vitest"
import { CONSISTENCY } from "../../cql/errors.ts"
import { ViewSession } from "../simulated/view-session.ts"

const TOP = "SELECT a, count(*) AS n FROM t GROUP BY a ORDER BY n DESC LIMIT 2"
const QUORUM = { consistency: CONSISTENCY.quorum }

test.for([
  ["all", "localOne"],
  ["all", "one"],
  ["quorum", "two"],
  ["one", "all"],
  ["one", "three"],
] as const)("a write at %s is seen by a read at %s, as in its table", async ([write, read]) => {
  const session = await ViewSession.start(0)
  await session.run(`CREATE MATERIALIZED VIEW k.v REFRESH ON COMMIT AS ${TOP}`)
  const options = { consistency: CONSISTENCY[read] }
  for (let n = 1; n <= 6; n++) {
    await session.run(`INSERT INTO k.t (p, a) VALUES (${n}, 1)`, { consistency: CONSISTENCY[write] }, 1 + (n % 3))
    const query = n % 2 === 0 ? "SELECT n FROM k.v" : "SELECT sum(n + 0)::int AS n FROM (SELECT * FROM k.v) s"
    expect(await session.rows(query, options)).toEqual([{ n }])
  }
  expect((await session.run("SELECT n FROM k.v", options)).warnings).toEqual([])
})

test("a read at LOCAL_ONE needs a quorum", async () => {
  const session = await ViewSession.start(5, { warned: () => undefined })
  await session.run(`CREATE MATERIALIZED VIEW k.v REFRESH ON COMMIT AS ${TOP}`)
  const read = () => session.rows("SELECT n FROM k.v", { consistency: CONSISTENCY.localOne })
  expect(await read()).toHaveLength(2)
  session.cluster.kill(3)
  await session.cluster.sleep(30_000)
  expect(await read()).toHaveLength(2)
  session.cluster.kill(2)
  await session.cluster.sleep(30_000)
  await expect(read()).rejects.toThrow("may lack acknowledged writes: 10.0.0.2 is down, 10.0.0.3 is down")
})

test("the statement that makes a view need other data centres warns", async () => {
  const session = await ViewSession.start(0, { nodes: 2, configure: (node) => ({ dataCenter: `dc${node}` }) }, 1)
  const replication = "WITH replication = {'class': 'NetworkTopologyStrategy', 'dc1': 1"
  for (const [statement, ...views] of [
    [`CREATE KEYSPACE d ${replication}}`],
    ["CREATE TABLE d.t (p int PRIMARY KEY, a int) WITH transactional_mode = 'full'"],
    ["CREATE TABLE d.u (p int PRIMARY KEY, a int)"],
    [`CREATE MATERIALIZED VIEW d.early REFRESH ON COMMIT AS ${TOP}`],
    [`ALTER KEYSPACE d ${replication}, 'dc2': 1}`, "d.early"],
    [`CREATE MATERIALIZED VIEW d.v REFRESH ON COMMIT AS ${TOP}`, "d.v"],
    ["CREATE MATERIALIZED VIEW d.plain REFRESH ON COMMIT AS SELECT a, count(*) FROM t GROUP BY a"],
    [`CREATE MATERIALIZED VIEW d.apart REFRESH ON COMMIT AS ${TOP.replace(/\bt\b/, "u")}`],
    [`CREATE MATERIALIZED VIEW d.late AS ${TOP}`],
    ["ALTER MATERIALIZED VIEW d.late WITH synchronous_updates = true", "d.late"],
  ]) {
    const { warnings } = await session.run(statement!)
    const named = warnings.flatMap((text) => /view (\S+) .* every data center/.exec(text)?.[1] ?? [])
    expect(named, statement).toEqual(views)
  }
})

test("a later page waits only after a TRUNCATE or a switch, and then has all rows", async () => {
  const session = await ViewSession.start(20)
  await session.run("CREATE TABLE k.u (p int PRIMARY KEY, c int)")
  const source = "MATERIALIZED VIEW k.sums AS SELECT a, sum(b) AS n FROM t GROUP BY a"
  await session.run(`CREATE ${source}`)
  await session.run(
    "CREATE MATERIALIZED VIEW k.v REFRESH ON COMMIT AS SELECT s.n, count(u.c) AS m FROM sums s LEFT JOIN u ON s.a = u.p GROUP BY s.n",
  )
  await session.run("WAIT FOR VIEW k.v")
  const rest = (await session.rows("SELECT * FROM k.v")).slice(1)
  const { pagingState } = await session.run("SELECT * FROM k.v", { ...QUORUM, pageSize: 1 })
  const waits = vi.spyOn(session.cluster.node(1).parts.viewJobs.waits, "forRead")
  for (const statement of [
    "TRUNCATE k.u",
    "REFRESH MATERIALIZED VIEW CONCURRENTLY k.sums",
    `CREATE OR REPLACE ${source}`,
  ]) {
    await session.run(statement)
    if (statement.startsWith("CREATE")) await session.run("WAIT FOR VIEW k.sums")
    waits.mockClear()
    for (let left = 2; left > 0; left--)
      expect(await session.rows("SELECT * FROM k.v", { ...QUORUM, pageSize: 10, pagingState }), statement).toEqual(rest)
    expect(waits, statement).toHaveBeenCalledTimes(1)
  }
})
