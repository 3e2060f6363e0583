// REFRESH ON COMMIT for views with stages, whose readers wait, and what such waits cost.
import { expect, onTestFinished, test, vi } from "vitest"
import { CONSISTENCY, OverloadedError } from "../../cql/errors.ts"
import { DEFAULT_SIZES } from "../../data/support/internal-sizes.ts"
import { ViewSession } from "../simulated/view-session.ts"
import { SCRUB_REQUEST, ScrubMessages } from "../../coordinator/requests/scrub-messages.ts"
import { StageScan } from "../../coordinator/views/stages/stage-scan.ts"
import { pass } from "../simulated/purging.ts"
import { DirtyMarks } from "../../coordinator/views/stages/dirty-marks.ts"
import { operate, untilMembers } from "../simulated/members.ts"

const QUORUM = { consistency: CONSISTENCY.quorum }
const JOIN = "SELECT g.name, count(*) AS n FROM t JOIN g ON g.id = t.a GROUP BY g.name"

async function start(
  clause = "REFRESH ON COMMIT",
  options: Parameters<typeof ViewSession.start>[1] = {},
): Promise<ViewSession> {
  const session = await ViewSession.start(0, { sizes: DEFAULT_SIZES, warned() {}, ...options })
  await session.run("CREATE TABLE k.g (id int PRIMARY KEY, name int)")
  for (const id of [0, 1, 2]) await session.run(`INSERT INTO k.g (id, name) VALUES (${id}, ${id})`)
  await session.run(`CREATE MATERIALIZED VIEW k.v ${clause} AS ${JOIN}`)
  return session
}

/** Adds the group's `n`th row through one node, and reads it through another. */
async function writeAndRead(session: ViewSession, n: number, where = "name = 0", view = "v"): Promise<void> {
  await session.run(`INSERT INTO k.t (p, a) VALUES (${-n}, 0)`, QUORUM, 1)
  expect(await session.rows(`SELECT n FROM k.${view} WHERE ${where}`, QUORUM, 2)).toEqual([{ n }])
}

/** Returns the requests of waits that node 1 sends during the work, and the size of their responses. */
async function traffic(session: ViewSession, work: () => Promise<unknown>): Promise<{ count: number; bytes: number }> {
  const kinds: number[] = [SCRUB_REQUEST.report, SCRUB_REQUEST.delivered, SCRUB_REQUEST.stageWait]
  const ask = vi.spyOn(ScrubMessages.prototype, "ask")
  await work()
  const sent = ask.mock.results.filter((_, at) => kinds.includes(ask.mock.calls[at]![1])).map(({ value }) => value)
  ask.mockRestore()
  const responses = await session.cluster.wait(Promise.all(sent))
  return { count: sent.length, bytes: responses.reduce((sum, each) => sum + each.payload.length, 0) }
}

test("a quorum read has the acknowledged writes: while the view is built, by an index, and without a replica", async () => {
  const session = await start()
  for (const n of [1, 2, 3, 4]) await writeAndRead(session, n)
  await session.run("CREATE INDEX ON k.v (n)")
  await session.run("WAIT FOR VIEW k.v")
  for (const n of [5, 6, 7, 8]) await writeAndRead(session, n, `n = ${n}`)
  expect(await session.status()).toMatchObject({ guarantee: "synchronous" })
  session.cluster.kill(3)
  await session.cluster.sleep(15_000)
  await session.run(`CREATE OR REPLACE MATERIALIZED VIEW k.v REFRESH ON COMMIT AS ${JOIN}`)
  for (const n of [9, 10]) await writeAndRead(session, n)
})

test("a read that cannot be current names the cause, at any level", async () => {
  const session = await start()
  await writeAndRead(session, 1)
  session.cluster.kill(3)
  await session.cluster.sleep(15_000)
  await session.cluster.wait(session.cluster.node(2).views.dirty.mark(session.cluster.table("k", "v").id, 1n))
  const failure = (): Promise<unknown> => session.run("SELECT * FROM k.v", QUORUM).catch((error) => error)
  const prefix = "Materialized view k.v has REFRESH ON COMMIT, but may lack acknowledged writes:"
  expect(await failure()).toEqual(new OverloadedError(`${prefix} 10.0.0.2 has dirty ranges`))
  await expect(session.run("SELECT n FROM k.v", { consistency: CONSISTENCY.one })).rejects.toThrow(prefix)
  session.cluster.kill(2)
  await session.cluster.sleep(15_000)
  expect(await failure()).toEqual(new OverloadedError(`${prefix} 10.0.0.2 is down, 10.0.0.3 is down`))
})

