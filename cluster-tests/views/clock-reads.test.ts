import { expect, test } from "vitest"
import { SimulatedCluster } from "../../simulation/cluster/cluster.ts"
import { Session } from "../sql-views/harness/session.ts"
import { CREATE_KEYSPACE } from "../view-compiler/sample-schema.ts"

const DAY_MS = 86_400_000

async function start(): Promise<Session> {
  const cluster = await SimulatedCluster.start({ seed: 1, nodes: 1, configure: () => ({ hasViewExtensions: true }) })
  const session = new Session(cluster)
  const tomorrow = Math.floor(cluster.simulation.clock.nowMicros() / 1000) + DAY_MS
  await cluster.wait(
    session.run([
      CREATE_KEYSPACE,
      "CREATE TABLE t (id int PRIMARY KEY, at timestamp, u timeuuid)",
      "CREATE MATERIALIZED VIEW v AS SELECT id + 1 AS n, at, u FROM t",
      "CREATE MATERIALIZED VIEW daily AS SELECT at::date AS day, max(at) AS last FROM t GROUP BY day",
      `INSERT INTO t (id, at, u) VALUES (1, ${tomorrow}, min_timeuuid(${tomorrow}))`,
      "WAIT FOR VIEW daily",
    ]),
  )
  return session
}

/** Each finds the row in three days, but not today. */
const QUERIES = [
  "v WHERE at < now()",
  "v WHERE at < current_date",
  "v WHERE current_timestamp > at",
  "v WHERE current_date > to_date(now()) - 1d AND at < now()",
  "v WHERE at BETWEEN now() - interval '7 days' AND now()",
  "v WHERE now() - at > interval '1 hour' ORDER BY now() - at",
  "v WHERE at < date_trunc('day', now())",
  "v WHERE u < now()",
  "daily WHERE day = current_date - 2d",
  "daily WHERE day IN (current_date, current_date - 2d)",
  "daily WHERE day < now()::date",
  "daily WHERE last < now()",
]

test("each execution of a read has its own time", async () => {
  const session = await start()
  const { cluster } = session
  for (const count of [0, 1]) {
    for (const query of QUERIES) {
      for (const isPrepared of [false, true]) {
        const found = session.rows(`SELECT * FROM ${query}`, { isPrepared }).then(({ length }) => length, String)
        expect.soft(await cluster.wait(found), query).toBe(count)
      }
    }
    cluster.simulation.scheduler.jump(3 * DAY_MS * 1000)
  }
})

test("a date selects a slice of timestamps", async () => {
  const session = await start()
  const { cluster } = session
  const query = "SELECT id % 2 AS odd, date_trunc('minute', at) AS minute, count(*) FROM t GROUP BY odd, minute"
  await cluster.wait(session.run([`CREATE MATERIALIZED VIEW m AS ${query}`, "WAIT FOR VIEW m"]))
  for (const [date, count] of [
    ["current_date", 1],
    ["current_date + 1d", 1],
    ["now()::date + 2d", 0],
  ] as const) {
    const read = `SELECT * FROM m WHERE odd = 1 AND minute >= ${date}`
    expect(await cluster.wait(session.rows(read))).toHaveLength(count)
    expect((await cluster.wait(session.rows(`EXPLAIN ${read}`)))[0]?.["detail"]).toMatch("view range")
  }
})

test("now() stays a timeuuid where that is valid, and tables keep CQL's rules", async () => {
  const session = await start()
  const sizes = async (text: string): Promise<unknown> =>
    (await session.cluster.wait(session.send(text))).rows[0]?.map((value) => value?.length)
  expect(await sizes("SELECT now() FROM v")).toEqual([16])
  expect(await sizes("SELECT current_timestamp, current_date FROM v")).toEqual([8, 4])
  const [access] = await session.cluster.wait(session.rows("EXPLAIN SELECT * FROM daily WHERE day = current_date - 2"))
  expect(access?.["detail"]).toMatch("1 partition")
  await expect(sizes("SELECT current_date FROM t")).rejects.toThrow("Undefined column")
})
