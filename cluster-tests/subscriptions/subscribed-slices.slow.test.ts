// Subscriptions to parts of one partition: a write runs only those that it can affect, and none misses a change.
import { expect, test } from "vitest"
import { CONSISTENCY } from "../../cql/errors.ts"
import { drawSizes } from "../../simulation/cluster/shrunken-sizes.ts"
import type { ClusterOptions } from "../../simulation/cluster/cluster.ts"
import { SimulatedRandom } from "../../runtime/simulated/simulated-random.ts"
import { rowsOf } from "../sql-views/harness/rows.ts"
import { operate } from "../simulated/members.ts"
import { forSeeds } from "../simulated/seeds.ts"
import { SubscriberCopy } from "../simulated/subscriber-copy.ts"
import { ViewSession } from "../simulated/view-session.ts"

const row = (c: number, d: number): string => `SELECT c, d, s, v FROM k.w WHERE p = 0 AND c = ${c} AND d = ${d}`
const put = (c: number | string, d: number, v: number): string =>
  `INSERT INTO k.w (p, c, d, v) VALUES (0, ${c}, ${d}, ${v})`

async function start(factor: number, options: Partial<ClusterOptions> = {}) {
  const session = await ViewSession.start(0, options, factor)
  const { cluster } = session
  await session.run(`CREATE TABLE k.w (p int, c decimal, d int, s int STATIC, v int, PRIMARY KEY (p, c, d))
    WITH CLUSTERING ORDER BY (c ASC, d DESC)`)
  const copies = new Map<string, SubscriberCopy>()
  const follow = (query: string, node = 1, consistency: number = CONSISTENCY.all): void => {
    const copy = new SubscriberCopy()
    copies.set(query, copy)
    const text = `SUBSCRIBE TO (${query}) WITH heartbeat = 1m`
    const next = async (): Promise<void> => {
      for (;;) copy.apply(await session.send(text, { pageSize: 1, pagingState: copy.pagingState, consistency }, node))
    }
    void next()
  }
  /** Runs the action, checks every copy, and returns the number of runs on node 1. */
  const runsAfter = async (action: string | (() => Promise<unknown>), delayMs = 500): Promise<number> => {
    const latencies = cluster.node(1).executor.latencies
    const reads = (): number => latencies.of(cluster.table("k", "w").id)?.[0]?.count ?? 0
    const before = reads()
    await (typeof action === "string" ? session.run(action, {}, 2) : action())
    await cluster.sleep(delayMs)
    const runs = reads() - before
    // A subscription to `*` also has the key columns that a view adds.
    for (const [query, { rows }] of copies)
      expect(rows, `${query} after ${action}`).toMatchObject(rowsOf(await session.run(query, {}, 2)))
    return runs
  }
  return { session, cluster, follow, runsAfter }
}

test.for([1, 3])("a write runs only the subscriptions to its rows (replication factor %i)", async (factor) => {
  const { cluster, follow, runsAfter } = await start(factor)
  for (let c = 0; c < 20; c++) follow(row(c, 0))
  follow("SELECT c, d, v FROM k.w WHERE p = 0 AND c > 30 AND c <= 40")
  await cluster.sleep(500)
  // Replicas report one after the other, and the later reports may cause a second run.
  for (const write of [
    put(3, 0, 1),
    put("3.00", 0, 2),
    put(40, 5, 1),
    "DELETE FROM k.w WHERE p = 0 AND c = 3 AND d = 0",
  ])
    expect(await runsAfter(write), write).toBeOneOf([1, 2])
  for (const write of [put(3, 1, 1), put(30, 0, 1), put(41, 0, 1)]) expect(await runsAfter(write), write).toBe(0)
  const batch = `BEGIN BATCH ${put(50, 0, 1)}; ${put(7, 0, 1)}; ${put(-1, 0, 1)}; ${put(5, 0, 1)}; APPLY BATCH`
  expect(await runsAfter(batch)).toBeOneOf([2, 3, 4])
  await runsAfter("UPDATE k.w SET s = 1 WHERE p = 0")
  await runsAfter("DELETE FROM k.w WHERE p = 0 AND c > 6")
  await runsAfter(`${put(5, 0, 9)} USING TTL 3`)
  await runsAfter(() => cluster.sleep(3000))
  await runsAfter(put(5, 0, 1))
  await runsAfter("DELETE FROM k.w WHERE p = 0")
  await runsAfter(put(5, 0, 1))
  await runsAfter("TRUNCATE k.w")
})

test("a row that arrives by repair or streaming is reported", async () => {
  const { session, cluster, follow, runsAfter } = await start(3)
  const lose = (): Promise<void> => cluster.wait(cluster.node(1).store.truncate(cluster.table("k", "w").id))
  await session.run(put(1, 0, 1))
  follow(row(1, 0), 1, CONSISTENCY.one)
  for (const operation of ["repair", "rebuild"]) {
    await lose()
    await cluster.sleep(500)
    expect(await runsAfter(() => operate(cluster, 1, operation, { keyspace: "k" })), operation).toBeGreaterThan(0)
  }
})

