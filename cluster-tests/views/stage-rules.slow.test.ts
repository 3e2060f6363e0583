// Directed histories for the rules of docs/internals/stages.md. They avoid WAIT FOR VIEW, which hurries a stage.
import { expect, test } from "vitest"
import type { Stage } from "../../coordinator/views/stages/stage.ts"
import { CONSISTENCY } from "../../cql/errors.ts"
import { MutationWriter } from "../../data/rows/mutation.ts"
import { highOf, lowOf } from "../../data/support/timestamp.ts"
import { NOTHING_FOUND, ViewSession, scrub } from "../simulated/view-session.ts"

const ONE = { consistency: CONSISTENCY.one }
const HOUR_MICROS = 3600e6
const ADD_TEN = "INSERT INTO k.t (p, a, b) VALUES (10, 0, 10)"

/** The groups 0, 1 and 2 begin with the totals 0, 1 and 2. */
async function start(): Promise<ViewSession> {
  const session = await ViewSession.start(3, { warned: (_node, line) => expect(line).toContain("Clock skew") })
  await session.run(
    "CREATE MATERIALIZED VIEW k.totals AS SELECT a, sum(b) AS total FROM k.t WHERE a IS NOT NULL GROUP BY a",
  )
  await session.run(
    "CREATE MATERIALIZED VIEW k.v AS SELECT total, a FROM k.totals WHERE total IS NOT NULL PRIMARY KEY (total, a)",
  )
  await session.run("WAIT FOR VIEW k.v")
  await session.cluster.sleep(2000)
  return session
}

function resultId({ cluster }: ViewSession): number {
  return cluster.table("k", "v").view!.baseTable
}

function stageOn(session: ViewSession, node: number): Stage {
  return session.cluster.node(node).parts.stages.of(resultId(session))!
}

function writes(session: ViewSession): number {
  return session.cluster.node(1).store.scrub!.changes(resultId(session))
}

async function expectTotals(session: ViewSession, afterMs: number, totals: readonly number[]): Promise<void> {
  await session.cluster.sleep(afterMs)
  for (const { node } of session.cluster.running) {
    const rows = await session.rows("SELECT total FROM k.v", ONE, node)
    expect(rows.map(({ total }) => Number(total)).sort((a, b) => a - b)).toEqual(totals)
  }
}

/** Deletes the result of group 0, as a delayed write from a node with a fast clock would. */
async function deleteResult(session: ViewSession): Promise<void> {
  const micros = session.cluster.simulation.clock.nowMicros() + HOUR_MICROS
  const deletion = {
    timestampHigh: highOf(micros),
    timestampLow: lowOf(micros),
    localDeletionTime: Math.floor(micros / 1e6),
  }
  const writer = new MutationWriter()
  writer.begin(Buffer.alloc(4), 0, 4)
  writer.beginUpdate(resultId(session))
  writer.row({ isStatic: false, clustering: Buffer.alloc(0), marker: null, deletion, complexDeletions: [], cells: [] })
  writer.endUpdate()
  const mutation = writer.end()
  for (const { store, parts } of session.cluster.running)
    await session.cluster.wait(Promise.resolve(store.apply(mutation, "replica", parts.views.derive)))
}

test("a change takes one write, and its expiry undoes it", async () => {
  const session = await start()
  const before = writes(session)
  await session.run(`${ADD_TEN} USING TTL 5`)
  await expectTotals(session, 500, [1, 2, 10])
  expect(writes(session) - before).toBe(1)
  await expectTotals(session, 9000, [0, 1, 2])
  expect(await session.status()).toMatchObject({ base_table_name: "t", backlog_rows: 0, staleness_bound_ms: 0 })
})

test("a new row that expires before the others of its group leaves on time", async () => {
  const session = await start()
  await session.run(`${ADD_TEN} USING TTL 600`)
  await expectTotals(session, 2000, [1, 2, 10])
  await session.run("INSERT INTO k.t (p, a, b) VALUES (11, 0, 5) USING TTL 5")
  await expectTotals(session, 500, [1, 2, 15])
  await expectTotals(session, 9000, [1, 2, 10])
})

test("a result that becomes null loses its value", async () => {
  const session = await ViewSession.start(3, { nodes: 1 }, 1)
  await session.run("CREATE MATERIALIZED VIEW k.peaks AS SELECT a, max(b) AS total FROM k.t GROUP BY a")
  await session.run(
    "CREATE MATERIALIZED VIEW k.v AS SELECT total, a FROM k.peaks WHERE total IS NOT NULL PRIMARY KEY (total, a)",
  )
  await expectTotals(session, 5000, [0, 1, 2])
  await session.run("DELETE b FROM k.t WHERE p = 1")
  await expectTotals(session, 500, [0, 2])
})

test("a stale write with a later timestamp is overwritten", async () => {
  const session = await start()
  await deleteResult(session)
  await expectTotals(session, 2000, [0, 1, 2])
})

