// The states between two versions of a view, and the refreshes that build a version.
import { expect, test, vi } from "vitest"
import { PREDECESSOR_LIFETIME_MS } from "../../coordinator/views/jobs/view-switches.ts"
import { CONSISTENCY } from "../../cql/errors.ts"
import { withLatestVersions } from "../../cql/views/stored/versions.ts"
import { ViewSession, valuesOf } from "../simulated/view-session.ts"
import { TableReconciliation } from "../../coordinator/repair/table-reconciliation.ts"
import { isUnchanged } from "../../coordinator/views/state/view-state.ts"

const SUMS = "SELECT a, sum(b) AS s FROM k.t GROUP BY a"
const PAIRS = "SELECT x.p, y.b FROM k.t x JOIN k.t y ON x.a = y.p"

function define(name: string, query: string, options = ""): string {
  return `CREATE OR REPLACE MATERIALIZED VIEW k.${name} AS ${query} ${options && `WITH ${options}`}`
}

async function start(...statements: string[]): Promise<ViewSession> {
  const session = await ViewSession.start(20, { warned: () => undefined })
  for (const text of statements) await session.run(text)
  return session
}

function names({ cluster }: ViewSession): string[] {
  return cluster.state.schema.keyspaces.flatMap(({ tables }) => tables.map(({ name }) => name))
}

test("a replacement is a job that can be paused and cancelled", async () => {
  const session = await start(
    define("v", SUMS),
    define("d", "SELECT a FROM k.v"),
    define("other", SUMS),
    "WAIT FOR VIEW k.d",
  )
  const before = names(session)
  const feed = session.starve(3)
  await session.run(define("v", "SELECT a, -s AS s FROM k.other"))
  const job = `build-${session.cluster.table("k", "v$new").id}`
  const restored = withLatestVersions(session.cluster.state.schema).keyspaces[0]!.tables
  expect(restored.map(({ name }) => name)).toEqual(["d", "other", "other$result", "t", "v"])
  await session.operate("pause", { job })
  feed()
  await expect(session.run("WAIT FOR VIEW k.v USING TIMEOUT 20s")).rejects.toThrow("its new version is being built")
  expect(await session.rows("SELECT * FROM system_views.view_jobs")).toContainEqual(
    expect.objectContaining({ view_name: "v$new", job_id: job, state: "paused" }),
  )
  await session.operate("cancel", { job })
  await session.run("WAIT FOR VIEW k.v")
  expect(names(session)).toEqual(before)
  expect(await session.one("SELECT s FROM k.v WHERE a = 0")).toEqual({ s: 30 })
})

test("a replaced view keeps its old rows until every replica has the new ones", async () => {
  const session = await start(define("v", SUMS), "WAIT FOR VIEW k.v")
  const read = () => session.rows("SELECT s FROM k.v WHERE a = 0", { consistency: CONSISTENCY.one }, 3)
  const feed = session.starve(3)
  await session.run(define("v", "SELECT a, -sum(b) AS s FROM k.t GROUP BY a"))
  await session.cluster.sleep(2000)
  expect(await read()).toEqual([{ s: 30 }])
  feed()
  await session.run("WAIT FOR VIEW k.v")
  expect(await read()).toEqual([{ s: -30 }])
})

test("a paged read ends on its version while that is kept and has the same columns", async () => {
  const session = await start(define("v", "SELECT p, a, b FROM k.t"), "CREATE INDEX ON k.v (a)", "WAIT FOR VIEW k.v")
  const before = names(session)
  const queries = ["SELECT b FROM k.v", "SELECT b FROM k.v WHERE a = 1", "SELECT * FROM k.v"]
  const states: (Buffer | null)[] = []
  for (const query of queries) states.push((await session.run(query, { pageSize: 1 })).pagingState)
  await session.run(define("v", "SELECT a, -1 AS b, p FROM k.t"))
  await session.run("WAIT FOR VIEW k.v")
  const rest = async (at: number) =>
    (await session.rows(queries[at]!, { pageSize: 100, pagingState: states[at]! })).filter(({ b }) => b !== -1).length
  expect([await rest(0), await rest(1)]).toEqual([19, 3])
  await expect(rest(2)).rejects.toThrow("replaced with other columns")
  await session.cluster.sleep(1000)
  session.cluster.simulation.scheduler.jump(PREDECESSOR_LIFETIME_MS * 1000)
  await session.cluster.sleep(5000)
  expect(names(session)).toEqual(before)
  await expect(rest(0)).rejects.toThrow(/paging state/i)
})

