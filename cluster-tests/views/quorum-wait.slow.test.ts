// The rules of WAIT FOR VIEW at QUORUM. quorum-wait-faults.slow.test.ts checks its guarantee under random faults.
import { expect, test, vi } from "vitest"
import { CONSISTENCY } from "../../cql/errors.ts"
import { ViewSession } from "../simulated/view-session.ts"

const QUORUM = { consistency: CONSISTENCY.quorum }
const DETECTION_MS = 15_000
const NO_REPAIR = { configure: () => ({ autoRepair: false }) }
const STAGED = "SELECT a, sum(b) AS total FROM k.t GROUP BY a ORDER BY total DESC LIMIT 10"

function wait(session: ViewSession, view = "v", timeout = "30s"): Promise<unknown> {
  return session.run(`WAIT FOR VIEW k.${view} USING CONSISTENCY QUORUM AND TIMEOUT ${timeout}`)
}

async function createViews(session: ViewSession): Promise<void> {
  await session.createView()
  await session.run(`CREATE MATERIALIZED VIEW k.best AS ${STAGED}`)
  await session.run("WAIT FOR VIEW k.best")
}

async function start(options: Parameters<typeof ViewSession.start>[1] = {}): Promise<ViewSession> {
  const session = await ViewSession.start(0, { warned: () => undefined, ...options })
  await createViews(session)
  return session
}

async function kill({ cluster }: ViewSession, node: number): Promise<void> {
  cluster.kill(node)
  await cluster.sleep(DETECTION_MS)
}

function isolate({ cluster }: ViewSession, node: number): Promise<void> {
  cluster.heal()
  cluster.partition(
    [node],
    [1, 2, 3].filter((other) => other !== node),
  )
  return cluster.sleep(DETECTION_MS)
}

async function startWithoutRepair(viewOptions: string): Promise<ViewSession> {
  const session = await ViewSession.start(0, { warned: () => undefined, ...NO_REPAIR })
  await session.createView(viewOptions)
  for (const { parts } of session.cluster.running) parts.hints.isEnabled = false
  return session
}

test("it needs a quorum, while the plain statement needs every replica at any request level", async () => {
  const session = await start()
  await kill(session, 3)
  await session.run("INSERT INTO k.t (p, a, b) VALUES (1, 1, 5)", QUORUM)
  await wait(session, "best")
  expect(await session.rows("SELECT a, total FROM k.best", QUORUM)).toEqual([{ a: 1, total: 5 }])
  for (const using of ["TIMEOUT 1s", "TIMEOUT 1s AND CONSISTENCY ALL"])
    await expect(session.run(`WAIT FOR VIEW k.best USING ${using}`, QUORUM)).rejects.toThrow("does not respond")
  await kill(session, 2)
  await expect(wait(session)).rejects.toMatchObject({ consistency: CONSISTENCY.quorum, required: 2, alive: 1 })
})

test("a timeout names the replicas that lack updates", async () => {
  const session = await start()
  await kill(session, 3)
  const restore = session.starve(2)
  await session.run("INSERT INTO k.t (p, a, b) VALUES (1, 1, 5)", QUORUM)
  await expect(wait(session, "v", "1s")).rejects.toThrow(/10.0.0.1 has pending updates for [^,]*10.0.0.2/)
  restore()
  await wait(session)
})

test("updates that are only in the commit log delay it only if the quorum lacks them", async () => {
  const session = await start({ configure: () => ({ tuning: { maxObligationsInMemory: 8 } }) })
  await kill(session, 3)
  const insert = (p: number): Promise<unknown> => session.send(`INSERT INTO k.t (p, a, b) VALUES (${p}, 1, 1)`, QUORUM)
  await session.cluster.wait(Promise.all(Array.from({ length: 100 }, (_, p) => insert(p))))
  await wait(session, "best")
  expect(session.cluster.node(1).views.pendingByView().inLog).toBeGreaterThan(0)
  expect(await session.rows("SELECT total FROM k.best", QUORUM)).toEqual([{ total: 100 }])
})

test("view_status counts those updates once, also for a view with several parts", async () => {
  const session = await start({ configure: () => ({ tuning: { maxObligationsInMemory: 8 } }) })
  await session.run("CREATE MATERIALIZED VIEW k.kinds AS SELECT a, count(DISTINCT b) AS n FROM k.t GROUP BY a")
  await session.run("WAIT FOR VIEW k.kinds")
  await kill(session, 3)
  const insert = (p: number): Promise<unknown> => session.send(`INSERT INTO k.t (p, a, b) VALUES (${p}, 1, 1)`, QUORUM)
  await session.cluster.wait(Promise.all(Array.from({ length: 100 }, (_, p) => insert(p))))
  await session.cluster.sleep(1000)
  const inLog = session.cluster.running.reduce((sum, { views }) => sum + views.pendingByView().inLog, 0)
  const rows = await session.rows("SELECT backlog_rows_in_log AS n FROM system_views.view_status", QUORUM)
  expect(inLog).toBeGreaterThan(0)
  expect(rows.map(({ n }) => Number(n))).toEqual([inLog, inLog, inLog])
})

