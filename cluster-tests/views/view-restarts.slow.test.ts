// A clean restart resumes stages and cached aggregates from a checkpoint, and any doubt about it causes a scan.
import { expect, test } from "vitest"
import { CONSISTENCY } from "../../cql/errors.ts"
import { DEFAULT_SIZES } from "../../data/support/internal-sizes.ts"
import { stateFile } from "../../node/support/state-file.ts"
import { SimulatedRandom } from "../../runtime/simulated/simulated-random.ts"
import type { ViewSession } from "../simulated/view-session.ts"
import { seedBlock } from "../tiers/sample.ts"
import { SETTLE_MS, type Work, countWork, expectTotals, startTotals, stopCleanly, writeRows } from "./counted-views.ts"

const ROWS = 100
const HOUR_MICROS = 3600e6
const ONE_NODE = { nodes: 1 }
const PATH = "node1/view-checkpoint"

function fileOf({ cluster }: ViewSession): ReturnType<typeof stateFile> {
  return stateFile(cluster.simulation.disk(1), "node1", "view-checkpoint")
}

function editFile(session: ViewSession, change: object): Promise<void> {
  const file = fileOf(session)
  return session.cluster.wait(file.write({ ...(file.read() as object), ...change }))
}

async function startAndCheck(session: ViewSession): Promise<Work> {
  const work = countWork(session)
  await session.cluster.restart(1)
  await expectTotals(session)
  return work()
}

test.for([ROWS, 20 * ROWS])("a restart reads none of %i rows, nor does a change after it", async (rows) => {
  const session = await startTotals(5, rows, ONE_NODE)
  await session.cluster.wait(session.cluster.node(1).store.flush())
  for (const b of [2, 3]) {
    const work = countWork(session)
    await session.run(`UPDATE k.t SET b = ${b} WHERE p = 0`)
    await session.cluster.sleep(SETTLE_MS)
    expect(work()).toMatchObject({ evaluations: 1, entries: 0 })
    await stopCleanly(session)
    expect(await startAndCheck(session)).toMatchObject({ evaluations: 0, entries: 0 })
    expect(fileOf(session).read()).toBeNull()
    // The start adds an epoch, during which replicas do not agree.
    await session.cluster.sleep(SETTLE_MS)
  }
})

test.for([DEFAULT_SIZES.stageMarkBytes, 500])(
  "marks and timers in %i bytes outlast a restart",
  async (stageMarkBytes) => {
    const session = await startTotals(5, ROWS, { ...ONE_NODE, sizes: { ...DEFAULT_SIZES, stageMarkBytes } })
    await writeRows(session, 10, (p) => `INSERT INTO k.t (p, a, b) VALUES (${ROWS + p}, ${4 + p}, 1) USING TTL 30`)
    await expectTotals(session)
    session.cluster.node(1).parts.stages.stop()
    await writeRows(session, 4, (p) => `DELETE FROM k.t WHERE p = ${p}`)
    await stopCleanly(session)
    expect(fileOf(session).read()).toMatchObject({ stages: [{}] })
    await startAndCheck(session)
    await session.cluster.sleep(31_000)
    await expectTotals(session)
  },
)

test.for([false, true])("a row enters the null group by expiry after a restart (clean: %s)", async (isClean) => {
  const session = await startTotals(1, 10, ONE_NODE)
  const counts = "SELECT a, count(*) AS n FROM k.t GROUP BY a"
  await session.run("UPDATE k.t USING TTL 30 SET a = 0 WHERE p = 0")
  await session.run(`CREATE MATERIALIZED VIEW k.top AS ${counts} ORDER BY n LIMIT 1`)
  await session.run("WAIT FOR VIEW k.top")
  await (isClean ? stopCleanly(session) : session.cluster.kill(1))
  await session.cluster.restart(1)
  await session.cluster.sleep(30_000 + SETTLE_MS)
  expect(await session.rows("SELECT a, n FROM k.top")).toEqual([{ a: null, n: 1 }])
})

test("a group whose only read took several requests is not counted again", async () => {
  const session = await startTotals(1, 12_000, ONE_NODE)
  await session.run("DROP MATERIALIZED VIEW k.v")
  session.cluster.kill(1)
  await session.cluster.restart(1)
  await session.run("SELECT total FROM k.totals")
  await stopCleanly(session)
  const work = countWork(session)
  await session.cluster.restart(1)
  expect(await session.rows("SELECT total FROM k.totals")).toEqual([{ total: 12_000 }])
  expect(work().entries).toBe(0)
})

test("a scan that the stop interrupts is repeated", async () => {
  const session = await startTotals(5, ROWS, ONE_NODE)
  const { cluster } = session
  const { store, parts } = cluster.node(1)
  const { pages } = parts.stages.of(cluster.table("k", "v").view!.baseTable)!
  pages.update = async (_extent, local) => {
    parts.stages.stop()
    return { ...local, hasYielded: false }
  }
  await cluster.wait(store.truncate(pages.result.id))
  await cluster.sleep(SETTLE_MS)
  await stopCleanly(session)
  expect(fileOf(session).read()).toMatchObject({ stages: [{ state: { buckets: "f".repeat(1024) } }] })
})

/** Runs the node as a release would that ignores the file, and leaves its stage behind. */
async function runWithoutFile(session: ViewSession, statement: string, flushes = false): Promise<void> {
  const { cluster } = session
  const content = fileOf(session).read()
  await cluster.restart(1)
  cluster.node(1).parts.stages.stop()
  await session.run(statement)
  if (flushes) await cluster.wait(cluster.node(1).store.flush())
  await stopCleanly(session)
  await editFile(session, content as object)
}