test.each(["immediate", "on_demand"])(
  "views and indexes load in the order of pg_dump, with refresh = %s",
  async (mode) => {
    const deferred = `build = 'deferred' AND refresh = '${mode}'`
    const session = await start(
      define("v", PAIRS, deferred),
      define("d", "SELECT b, count(*) AS n FROM k.v GROUP BY b", deferred),
      "CREATE UNIQUE INDEX ON k.v (p)",
    )
    await expect(session.run("SELECT * FROM k.v WHERE p = 7")).rejects.toThrow("k.v is deferred")
    await expect(session.run("REFRESH MATERIALIZED VIEW k.d")).rejects.toThrow("k.v is deferred")
    for (const name of ["v", "d"])
      expect(await session.one(`REFRESH MATERIALIZED VIEW k.${name}`)).toMatchObject({ state: "done" })
    expect(await session.rows("SELECT * FROM k.v WHERE p = 7")).toEqual([{ p: 7, b: 2 }])
    await session.run("DELETE FROM k.t WHERE p = 7")
    await session.run("REFRESH MATERIALIZED VIEW CONCURRENTLY k.v")
    await session.run("WAIT FOR VIEW k.d")
    expect(await session.rows("SELECT n FROM k.d WHERE b = 2")).toEqual([{ n: mode === "immediate" ? 3 : 4 }])
    expect((await session.rows("DESCRIBE KEYSPACE k")).map(({ name }) => name)).toEqual(["k", "t", "v", "v_p_idx", "d"])
  },
)

test("a schedule refreshes a join under writes that move its rows, and each version has every row once", async () => {
  const session = await start(define("v", PAIRS, "refresh = {'every': '1s'}"), "WAIT FOR VIEW k.v")
  const versions = new Set<number>()
  for (let count = 0; versions.size < 4 && count < 3000; count++) {
    await session.run(`UPDATE k.t SET a = ${count % 7} WHERE p = ${count % 20}`)
    await session.cluster.sleep(5)
    versions.add(session.cluster.table("k", "v").id)
    if (count % 10 === 0) expect(await session.rows("SELECT p FROM k.v")).toHaveLength(20)
  }
  expect(versions.size).toBe(4)
})

test("a refresh starts again after an ALTER, and reports that it was cancelled", async () => {
  const session = await start(define("v", PAIRS, "refresh = 'on_demand'"), "WAIT FOR VIEW k.v")
  for (const state of ["done", "cancelled"]) {
    const feed = session.starve(3)
    const refresh = session.send("REFRESH MATERIALIZED VIEW k.v")
    await session.cluster.sleep(500)
    await session.run(`ALTER MATERIALIZED VIEW k.v WITH comment = '${state}'`)
    if (state === "cancelled")
      await session.operate("cancel", { job: `build-${session.cluster.table("k", "v$new").id}` })
    feed()
    expect(valuesOf(await session.cluster.wait(refresh))).toMatchObject([{ state }])
    expect(session.cluster.table("k", "v").options.comment).toBe(state)
  }
})

test("TRUNCATE of one table does not leave a refreshed view without the rows of another", async () => {
  const view = define("v", "SELECT p FROM k.t EXCEPT SELECT p FROM k.u", "refresh = 'on_demand'")
  const session = await start("CREATE TABLE k.u (p int PRIMARY KEY)", view, "WAIT FOR VIEW k.v", "TRUNCATE k.u")
  await session.run("WAIT FOR VIEW k.v")
  expect(await session.rows("SELECT * FROM k.v")).toHaveLength(20)
})

test("an index is not read before it has caught up, nor where it would weaken a synchronous view", async () => {
  const session = await start(
    define("v", SUMS),
    define("w", "SELECT p, a FROM k.t", "synchronous_updates = true"),
    "WAIT FOR VIEW k.v",
  )
  const planOf = async (query: string) => JSON.stringify(await session.rows(`EXPLAIN SELECT * FROM ${query}`))
  const feed = session.starve(3)
  await session.run("CREATE INDEX ON k.v (s)")
  await session.cluster.sleep(3000)
  expect(await planOf("k.v WHERE s = 30")).toContain("is not used: it is being built")
  feed()
  for (const text of ["CREATE INDEX ON k.w (a)", "WAIT FOR VIEW k.v", "WAIT FOR VIEW k.w"]) await session.run(text)
  for (const query of ["k.v WHERE s = 30", "k.w WHERE a = 9"]) expect(await planOf(query)).toContain("Reading index")
  await session.run("ALTER MATERIALIZED VIEW k.v WITH synchronous_updates = true")
  await session.run("INSERT INTO k.t (p, a, b) VALUES (99, 9, 1000)")
  for (const query of ["k.v WHERE s = 1000", "k.w WHERE a = 9"])
    expect(await session.rows(`SELECT * FROM ${query}`)).toHaveLength(1)
  expect(await planOf("k.v WHERE s = 30")).toContain("is not used")
})