test("marks that all replicas lose are found after a restart", async () => {
  const session = await start()
  for (const node of [1, 2, 3]) stageOn(session, node).stop()
  await session.run(ADD_TEN)
  await expectTotals(session, 2000, [0, 1, 2])
  for (const node of [1, 2, 3]) session.cluster.kill(node)
  for (const node of [1, 2, 3]) await session.cluster.restart(node)
  await expectTotals(session, 10_000, [1, 2, 10])
})

test("a quorum of the replicas continues, and the wait names the other", async () => {
  const session = await start()
  session.cluster.kill(3)
  await session.cluster.sleep(15_000)
  await session.run(ADD_TEN, ONE)
  await expectTotals(session, 1000, [1, 2, 10])
  await expect(session.run("WAIT FOR VIEW k.v USING TIMEOUT 1s")).rejects.toThrow("does not respond")
})

test("replicas with different inputs do not overwrite each other", async () => {
  const session = await start()
  const before = writes(session)
  await session.cluster.wait(session.cluster.node(2).store.truncate(session.cluster.table("k", "totals").id))
  await expectTotals(session, 20_000, [0, 1, 2])
  expect(writes(session)).toBe(before)
})

test("a replica that has lost its result gets it from the others", async () => {
  const session = await start()
  const { cluster } = session
  await cluster.wait(cluster.node(2).store.truncate(resultId(session)))
  await cluster.sleep(5000)
  const { result } = stageOn(session, 1).pages
  expect(await cluster.contents(2, result)).toEqual(await cluster.contents(1, result))
})

test("one fast clock expires nothing, and a majority that steps back restores the row", async () => {
  const session = await start()
  const shift = (node: number, seconds: number): void =>
    void (session.cluster.node(node).process.clock.skewMicros += seconds * 1e6)
  await session.run(`${ADD_TEN} USING TTL 40`)
  await expectTotals(session, 2000, [1, 2, 10])
  const before = writes(session)
  shift(1, 45)
  await expectTotals(session, 4000, [1, 2, 10])
  expect(writes(session)).toBe(before)
  for (const node of [2, 3]) shift(node, 45)
  await expectTotals(session, 10_000, [0, 1, 2])
  for (const node of [1, 2, 3]) shift(node, -45)
  await expectTotals(session, 5000, [1, 2, 10])
})

test("a hot group is written once per delay, and waits and checks end under its load", async () => {
  const session = await start()
  const before = writes(session)
  const stop = session.keepWriting((count) => `INSERT INTO k.t (p, a, b) VALUES (10, 0, ${count})`)
  await session.cluster.sleep(1000)
  expect(writes(session) - before).toSatisfy((count: number) => count >= 5 && count <= 12)
  await session.run("UPDATE k.t SET b = -1 WHERE p = 1")
  await session.run("WAIT FOR VIEW k.v")
  expect(await session.rows("SELECT a FROM k.v WHERE total = -1")).toEqual([{ a: 1 }])
  expect(await scrub(session.cluster, "v", false)).toMatchObject({ missing: 0, ghost: 0, stale: 0 })
  await stop()
})

test("a repair of the outer view repairs its source", async () => {
  const session = await start()
  await session.writeBypassingViews(ADD_TEN)
  expect(await scrub(session.cluster, "v", false)).toMatchObject({ missing: 3 })
  await scrub(session.cluster, "v", true)
  await expectTotals(session, 0, [1, 2, 10])
})

test("a job finds and repairs a result that differs without a mark", async () => {
  const session = await start()
  for (const node of [1, 2, 3]) stageOn(session, node).marks.resultChanged = () => {}
  await deleteResult(session)
  await expectTotals(session, 2000, [1, 2])
  const job = await scrub(session.cluster, "v", false)
  expect(job).toMatchObject({ ...NOTHING_FOUND, missing: 3 })
  const { lines } = await session.cluster.wait(
    session.cluster.node(1).parts.viewJobs.findings(String(job["job_id"]), {}),
  )
  expect(JSON.parse(lines[0]!)).toMatchObject({ key: { a: 0 }, view: null, base: { total: { value: 0 } } })
  await scrub(session.cluster, "v", true)
  await expectTotals(session, 0, [0, 1, 2])
})

test("an aggregate of a whole union keeps the constants of its branches", async () => {
  const session = await ViewSession.start(3, { nodes: 1 }, 1)
  const union = "SELECT p, 'x' AS kind FROM k.t UNION ALL SELECT p, 'y' FROM k.t"
  await session.run(`CREATE MATERIALIZED VIEW k.whole AS SELECT count(*) AS n, max(kind) AS last FROM (${union})`)
  await session.run("CREATE MATERIALIZED VIEW k.v AS SELECT * FROM k.whole")
  await session.run(ADD_TEN)
  await session.run("WAIT FOR VIEW k.v")
  expect(await session.rows("SELECT n, last FROM k.v")).toEqual([{ n: 8, last: "y" }])
})