test("a slice that moves with the clock does not make its query run without rest", async () => {
  const { session, cluster } = await start(3)
  await session.run("CREATE TABLE k.e (p int, at timestamp, PRIMARY KEY (p, at))")
  const text = "SUBSCRIBE TO (SELECT at FROM k.e WHERE p = 0 AND at > current_timestamp() - 5s) WITH heartbeat = 10s"
  const { pagingState } = await session.run(text, { pageSize: 1 })
  await session.run(text, { pageSize: 1, pagingState })
  expect(cluster.node(1).executor.latencies.of(cluster.table("k", "e").id)![0]!.count).toBeLessThan(20)
})

forSeeds("random slices follow random writes", 3, async (seed) => {
  const random = new SimulatedRandom(`slices ${seed}`)
  const pick = <T>(...items: T[]): T => items[random.below(items.length)] as T
  const n = (): number => random.below(4)
  const { follow, runsAfter } = await start(1 + random.below(3), {
    seed,
    sizes: drawSizes(seed, pick("production", "mixed")),
  })
  const slice = (): string =>
    pick(
      `c = ${n()}`,
      `c = ${n()} AND d = ${n()}`,
      `c ${pick("<", "<=", ">", ">=")} ${n()}`,
      `c = ${n()} AND d ${pick("<", "<=", ">", ">=")} ${n()}`,
      `c IN (${n()}, ${n()}) AND d IN (${n()}, ${n()})`,
      `(c, d) ${pick("<", "<=", ">", ">=")} (${n()}, ${n()})`,
    )
  for (let count = 0; count < 20; count++)
    follow(
      `SELECT c, d, s, v FROM k.w WHERE p = 0 AND ${slice()} ${pick("", "LIMIT 2", "ORDER BY c DESC")}`,
      1 + random.below(3),
    )
  for (let step = 0; step < 40; step++) {
    const write = (): string => put(`${n()}${pick("", ".0")}`, n(), step)
    await runsAfter(
      pick(
        write(),
        write(),
        `BEGIN BATCH ${write()}; ${write()}; ${write()}; APPLY BATCH`,
        `DELETE FROM k.w WHERE p = 0 AND ${slice()}`,
        `UPDATE k.w SET s = ${step} WHERE p = 0`,
      ),
    )
  }
})

// A slice of such a view depends on rows outside it, or in other tables, and its reads differ from run to run.
forSeeds("slices of aggregates, rankings, joins and unions follow random writes", 2, async (seed) => {
  const random = new SimulatedRandom(`view slices ${seed}`)
  const pick = <T>(...items: T[]): T => items[random.below(items.length)] as T
  const n = (): number => random.below(4)
  const { session, follow, runsAfter } = await start(2, { seed, sizes: drawSizes(seed, pick("production", "mixed")) })
  await session.run("CREATE TABLE k.l (id int PRIMARY KEY, p decimal, c decimal, v int)")
  await session.run("CREATE TABLE k.r (p decimal, x int, y int, PRIMARY KEY (p, x))")
  for (const definition of [
    "totals AS SELECT p, c, sum(v) AS total, count(DISTINCT v) AS kinds FROM k.l GROUP BY p, c",
    "best AS SELECT p, c, id, v FROM k.l QUALIFY row_number() OVER (PARTITION BY p ORDER BY c DESC) <= 2",
    "pairs AS SELECT l.p, l.id, r.x, l.v, r.y FROM k.l LEFT JOIN k.r ON l.p = r.p",
    "feed AS SELECT p, c, id, 1 AS side FROM k.l UNION ALL SELECT p, (decimal) 1, x, 2 FROM k.r PRIMARY KEY (p, c, id, side)",
  ])
    await session.run(`CREATE MATERIALIZED VIEW k.${definition}`)
  const insert = (): string =>
    `INSERT INTO k.l (id, p, c, v) VALUES (${n()}, 1${pick("", ".0")}, ${n()}${pick("", ".0")}, ${n()})`
  for (let step = 0; step < 30; step++) {
    const bound = `${pick("=", "<", "<=", ">", ">=")} ${n()}`
    const part = pick(
      `${pick("totals", "best", "feed")} WHERE p = 1 AND c`,
      `pairs WHERE p = 1 AND ${pick("id", `id = ${n()} AND x`)}`,
    )
    follow(`SELECT * FROM k.${part} ${bound} ${pick("", "LIMIT 1")}`, 1 + random.below(3))
    await runsAfter(
      pick(
        insert(),
        insert(),
        `DELETE FROM k.l WHERE id = ${n()}`,
        `INSERT INTO k.r (p, x, y) VALUES (1, ${n()}, ${step})`,
        `DELETE FROM k.r WHERE p = 1 AND x = ${n()}`,
      ),
    )
  }
})