test("an atomic view serves serial reads throughout its replacement", async () => {
  const view = (factor: number) =>
    define("v", `SELECT a, ${factor} * count(*) AS n FROM k.x GROUP BY a`, "synchronous_updates = true")
  const session = await start(
    "CREATE TABLE k.x (p int PRIMARY KEY, a int) WITH transactional_mode = 'full'",
    view(1),
    "WAIT FOR VIEW k.v",
    view(-1),
  )
  let n = 0
  for (let rows = 1; n >= 0 && rows < 500; rows++) {
    await session.run(`INSERT INTO k.x (p, a) VALUES (${rows}, 1)`, { consistency: CONSISTENCY.quorum })
    n = (await session.rows("SELECT n FROM k.v WHERE a = 1", { consistency: CONSISTENCY.serial }))[0]!["n"] as number
    expect(Math.abs(n)).toBe(rows)
  }
  expect(n).toBeLessThan(0)
})

test("a refresh also rebuilds a view that reads one of its inner results", async () => {
  const view = define("v", `SELECT a, s FROM (${SUMS}) x WHERE s > 0`, "refresh = 'on_demand'")
  const session = await start(view, define("d", "SELECT a, s FROM k.v"), "WAIT FOR VIEW k.d")
  for (const b of [100, 200]) {
    await session.run(`UPDATE k.t SET b = ${b} WHERE p = 0`)
    await session.run("REFRESH MATERIALIZED VIEW k.v")
    expect(await session.rows("SELECT s FROM k.d WHERE a = 0")).toEqual([{ s: 30 + b }])
  }
})

test("a view on a refreshed view lets rows expire only with its refreshes", async () => {
  const expiring = "UPDATE k.t USING TTL 20 SET b = 100 WHERE p = 0"
  const session = await start(expiring, define("v", SUMS, "refresh = 'on_demand'"), define("d", "SELECT a, s FROM k.v"))
  await session.cluster.sleep(25_000)
  for (const s of [130, 30]) {
    await session.run("WAIT FOR VIEW k.d")
    expect(await session.rows("SELECT s FROM k.d WHERE a = 0")).toEqual([{ s }])
    await session.run("REFRESH MATERIALIZED VIEW k.v")
  }
})

test("work on a view outlasts the refresh of another view and the drop of its own index", async () => {
  const session = await start(define("v", SUMS), define("w", PAIRS), "CREATE INDEX i ON k.v (s)", "WAIT FOR VIEW k.v")
  const { metadata } = session.cluster.node(1)
  const [{ epoch }, view] = [metadata.current(), session.cluster.table("k", "v")]
  await session.run("REFRESH MATERIALIZED VIEW CONCURRENTLY k.w")
  expect(isUnchanged(metadata.current(), [view], epoch)).toBe(true)
  await session.run("ALTER TABLE k.t WITH gc_grace_seconds = 1000")
  expect(isUnchanged(metadata.current(), [view], epoch)).toBe(false)
  const job = await session.one("REPAIR MATERIALIZED VIEW k.v USING RATE 1 AND TIMEOUT 200ms")
  expect(job).toMatchObject({ state: "running" })
  await session.run("DROP INDEX k.i")
  await session.run("WAIT FOR VIEW k.v USING TIMEOUT 5m")
  expect(await session.job(job["job_id"])).toMatchObject({ state: "done" })
})

test("an index follows added columns, and neither rejects nor loses a long value", async () => {
  const session = await start(
    "CREATE TABLE k.x (p int PRIMARY KEY, a text, b text)",
    "CREATE MATERIALIZED VIEW k.v AS SELECT * FROM k.x PRIMARY KEY (p) WITH refresh = 'immediate'",
    "CREATE INDEX ON k.v (a, b)",
    "ALTER TABLE k.x ADD c int",
    "WAIT FOR VIEW k.v",
  )
  const query = "SELECT * FROM k.v WHERE a = 'a' AND b > 'a'"
  expect(JSON.stringify(await session.rows(`EXPLAIN ${query}`))).toContain("Reading index")
  await session.run(`INSERT INTO k.x (p, a, b, c) VALUES (1, 'a', '${"b".repeat(70_000)}', 5)`)
  await session.run("WAIT FOR VIEW k.v")
  expect((await session.rows(query)).map(({ c }) => c)).toEqual([5])
})

test("a view is renamed under one whose query is also valid CQL", async () => {
  const session = await start(define("v", SUMS), define("d", "SELECT a, s FROM k.v PRIMARY KEY (s, a)"))
  await session.run("ALTER MATERIALIZED VIEW k.v RENAME TO w")
  expect(session.cluster.table("k", "d").view?.queryText).toContain("FROM k.w AS v")
})

test("a wait with repair follows a view that is renamed during the repair", async () => {
  const session = await start(define("v", SUMS))
  using repair = vi.spyOn(TableReconciliation.prototype, "run").mockImplementationOnce(async () => {
    await session.cluster.client(2).query("ALTER MATERIALIZED VIEW k.v RENAME TO w")
    return false
  })
  await session.run("WAIT FOR VIEW k.v WITH REPAIR")
  expect(repair).toHaveBeenCalledTimes(2)
})