test("a source may be asynchronous but not refreshed, and ALTER makes readers wait", async () => {
  const session = await start("")
  await session.run("CREATE MATERIALIZED VIEW k.top REFRESH ON COMMIT AS SELECT name, n FROM v ORDER BY n DESC LIMIT 1")
  for (const n of [1, 2, 3, 4]) await writeAndRead(session, n, "n > 0 ALLOW FILTERING", "top")
  await expect(session.run("ALTER MATERIALIZED VIEW k.v WITH refresh = 'on_demand'")).rejects.toThrow(
    "top cannot have REFRESH ON COMMIT while its source v is refreshed",
  )
  await session.run("ALTER MATERIALIZED VIEW k.v WITH synchronous_updates = true")
  await session.run("WAIT FOR VIEW k.v")
  for (const n of [5, 6, 7, 8]) await writeAndRead(session, n)
})

test("neither more readers nor later writes multiply the requests of a wait", async () => {
  const session = await start()
  await writeAndRead(session, 1)
  const read = (readers: number) => () =>
    session.cluster.wait(Promise.all(Array.from({ length: readers }, () => session.send("SELECT * FROM k.v", QUORUM))))
  await session.cluster.sleep(1000)
  const { count } = await traffic(session, read(1))
  expect((await traffic(session, read(50))).count).toBe(2 * count)
  const stop = session.keepWriting((p) => `INSERT INTO k.t (p, a) VALUES (${p}, ${1 + (p % 2)})`)
  await session.cluster.sleep(200)
  expect((await traffic(session, () => writeAndRead(session, 2))).count).toBeLessThanOrEqual(2 * count)
  await stop()
})

test("one statement waits for several views or a keyspace's, and other views add nothing to a wait", async () => {
  const session = await start("")
  const wait = (): Promise<unknown> => session.run("WAIT FOR VIEW k.v")
  await wait()
  const alone = await traffic(session, wait)
  for (const [name, option] of [
    ["w", "comment = ''"],
    ["x", "build = 'deferred'"],
    ["y", "refresh = 'on_demand'"],
  ])
    await session.run(`CREATE MATERIALIZED VIEW k.${name} AS SELECT * FROM t PRIMARY KEY (a, p) WITH ${option}`)
  const statements = ["VIEW k.w, k.v", "ALL VIEWS IN KEYSPACE k", "ALL VIEWS IN k WITH REPAIR USING CONSISTENCY QUORUM"]
  for (const [p, text] of statements.entries()) {
    await session.run(`INSERT INTO k.t (p, a) VALUES (${p}, 0)`)
    await session.run(`WAIT FOR ${text}`)
    expect(await session.rows("SELECT n FROM k.v")).toEqual([{ n: p + 1 }])
    expect(await session.rows("SELECT * FROM k.w")).toHaveLength(p + 1)
  }
  await wait()
  expect((await traffic(session, wait)).bytes).toBeLessThan(1.2 * alone.bytes)
  await expect(session.run("WAIT FOR VIEWS k.v, k.x")).rejects.toThrow("k.x is deferred")
  await expect(session.run("WAIT FOR VIEW k.v, k.t")).rejects.toThrow("k.t is not a materialized view")
  await expect(session.run("WAIT FOR ALL VIEWS IN none")).rejects.toThrow("Keyspace 'none' does not exist")
  await expect(session.run("WAIT FOR ALL VIEWS")).rejects.toThrow("No keyspace has been specified")
})

test("neither the daily scan nor ALTER makes readers wait for a scan", async () => {
  const session = await start()
  await session.run("ALTER MATERIALIZED VIEW k.v WITH synchronous_updates = false")
  await session.run("WAIT FOR VIEW k.v")
  const scans = vi.spyOn(StageScan.prototype, "run").mockReturnValue(new Promise(() => {}))
  onTestFinished(() => scans.mockRestore())
  await session.run("ALTER MATERIALIZED VIEW k.v WITH synchronous_updates = true")
  await writeAndRead(session, 1)
  await pass(session.cluster, 86_400)
  expect(scans).toHaveBeenCalled()
  await writeAndRead(session, 2)
})

test("a wait starts again when its source has new versions", async () => {
  const session = await start("")
  await session.run("CREATE MATERIALIZED VIEW k.top AS SELECT name, n FROM v ORDER BY n DESC LIMIT 1")
  await session.run("WAIT FOR VIEW k.top")
  const { cluster } = session
  const { views, parts } = cluster.node(1)
  const top = cluster.table("k", "top")
  const lacking = vi.spyOn(views, "nodesLacking").mockImplementation(({ id }) => (id === top.id ? [2] : []))
  const waiting = parts.viewJobs.waits.forRead(top, "all", cluster.simulation.clock.monotonicMs() + 60_000)
  for (let left = 2; left > 0; left--) await session.run("REFRESH MATERIALIZED VIEW CONCURRENTLY k.v")
  lacking.mockRestore()
  await expect(cluster.wait(waiting)).resolves.toBeUndefined()
})

