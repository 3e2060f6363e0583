// Tests views that are refreshed on demand or on a schedule. See docs/views/refresh.md.
import { expect, test } from "vitest"
import { CONSISTENCY } from "../../cql/errors.ts"
import { SimulatedRandom } from "../../runtime/simulated/simulated-random.ts"
import { operate } from "../simulated/members.ts"
import { forSeeds } from "../simulated/seeds.ts"
import { BY_A, NOTHING_FOUND, ViewSession } from "../simulated/view-session.ts"

const ON_DEMAND = "WITH refresh = 'on_demand'"
const REFRESH = "REFRESH MATERIALIZED VIEW k.v"
const ONE = { consistency: CONSISTENCY.one }

test("writes do not change the view; REFRESH compares the written rows, and REFRESH COMPLETE all rows", async () => {
  const session = await ViewSession.start(30)
  await session.createView(ON_DEMAND)
  await session.run(REFRESH)
  const before = await session.shown("t")
  await session.run("UPDATE k.t SET a = 9 WHERE p = 1")
  await session.run("DELETE FROM k.t WHERE p = 2")
  await session.cluster.sleep(5000)
  expect(await session.shown("v")).toEqual(before)
  expect((await session.status())["staleness_bound_ms"]).toBeGreaterThan(5000)
  expect(await session.one(REFRESH)).toMatchObject({
    ...NOTHING_FOUND,
    ghost: 6,
    missing: 3,
    checked: expect.toSatisfy((count) => count <= 12),
  })
  expect(await session.shown("v")).toEqual(await session.shown("t"))
  await session.loseView(2)
  expect(await session.one(REFRESH)).toMatchObject({ checked: 0 })
  expect(await session.one(`${REFRESH} COMPLETE`)).toMatchObject({ ...NOTHING_FOUND, missing: 29 })
  // A joining node must not bring newer base data into the view.
  const refreshed = await session.shown("v")
  for (let p = 0; p < 30; p++) await session.run(`UPDATE k.t SET a = 8 WHERE p = ${p}`)
  await session.cluster.restart(4)
  await session.cluster.sleep(15_000)
  expect(await session.shown("v")).toEqual(refreshed)
  await session.run(REFRESH)
  expect(await session.shown("v")).toEqual(await session.shown("t"))
})

test("aggregates and computed keys are refreshed, also across a TRUNCATE; a DROP ends the job", async () => {
  const session = await ViewSession.start(10)
  await session.run(
    `CREATE MATERIALIZED VIEW k.v AS SELECT count(*) AS n, sum(b) AS total FROM k.t GROUP BY a ${ON_DEMAND} AND build = 'deferred'`,
  )
  await session.run(
    `CREATE MATERIALIZED VIEW k.w AS SELECT p, a + b AS s FROM k.t WHERE s IS NOT NULL PRIMARY KEY (s, p) ${ON_DEMAND}`,
  )
  const group = (): Promise<unknown> => session.rows("SELECT n, total FROM k.v WHERE a = 1")
  await session.run("INSERT INTO k.t (p, a, b) VALUES (50, 1, 100) USING TTL 5")
  await session.run(REFRESH)
  await session.run("UPDATE k.t SET b = 20 WHERE p = 1")
  await session.cluster.sleep(6000)
  expect(await group()).toEqual([{ n: 3, total: 107 }])
  await session.run(REFRESH)
  expect(await group()).toEqual([{ n: 2, total: 26 }])
  expect(await session.rows("SELECT p, s FROM k.w WHERE s IN (2, 21) WITH CHECK")).toEqual([])
  const repaired = await session.one("REPAIR MATERIALIZED VIEW k.w WHERE s = 21")
  expect(repaired).toMatchObject({ ...NOTHING_FOUND, missing: 3, ghost: 3 })
  expect(await session.rows("SELECT p, s FROM k.w WHERE s IN (2, 21)")).toEqual([{ p: 1, s: 21 }])
  await session.run(`${REFRESH} COMPLETE USING RATE 2 AND TIMEOUT 1s`)
  await session.run("TRUNCATE k.t")
  await session.run("WAIT FOR VIEW k.v")
  expect(await group()).toEqual([])
  for (let p = 0; p < 9; p++) await session.run(`INSERT INTO k.t (p, a) VALUES (${p}, 1)`)
  const dropped = session.send(`${REFRESH} USING RATE 1`).catch(String)
  await session.cluster.sleep(500)
  await session.run("DROP MATERIALIZED VIEW k.v")
  expect(await session.cluster.wait(dropped)).toMatch(/its view was dropped/)
})

