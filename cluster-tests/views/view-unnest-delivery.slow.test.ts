// Tests that the many entries of one row reach a view with UNNEST, however they are delivered.
import { expect, test } from "vitest"
import { CONSISTENCY } from "../../cql/errors.ts"
import { DEFAULT_STORAGE_SETTINGS } from "../../node/settings/storage-settings.ts"
import { operate } from "../simulated/members.ts"
import { SubscriberCopy } from "../simulated/subscriber-copy.ts"
import { NOTHING_FOUND, ViewSession, scrub } from "../simulated/view-session.ts"

const WAIT = "WAIT FOR VIEW k.v"
const VIEW = "CREATE MATERIALIZED VIEW k.v AS SELECT e, p, n, body FROM k.u, UNNEST(c) AS e"
const ELEMENTS = 40
const INSERT = `INSERT INTO k.u (p, n, c) VALUES (1, 1, {${Array.from({ length: ELEMENTS }, (_, e) => e).join()}})`
/** Only half of its entries fit in its commit log record. */
const LARGE_UPDATE = `UPDATE k.u SET n = 2, body = '${"x".repeat(50_000)}' WHERE p = 1`

async function start(nodes: number, options = "", maxObligationsInMemory = 1000): Promise<ViewSession> {
  const session = await ViewSession.start(
    0,
    { nodes, configure: () => ({ tuning: { maxObligationsInMemory } }) },
    nodes,
  )
  await session.run("CREATE TABLE k.u (p int PRIMARY KEY, c set<int>, n int, body text) WITH gc_grace_seconds = 10")
  await session.run(`${VIEW} ${options}`)
  await session.run(WAIT)
  return session
}

async function updatedRows(session: ViewSession, node = 1): Promise<number> {
  const rows = await session.rows("SELECT n FROM k.v", { consistency: CONSISTENCY.one }, node)
  return rows.filter(({ n }) => n === 2).length
}

test.each([
  ["an overflow", 4, false],
  ["a restart", 1000, true],
  ["a restart that overflows", ELEMENTS, true],
])("a node gets its own entries after %s", async (_, maxOpen, restarts) => {
  const session = await start(2, "", maxOpen)
  const { cluster } = session
  // Node 2 would send the same entries, and hide their loss.
  cluster.kill(2)
  await cluster.sleep(20_000)
  for (const text of [INSERT, LARGE_UPDATE]) await session.run(text, { consistency: CONSISTENCY.one })
  if (restarts) {
    cluster.kill(1)
    await cluster.restart(1)
  }
  await cluster.sleep(10_000)
  expect(await updatedRows(session)).toBe(ELEMENTS)
})

test.each([1, 3])("a synchronous write waits for all entries on %i nodes", async (nodes) => {
  const session = await start(nodes, "WITH synchronous_updates = true")
  for (const text of [INSERT, LARGE_UPDATE]) await session.run(text)
  expect(await updatedRows(session, nodes)).toBe(ELEMENTS)
})

test.each(["'immediate'", "'on_demand'", "{'every': '1m'}"])(
  "removed elements stay away after a purge, with refresh = %s",
  async (refresh) => {
    const session = await start(1, `WITH refresh = ${refresh}`)
    const { cluster } = session
    for (const [write, elements] of [
      ["SET c = {1, 2, 3}", [1, 2, 3]],
      ["SET c = c - {2}", [1, 3]],
      ["SET c = {2, 3}", [2, 3]],
      ["USING TTL 5 SET c = c + {3}", [2]],
      ["SET c = null", []],
      ["SET c = c + {1}", [1]],
    ] as const) {
      await session.run(`UPDATE k.u ${write} WHERE p = 1`)
      await operate(cluster, 1, "flush")
      await cluster.sleep(150_000)
      await operate(cluster, 1, "compact")
      if (refresh === "'on_demand'") await session.run("REFRESH MATERIALIZED VIEW k.v")
      const rows = await session.rows("SELECT e FROM k.v")
      expect([write, rows.map(({ e }) => e).toSorted()]).toEqual([write, elements])
      expect(await scrub(cluster, "v", false)).toMatchObject(NOTHING_FOUND)
    }
  },
)

test("a subscriber follows the elements", async () => {
  const session = await start(1)
  const { cluster } = session
  const copy = new SubscriberCopy()
  const text = `SUBSCRIBE TO (SELECT p, n FROM k.v WHERE e = ${ELEMENTS - 1}) WITH heartbeat = 10s`
  copy.apply(await session.run(text, { pageSize: 100 }))
  for (const [write, rows] of [
    [INSERT, [{ p: 1, n: 1 }]],
    [LARGE_UPDATE, [{ p: 1, n: 2 }]],
    ["UPDATE k.u SET c = {0} WHERE p = 1", []],
  ] as const) {
    const page = session.send(text, { pageSize: 100, pagingState: copy.pagingState })
    await cluster.sleep(500)
    await session.run(write)
    copy.apply(await cluster.wait(page))
    expect(copy.rows).toEqual(rows)
  }
})

test("dirty ranges remove the elements that went away while a replica was down", async () => {
  const storage = { ...DEFAULT_STORAGE_SETTINGS, commitlogSegmentSizeBytes: 16 << 10, maxViewBacklogBytes: 32 << 10 }
  const session = await ViewSession.start(0, { configure: () => ({ storage }) }, 2)
  const { cluster } = session
  await session.run("CREATE TABLE k.u (p int PRIMARY KEY, c set<int>, n int, body text)")
  for (const text of [VIEW, WAIT, INSERT, WAIT]) await session.run(text)
  const contents = await Promise.all([1, 2, 3].map((node) => cluster.contents(node, cluster.table("k", "u"))))
  // This node has no base row from which it could derive the changes itself.
  const absent = 1 + contents.findIndex(({ length }) => length === 0)
  cluster.kill(absent)
  for (let e = 100; e <= 110; e++) {
    await session.run(`UPDATE k.u SET c = {${e}}, body = '${"x".repeat(7000)}' WHERE p = 1`)
    await cluster.sleep(1000)
  }
  expect(cluster.running.map(({ views }) => views.dirty.views.length)).toEqual([1, 1])
  await cluster.restart(absent)
  await cluster.simulation.run(() => cluster.running.every(({ views }) => views.dirty.views.length === 0), {
    maxMs: 60_000,
  })
  await session.run(WAIT)
  expect(await session.rows("SELECT e FROM k.v", { consistency: CONSISTENCY.one }, absent)).toEqual([{ e: 110 }])
  expect(await scrub(cluster, "v", false)).toMatchObject(NOTHING_FOUND)
})