test.for(["REFRESH ON COMMIT", ""])("replicas that each missed a row of a join do not hide it: %s", async (clause) => {
  const session = await ViewSession.start(0, { warned() {}, configure: () => ({ autoRepair: false }) })
  const { cluster } = session
  for (const name of ["x", "y"]) await session.run(`CREATE TABLE k.${name} (id int PRIMARY KEY, c int)`)
  const query = "SELECT x.c, y.c AS d, count(*) AS n FROM t JOIN x ON x.id = t.a JOIN y ON y.id = t.a GROUP BY x.c, y.c"
  await session.run(`CREATE MATERIALIZED VIEW k.v ${clause} AS ${query}`)
  await session.run("ALTER MATERIALIZED VIEW k.v WITH synchronous_updates = true")
  await session.run("WAIT FOR VIEW k.v")
  await session.run("INSERT INTO k.t (p, a) VALUES (1, 1)")
  for (const { parts } of cluster.running) parts.hints.isEnabled = false
  // Only node 1 gets both rows, and it fails before it updates the stage.
  cluster.node(1).parts.stages.stop()
  for (const [name, absent, present] of [
    ["x", 3, 2],
    ["y", 2, 3],
  ] as const) {
    cluster.partition([absent], [1, present])
    await cluster.sleep(15_000)
    await session.run(`INSERT INTO k.${name} (id, c) VALUES (1, 1)`, QUORUM)
    if (name === "y") cluster.kill(1)
    cluster.heal()
  }
  await cluster.sleep(15_000)
  expect(await session.rows("SELECT n FROM k.v", QUORUM)).toEqual([{ n: 1 }])
})

test.for(["QUORUM", "ALL"])("a wait at %s covers an earlier large deletion, but no later one", async (level) => {
  const session = await ViewSession.start(0, { nodes: 1, sizes: { ...DEFAULT_SIZES, rowsPerChunk: 1 }, warned() {} }, 1)
  await session.run("CREATE TABLE k.w (p int, c int, PRIMARY KEY (p, c))")
  await session.run("CREATE MATERIALIZED VIEW k.v AS SELECT * FROM w PRIMARY KEY (c, p)")
  for (const [p, length] of [100, 600].entries()) {
    const inserts = Array.from({ length }, (_, c) => `INSERT INTO k.w (p, c) VALUES (${p}, ${c})`)
    await session.run(`BEGIN UNLOGGED BATCH ${inserts.join(";")} APPLY BATCH`)
  }
  await session.run("WAIT FOR VIEW k.v")
  const { cluster } = session
  void session.send("DELETE FROM k.w WHERE p = 0")
  await cluster.sleep(10)
  const waiting = session.send(`WAIT FOR VIEW k.v USING CONSISTENCY ${level}`)
  await cluster.sleep(10)
  void session.send("DELETE FROM k.w WHERE p = 1")
  await cluster.wait(waiting)
  expect(cluster.node(1).store.deferredDeletionCount!()).toBe(1)
  expect(await session.rows("SELECT * FROM k.v WHERE p = 0 ALLOW FILTERING")).toEqual([])
})

test("another view's count of omitted rows does not delay a wait", async () => {
  const session = await start("")
  await session.run("CREATE MATERIALIZED VIEW k.w AS SELECT id, 1 / name AS q FROM g PRIMARY KEY (q, id)")
  await session.run("WAIT FOR ALL VIEWS IN k")
  session.cluster.node(1).parts.omittedRows.stop()
  await session.run("INSERT INTO k.g (id, name) VALUES (9, 0)")
  await session.run("WAIT FOR VIEW k.v USING TIMEOUT 5s")
  await expect(session.run("WAIT FOR VIEW k.w USING TIMEOUT 5s")).rejects.toThrow("is counting the omitted rows")
})

test("readers do not wait for a scan when a node joins", async () => {
  const session = await start(undefined, {
    nodes: 4,
    configure: (node) => ({ tokensPerNode: 2, joinRing: node !== 4 }),
  })
  await writeAndRead(session, 1)
  await session.run("WAIT FOR VIEW k.v")
  const { cluster } = session
  const scans = vi.spyOn(DirtyMarks.prototype, "takeBuckets")
  onTestFinished(() => scans.mockRestore())
  await operate(cluster, 4, "join")
  await untilMembers(cluster, 4)
  await writeAndRead(session, 2)
  const [result] = Object.keys(cluster.node(1).parts.stages.reports())
  const hasScanned = (node: number) =>
    scans.mock.contexts.includes(cluster.node(node).parts.stages.of(Number(result))!.marks)
  expect([1, 2, 3, 4].filter(hasScanned)).toEqual([])
})