test("rows expire, and are purged, as of the last refresh", async () => {
  const session = await ViewSession.start(0, { nodes: 1 }, 1)
  await session.run("ALTER TABLE k.t WITH gc_grace_seconds = 1")
  await session.createView(`${ON_DEMAND} AND gc_grace_seconds = 1 AND max_staleness = '3m'`)
  await session.run("INSERT INTO k.t (p, a, b) VALUES (1, 1, 1) USING TTL 10")
  await session.run("INSERT INTO k.t (p, a, b) VALUES (2, 2, 2)")
  await session.run(REFRESH)
  expect((await session.run("SELECT * FROM k.v")).warnings).toEqual([])
  // This tombstone is purged before the next refresh can pass it to the view.
  await session.run("DELETE FROM k.t WHERE p = 2")
  await operate(session.cluster, 1, "flush")
  await session.cluster.sleep(200_000)
  await operate(session.cluster, 1, "compact")
  expect(await session.shown("v")).toEqual(["1 1 1", "2 2 2"])
  expect(await session.run("SELECT * FROM k.v WHERE a = 1", ONE)).toMatchObject({
    rows: { length: 1 },
    warnings: [expect.stringContaining("is stale")],
  })
  await session.run(REFRESH)
  expect(await session.run("SELECT * FROM k.v")).toMatchObject({ rows: [], warnings: [] })
})

test("a schedule continues under a new leader, and waits for a replica that is down", async () => {
  const session = await ViewSession.start(3)
  const { cluster } = session
  await session.createView("WITH refresh = {'every': '10s'}")
  await session.run("UPDATE k.t SET a = 7 WHERE p = 1")
  await cluster.sleep(5000)
  expect(await session.shown("v")).toContain("1 1 1")
  await cluster.sleep(8000)
  expect(await session.shown("v")).toContain("1 7 1")
  await session.run("UPDATE k.t SET a = 8 WHERE p = 1")
  const leader = cluster.running.find(({ parts }) => parts.metadata.isLeader)!.parts.self
  cluster.kill(leader)
  await cluster.sleep(12_000)
  await cluster.restart(leader)
  await cluster.sleep(4000)
  expect(await session.shown("v")).toEqual(await session.shown("t"))
  expect(cluster.state.viewJobs?.jobs).toHaveLength(2)
})

forSeeds("refreshes during writes and crashes miss no rows", { all: 2, regressions: [31318] }, async (seed) => {
  const random = new SimulatedRandom(`refresh ${seed}`)
  const session = await ViewSession.start(10, { seed }, 1 + random.below(3))
  const { cluster } = session
  await session.run(`${BY_A} ${ON_DEMAND}${random.below(2) === 0 ? "" : " AND build = 'deferred'"}`)
  const attempt = (text: string): void => void session.send(text, ONE, 1 + random.below(3)).catch(() => undefined)
  for (let round = 0; round < 4; round++) {
    const mode = random.below(4) === 0 ? "immediate" : "on_demand"
    await session.run(`ALTER MATERIALIZED VIEW k.v WITH refresh = '${mode}'`)
    for (let step = 0; step < 25; step++, await cluster.sleep(random.below(60))) {
      const [draw, where, node] = [random.below(50), `WHERE p = ${random.below(30)}`, 1 + random.below(3)]
      if (draw === 0) {
        cluster[random.below(2) === 0 ? "kill" : "powerLoss"](node)
        await cluster.restart(node)
      } else if (draw === 1)
        cluster.partition(
          [node],
          [1, 2, 3].filter((other) => other !== node),
        )
      else if (draw < 8) attempt(REFRESH)
      else if (draw < 15) attempt(`DELETE FROM k.t ${where}`)
      else attempt(`UPDATE k.t SET ${draw % 3 === 0 ? "b" : "a"} = ${draw % 7 === 0 ? null : random.below(3)} ${where}`)
    }
    cluster.heal()
    // Wait for hints to be delivered, since they would change the table after the refresh.
    await cluster.sleep(15_000)
    expect(await session.one(REFRESH)).toMatchObject({ state: "done" })
    const expected = await session.shown("t")
    for (const node of [1, 2, 3])
      expect(await session.shown("v", ONE, node), `round ${round}, ${mode}`).toEqual(expected)
  }
})
