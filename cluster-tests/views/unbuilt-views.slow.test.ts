// A read of an extended view returns all rows or fails, however far its build has come.
import { expect, test } from "vitest"
import { CONSISTENCY } from "../../cql/errors.ts"
import { ViewSession } from "../simulated/view-session.ts"

const QUORUM = { consistency: CONSISTENCY.quorum, pageSize: 1000 }
const COUNT = "SELECT count(*) AS n FROM k.t"
const QUERIES = [COUNT, "SELECT sum(n)::bigint AS n FROM (SELECT a, count(*) AS n FROM k.t GROUP BY a) s"]
const READS = ["SELECT n FROM k.v", "PREVIEW SELECT n FROM k.v", "SUBSCRIBE TO (SELECT n FROM k.v)"]

async function withNodeDown(): Promise<ViewSession> {
  const session = await ViewSession.start(60, { warned: () => undefined })
  session.cluster.kill(3)
  await session.cluster.sleep(20_000)
  return session
}

test.for(QUERIES)("a read right after CREATE waits for the build: %s", async (query) => {
  const session = await ViewSession.start(300)
  await session.run(`CREATE MATERIALIZED VIEW k.v AS ${query}`)
  const reads = [1, 2, 3].map((node) => session.send(READS[0]!, { consistency: CONSISTENCY.localOne }, node))
  const results = await session.cluster.wait(Promise.all(reads))
  expect(results.map(({ rows, warnings }) => [(rows[0]![0] as Buffer).readBigInt64BE(), warnings])).toEqual(
    [1, 2, 3].map(() => [300n, []]),
  )
})

test.for(QUERIES)("a build that cannot end fails reads with its progress and cause: %s", async (query) => {
  const session = await withNodeDown()
  await session.run(`CREATE MATERIALIZED VIEW k.v AS ${query}`)
  for (const read of READS)
    await expect(session.run(read, QUORUM), read).rejects.toThrow(
      /k.v cannot be read until it is built: job build-\d+ is running at [\d.]+ %, and 10.0.0.3 .*does not respond/,
    )
  await session.cluster.restart(3)
  await session.run("WAIT FOR VIEW k.v USING TIMEOUT 5m")
  expect(await session.rows(READS[0]!)).toEqual([{ n: 60 }])
})

test("totals need no build to be right", async () => {
  const session = await withNodeDown()
  await session.run(`CREATE MATERIALIZED VIEW k.v AS ${COUNT} WITH aggregation = 'totals'`)
  expect(await session.rows(READS[0]!, QUORUM)).toEqual([{ n: 60 }])
})

test("a Cassandra-style view answers with a warning", async () => {
  const session = await withNodeDown()
  await session.run(
    "CREATE MATERIALIZED VIEW k.v AS SELECT * FROM k.t WHERE a IS NOT NULL AND p IS NOT NULL PRIMARY KEY (a, p)",
  )
  expect((await session.run("SELECT * FROM k.v", QUORUM)).warnings.join()).toContain("may lack rows")
})

test("a deferred view, and a view on it, fail at once", async () => {
  const session = await ViewSession.start(60)
  await session.run(`CREATE MATERIALIZED VIEW k.d BUILD DEFERRED AS ${COUNT}`)
  await session.run("CREATE MATERIALIZED VIEW k.v AS SELECT n + 0 AS n FROM k.d")
  for (const read of [...READS, "SELECT n FROM k.d"])
    await expect(session.run(read, QUORUM), read).rejects.toThrow("k.d is deferred")
  await session.run("REFRESH MATERIALIZED VIEW k.d")
  expect(await session.rows(READS[0]!)).toEqual([{ n: 60 }])
})

test("a refreshed view keeps answering while a dropped column has it rebuilt", async () => {
  const session = await ViewSession.start(60, { warned: () => undefined })
  await session.run("CREATE MATERIALIZED VIEW k.v REFRESH ON DEMAND AS SELECT p FROM k.t PRIMARY KEY (p)")
  await session.run("WAIT FOR VIEW k.v")
  session.starve(3)
  await session.run("ALTER TABLE k.t DROP b")
  expect(session.cluster.table("k", "v").view?.needsRebuild).toBe(true)
  expect(await session.rows("SELECT p FROM k.v")).toHaveLength(60)
})

test("a refreshed join that TRUNCATE has emptied, and a view on it, fail until its rebuild", async () => {
  const session = await ViewSession.start(60, { warned: () => undefined })
  await session.run("CREATE TABLE k.u (a int PRIMARY KEY, c int)")
  await session.run(
    "CREATE MATERIALIZED VIEW k.s REFRESH ON DEMAND AS SELECT t.b, count(*) AS n FROM k.t LEFT JOIN k.u ON t.a = u.a GROUP BY t.b",
  )
  await session.run("CREATE MATERIALIZED VIEW k.v AS SELECT count(*) AS n FROM k.s")
  await session.run("WAIT FOR VIEWS k.s, k.v")
  const resume = session.starve(3)
  await session.run("TRUNCATE k.u")
  for (const name of ["s", "v"])
    await expect(session.run(`SELECT n FROM k.${name}`)).rejects.toThrow("until it is built")
  resume()
  await session.run("WAIT FOR VIEWS k.s, k.v USING TIMEOUT 5m")
  expect(await session.rows(READS[0]!)).toEqual([{ n: 60 }])
})