const DOUBTS: Record<string, (session: ViewSession) => Promise<void> | void> = {
  "a newer format": (session) => editFile(session, { version: 2 }),
  "another release": (session) => editFile(session, { writer: "other" }),
  "a clock that went back": (session) => editFile(session, { savedAtMs: 2 ** 50 }),
  "a logged write": (session) => runWithoutFile(session, "UPDATE k.t SET b = 7 WHERE p = 0"),
  "a flushed write": (session) => runWithoutFile(session, "UPDATE k.t SET b = 7 WHERE p = 0", true),
  "a corrupt file": ({ cluster }) => {
    const disk = cluster.simulation.disk(1)
    disk.remove(PATH)
    const file = disk.appendFile(PATH)
    file.write(Buffer.from("BVST"))
    file.close()
  },
}

test.for(Object.keys(DOUBTS))("%s causes a scan", async (doubt) => {
  const session = await startTotals(5, ROWS, ONE_NODE)
  await session.cluster.wait(session.cluster.node(1).store.flush())
  await stopCleanly(session)
  await DOUBTS[doubt]!(session)
  const { evaluations, entries } = await startAndCheck(session)
  expect(evaluations).toBeGreaterThan(0)
  expect(entries).toBeGreaterThanOrEqual(ROWS)
})

test.for(["TRUNCATE k.t", "DROP MATERIALIZED VIEW k.v"])("the checkpoint does not undo %s", async (statement) => {
  const session = await startTotals(5, ROWS, ONE_NODE)
  await stopCleanly(session)
  await runWithoutFile(session, statement)
  await session.cluster.restart(1)
  await expectTotals(session, ["totals"])
})

test("restored sums and results are checked within a day, which a restart does not extend", async () => {
  const session = await startTotals(5, ROWS, ONE_NODE)
  for (let restarts = 0; restarts < 2; restarts++) {
    await stopCleanly(session)
    await startAndCheck(session)
    await session.cluster.sleep(10_000)
  }
  const work = countWork(session)
  session.cluster.node(1).process.clock.skewMicros += 24 * HOUR_MICROS - 15e6
  await session.cluster.sleep(SETTLE_MS)
  expect(work().entries).toBe(ROWS)
})

test("the file has its golden layout", async () => {
  const session = await startTotals(1, 8, ONE_NODE)
  await session.run("INSERT INTO k.t (p, a, b) VALUES (8, 1, 1) USING TTL 1000")
  await writeRows(session, 8, (p) => `INSERT INTO k.t (p, a, b) VALUES (${p}, 0, 1) USING TIMESTAMP ${2 ** 52}`)
  await session.cluster.sleep(SETTLE_MS)
  session.cluster.node(1).parts.stages.stop()
  await session.run("INSERT INTO k.t (p, a, b) VALUES (8, 1, 2)")
  await session.run("DELETE FROM k.t WHERE p = 8")
  await expectTotals(session, ["totals"])
  await stopCleanly(session)
  const text = JSON.stringify(fileOf(session).read(), null, 1)
    .replaceAll(/("(?:writer|stamp|signature)": )".*"/g, '$1"…"')
    .replaceAll(/(Ms": |Seconds": |\\u0001",\s+)\d{10,}/g, "$1TIME")
  await expect(text).toMatchFileSnapshot("testdata/view-checkpoint.txt")
})

const SEEDS = seedBlock(3, 60, 0)

test.for(SEEDS)("restarts amid writes, expiry and flushes keep the views right (seed %i)", async (seed) => {
  const random = new SimulatedRandom(seed)
  const nodes = [1, 3, 4][seed % 3]!
  const sizes = { ...DEFAULT_SIZES, stageMarkBytes: 500 << random.below(8), stagePageRows: 2 << random.below(6) }
  const session = await startTotals(8, ROWS, { seed, nodes, sizes })
  const { cluster } = session
  const write = (): void => {
    const [p, a, b, ttl] = [random.below(ROWS), random.below(12), random.below(9), random.below(2) * random.below(20)]
    const text =
      b === 0 ? `DELETE FROM k.t WHERE p = ${p}` : `UPDATE k.t USING TTL ${ttl} SET a = ${a}, b = ${b} WHERE p = ${p}`
    session.send(text, { consistency: CONSISTENCY.quorum }, 1 + random.below(nodes)).catch(() => undefined)
  }
  for (let round = 0; round < 8; round++) {
    for (let left = 10; left > 0; left--) {
      await cluster.sleep(random.below(20))
      write()
    }
    const all = cluster.running.map(({ node }) => node)
    const stopped = random.below(2) === 0 ? all : [1 + random.below(nodes)]
    if (random.below(3) === 0)
      cluster
        .node(1)
        .store.flush()
        .catch(() => undefined)
    await cluster.sleep(random.below(10))
    for (const node of stopped) await (random.below(6) === 0 ? cluster.kill(node) : stopCleanly(session, node))
    await cluster.wait(Promise.all(stopped.map((node) => cluster.startNode(node))))
    if (round % 2 === 0) continue
    await cluster.sleep(25_000)
    await expectTotals(session)
  }
})

test("a repair counts the cached sums again", async () => {
  const session = await startTotals(5, ROWS, ONE_NODE)
  const work = countWork(session)
  await session.run("REPAIR MATERIALIZED VIEW k.v")
  expect(work().entries).toBe(ROWS)
})
