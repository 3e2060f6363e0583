// The fault `view-lag`: views are stale while it lasts, and everything that waits for them still ends.
import { expect, test } from "vitest"
import { MAX_LAG_MS } from "../../coordinator/views/outbox/view-lag.ts"
import { CONSISTENCY } from "../../cql/errors.ts"
import { NOTHING_FOUND, ViewSession, scrub } from "../simulated/view-session.ts"

async function start(nodes: number, maxObligationsInMemory = 200_000): Promise<ViewSession> {
  const options = { nodes, warned: () => undefined, configure: () => ({ tuning: { maxObligationsInMemory } }) }
  const session = await ViewSession.start(0, options, Math.min(nodes, 3))
  await session.createView()
  return session
}

async function create(session: ViewSession, name: string, rest: string): Promise<void> {
  await session.run(`CREATE MATERIALIZED VIEW k.${name} ${rest}`)
  await session.run(`WAIT FOR VIEW k.${name}`)
}

async function insert(session: ViewSession, p: number): Promise<void> {
  await session.run(`INSERT INTO k.t (p, a, b) VALUES (${p}, ${p}, ${p})`)
  await session.cluster.sleep(1000)
}

async function count(session: ViewSession, view: string): Promise<number> {
  return (await session.rows(`SELECT * FROM k.${view}`)).length
}

test.each([1, 3, 5])(
  "on %i nodes, only the named view lags, until a wait, healing or the time limit",
  async (nodes) => {
    const session = await start(nodes)
    const { cluster } = session
    await create(session, "other", "AS SELECT * FROM k.t PRIMARY KEY (b, p)")
    cluster.laggingViews = ["k.v"]
    const releases = [
      () => session.run("WAIT FOR VIEW k.v USING TIMEOUT 2s"),
      () => session.run("WAIT FOR VIEW k.v USING CONSISTENCY QUORUM AND TIMEOUT 2s"),
      () => cluster.sleep(MAX_LAG_MS),
      async () => expect(await scrub(cluster, "v", false)).toMatchObject(NOTHING_FOUND),
      () => ((cluster.laggingViews = []), cluster.sleep(1000)),
    ]
    for (const [p, release] of releases.entries()) {
      await insert(session, p)
      await session.run("WAIT FOR VIEW k.other")
      expect([await count(session, "v"), await count(session, "other")]).toEqual([p, p + 1])
      await release()
      expect((await session.rows("SELECT * FROM k.v", { consistency: CONSISTENCY.quorum })).length).toBe(p + 1)
    }
  },
)

test.each(["*", "k.grouped", "k.staged", "k.joined"])("%s lags, and no synchronous view does", async (name) => {
  const session = await start(3)
  const sums = "SELECT a, sum(b) AS total FROM k.t GROUP BY a"
  await create(session, "grouped", `AS ${sums}`)
  await create(session, "staged", "AS SELECT a, total FROM k.grouped PRIMARY KEY (total, a)")
  await create(session, "joined", "AS SELECT x.p, y.p AS q FROM k.t x JOIN k.t y ON x.a = y.b")
  await create(session, "current", `REFRESH ON COMMIT AS ${sums}`)
  await create(session, "ranked", `REFRESH ON COMMIT AS ${sums} ORDER BY total DESC LIMIT 5`)
  session.cluster.laggingViews = [name, "k.current", "k.ranked"]
  await insert(session, 1)
  const lagging = name === "*" ? "staged" : name.slice(2)
  expect(await count(session, lagging)).toBe(0)
  expect(await count(session, "grouped")).toBe(["*", "k.grouped"].includes(name) ? 0 : 1)
  expect([await count(session, "current"), await count(session, "ranked")]).toEqual([1, 1])
  await session.run(`WAIT FOR VIEW k.${lagging} USING CONSISTENCY QUORUM AND TIMEOUT 2s`)
  expect(await count(session, lagging)).toBe(1)
})

test("held updates survive a restart", async () => {
  const session = await start(1)
  session.cluster.laggingViews = ["*"]
  await insert(session, 1)
  session.cluster.kill(1)
  await session.cluster.restart(1)
  expect(await count(session, "v")).toBe(0)
  await session.run("WAIT FOR VIEW k.v")
  expect(await count(session, "v")).toBe(1)
})

test("a node holds too few updates to fill its outbox", async () => {
  const session = await start(3, 80)
  session.cluster.laggingViews = ["*"]
  await session.cluster.wait(
    Promise.all(Array.from({ length: 300 }, (_, p) => session.send(`INSERT INTO k.t (p, a) VALUES (${p}, 1)`))),
  )
  await session.cluster.sleep(5000)
  expect(session.cluster.running.map(({ views }) => [views.pending, views.liveBacklog])).toEqual(Array(3).fill([10, 0]))
})

test("a partial entry right after healing does not replace the node's own held entry", async () => {
  const session = await start(3)
  await session.run("CREATE TABLE k.wide (p int PRIMARY KEY, a int, s set<int>, pad text)")
  await create(session, "by_a", "AS SELECT * FROM k.wide WHERE a IS NOT NULL AND p IS NOT NULL PRIMARY KEY (a, p)")
  await session.run(`INSERT INTO k.wide (p, a, pad) VALUES (1, 1, '${"x".repeat(5000)}')`)
  await session.run("WAIT FOR VIEW k.by_a")
  session.cluster.laggingViews = ["*"]
  // Only node 1 has the first write, so no other replica can send it there.
  for (const { parts } of session.cluster.running) parts.hints.isEnabled = false
  session.cluster.partition([1], [2, 3])
  await session.run("UPDATE k.wide SET s = s + {2} WHERE p = 1", { consistency: CONSISTENCY.one }, 1)
  session.cluster.laggingViews = []
  await session.run("UPDATE k.wide SET s = s + {3} WHERE p = 1", { consistency: CONSISTENCY.one }, 1)
  await session.cluster.sleep(1000)
  expect(
    await session.rows("SELECT toJson(s) AS s FROM k.by_a WHERE a = 1", { consistency: CONSISTENCY.one }, 1),
  ).toEqual([{ s: "[2, 3]" }])
})

test("the status leaves a node that is cut off out of what a quorum sees", async () => {
  const session = await start(3)
  const { cluster } = session
  await create(session, "ranked", "AS SELECT a, sum(b) AS total FROM k.t GROUP BY a ORDER BY total DESC LIMIT 5")
  const expectAll = async (node: number, columns: object): Promise<void> =>
    expect(
      await session.rows("SELECT * FROM system_views.view_status", { consistency: CONSISTENCY.one }, node),
    ).toMatchObject([columns, columns])
  const write = async (p: number): Promise<void> => {
    await session.run(`INSERT INTO k.t (p, a, b) VALUES (${p}, 1, 1)`, { consistency: CONSISTENCY.quorum })
    await cluster.sleep(15_000)
  }
  const positive = expect.toSatisfy((value: number) => value > 0) as number
  cluster.partition([3], [1, 2])
  await write(1)
  const names = cluster.node(3).parts.config.address
  await expectAll(1, { staleness_bound_ms: null, backlog_rows: positive, unreachable_node_names: names })
  await expectAll(1, { quorum_staleness_bound_ms: 0, reachable_backlog_rows: 0, reachable_stored_bytes: positive })
  await expectAll(3, { quorum_staleness_bound_ms: null, unreachable_nodes: 2 })
  cluster.laggingViews = ["*"]
  await write(2)
  await expectAll(1, {
    quorum_staleness_bound_ms: expect.toSatisfy((ms) => ms !== 0),
    reachable_oldest_age_ms: positive,
  })
})