test("it ends while a row is written constantly", async () => {
  const session = await start()
  await kill(session, 3)
  const stop = session.keepWriting((count) => `INSERT INTO k.t (p, a, b) VALUES (0, 0, ${count})`)
  await session.cluster.sleep(300)
  const [before] = await session.rows("SELECT b FROM k.t", QUORUM)
  await wait(session, "best")
  const [after] = await session.rows("SELECT total FROM k.best WHERE a = 0 ALLOW FILTERING", QUORUM)
  await stop()
  expect(after?.["total"]).toBeGreaterThanOrEqual(before?.["b"] as number)
})

test("it starts again with the other replicas when a member fails", async () => {
  const session = await start()
  const { cluster } = session
  const restore = session.starve(3)
  await session.run("INSERT INTO k.t (p, a, b) VALUES (1, 1, 5)", QUORUM)
  vi.spyOn(cluster.node(2).parts.stages, "poll").mockImplementation(() => {
    restore()
    cluster.partition([1, 3], [2])
    return { ticket: null, obstacle: "has pending updates" }
  })
  await wait(session, "best")
  expect(await session.rows("SELECT total FROM k.best", QUORUM)).toEqual([{ total: 5 }])
})

test("a row that no live replica has in full appears after a read of it at QUORUM", async () => {
  const session = await start(NO_REPAIR)
  const { cluster } = session
  for (const { parts } of cluster.running) parts.hints.isEnabled = false
  await isolate(session, 2)
  await session.run("UPDATE k.t SET a = 1 WHERE p = 1", QUORUM)
  await isolate(session, 1)
  // Node 3 has both writes, and must be cut off before it has sent its entry.
  const restore = session.starve(2)
  await session.run("UPDATE k.t SET b = 5 WHERE p = 1", QUORUM, 3)
  await isolate(session, 3)
  restore()
  await wait(session)
  expect(await session.shown("v", QUORUM)).toEqual(["1 1 null"])
  await session.run("SELECT * FROM k.t WHERE p = 1", QUORUM)
  await wait(session, "best")
  expect(await session.rows("SELECT a, total FROM k.best", QUORUM)).toEqual([{ a: 1, total: 5 }])
})

test("a synchronous view has that row, because one replica acknowledged both writes", async () => {
  const session = await startWithoutRepair("WITH synchronous_updates = true")
  await isolate(session, 2)
  await session.run("UPDATE k.t SET a = 1 WHERE p = 1", QUORUM)
  await isolate(session, 1)
  await session.run("UPDATE k.t SET b = 5 WHERE p = 1", QUORUM, 3)
  await isolate(session, 3)
  expect(await session.shown("v", QUORUM)).toEqual(["1 1 5"])
})

test.for([true, false])(
  "a key that is written to one stale replica hides a cell until a repair (synchronous: %s)",
  async (isSynchronous) => {
    const session = await startWithoutRepair(`WITH synchronous_updates = ${isSynchronous}`)
    await isolate(session, 3)
    await session.run("INSERT INTO k.t (p, a, b) VALUES (1, 1, 5)", QUORUM)
    await wait(session)
    expect(await session.shown("v", QUORUM)).toEqual(["1 1 5"])
    await session.run("UPDATE k.t SET a = 1 WHERE p = 1", { consistency: CONSISTENCY.one }, 3)
    session.cluster.heal()
    await session.cluster.sleep(DETECTION_MS)
    await session.run("WAIT FOR VIEW k.v")
    expect(await session.shown("v", QUORUM)).toEqual(["1 1 null"])
    await session.run("SELECT * FROM k.t WHERE p = 1")
    await wait(session)
    expect(await session.shown("v", QUORUM)).toEqual(["1 1 5"])
  },
)

test("a staged view needs a quorum in every data centre", async () => {
  const configure = (node: number): object => ({ dataCenter: node <= 3 ? "east" : "west" })
  const session = await ViewSession.start(0, { nodes: 4, warned: () => undefined, configure })
  await session.run("DROP KEYSPACE k")
  await session.run("CREATE KEYSPACE k WITH replication = {'class': 'NetworkTopologyStrategy', 'east': 3, 'west': 1}")
  await session.run("CREATE TABLE k.t (p int PRIMARY KEY, a int, b int)")
  await createViews(session)
  await kill(session, 3)
  await wait(session, "best")
  await session.cluster.restart(3)
  await kill(session, 4)
  await wait(session)
  await expect(wait(session, "best")).rejects.toThrow("Cannot achieve consistency level EACH_QUORUM")
})

test("it waits for a build and for dirty ranges", async () => {
  const session = await start()
  await kill(session, 3)
  await session.run("CREATE MATERIALIZED VIEW k.late AS SELECT * FROM k.t PRIMARY KEY (b, p)")
  await expect(wait(session, "late", "1s")).rejects.toThrow("it is being built, and 10.0.0.3 is down")
  await session.cluster.wait(session.cluster.node(2).views.dirty.mark(session.cluster.table("k", "v").id, 1n))
  await expect(wait(session, "v", "1s")).rejects.toThrow("10.0.0.2 has dirty ranges")
})

test("it does not wait for an index that cannot be built", async () => {
  const session = await startWithoutRepair("")
  await kill(session, 3)
  await session.run("CREATE INDEX ON k.v (b)")
  await session.run("INSERT INTO k.t (p, a, b) VALUES (1, 1, 5)", QUORUM)
  await wait(session, "v", "1s")
  expect(await session.shown("v", QUORUM)).toEqual(["1 1 5"])
})
