// Tests that a view which is known to be missing updates reports no staleness bound, and that WAIT FOR VIEW triggers
// its repair.
import { expect, test } from "vitest"
import { VERB } from "../../coordinator/requests/messages.ts"
import { CONSISTENCY } from "../../cql/errors.ts"
import { DEFAULT_STORAGE_SETTINGS } from "../../node/settings/storage-settings.ts"
import { operate } from "../simulated/members.ts"
import { pass } from "../simulated/purging.ts"
import { ViewSession } from "../simulated/view-session.ts"
import { newestFile } from "../recovery/damaged-cluster.ts"

const ONE = { consistency: CONSISTENCY.one }
const WAIT = "WAIT FOR VIEW k.v USING TIMEOUT 10s"
const UNKNOWN = { staleness_bound_ms: null }
const FRESH = { staleness_bound_ms: 0, dirty_ranges: 0, held_entries: 0 }

/**
 * Sets up a base table that has purged the tombstone of row 1, at timestamp 100. The view still has that tombstone, so
 * it hides older writes that the table now shows.
 */
async function afterPurge(nodes: number): Promise<ViewSession> {
  const session = await ViewSession.start(0, { nodes }, nodes)
  await session.run("ALTER TABLE k.t WITH gc_grace_seconds = 1")
  await session.createView()
  await session.run("INSERT INTO k.t (p, a, b) VALUES (1, 1, 1) USING TIMESTAMP 10")
  await session.run("DELETE FROM k.t USING TIMESTAMP 100 WHERE p = 1")
  await session.cluster.sleep(123_000)
  for (const verb of ["flush", "compact"]) {
    for (let node = 1; node <= nodes; node++) await operate(session.cluster, node, verb, { keyspace: "k" })
  }
  return session
}

const LATE_WRITE = "INSERT INTO k.t (p, a, b) VALUES (1, 1, 2) USING TIMESTAMP 50"

test.each([1, 3])("WAIT FOR VIEW repairs a write that is older than a purged tombstone, on %i nodes", async (nodes) => {
  const session = await afterPurge(nodes)
  await session.run(LATE_WRITE)
  await session.cluster.sleep(100)
  expect(await session.shown("v")).toEqual([])
  expect(await session.status()).toMatchObject({ ...UNKNOWN, dirty_ranges: nodes })
  await session.run(WAIT)
  for (let node = 1; node <= nodes; node++) expect(await session.shown("v", ONE, node)).toEqual(["1 1 2"])
  expect(await session.status()).toMatchObject(FRESH)
})

test("a late write is remembered across a restart, and repaired automatically", async () => {
  const session = await afterPurge(1)
  await session.run(LATE_WRITE)
  session.cluster.kill(1)
  await session.cluster.restart(1)
  for (let isFresh = false, seconds = 0; !isFresh; seconds += 2) {
    expect(seconds).toBeLessThan(120)
    await session.cluster.sleep(2000)
    isFresh = (await session.status())["staleness_bound_ms"] !== null
  }
  expect(await session.shown("v")).toEqual(["1 1 2"])
})

test("WAIT FOR VIEW does not wait for late writes that come after it", async () => {
  const session = await afterPurge(1)
  await session.run(LATE_WRITE)
  let isWaiting = true
  const waited = session.send(WAIT).finally(() => (isWaiting = false))
  for (let p = 2; isWaiting; p++, await session.cluster.sleep(50)) {
    await session.run(`INSERT INTO k.t (p, a, b) VALUES (${p}, 2, 2) USING TIMESTAMP 50`)
  }
  await waited
  expect(await session.shown("v")).toContain("1 1 2")
})

test.each(["b", "a"])(
  "WAIT FOR VIEW returns while column %s of a row in a dirty range keeps changing",
  async (column) => {
    const session = await afterPurge(3)
    await session.run(LATE_WRITE)
    await session.run("UPDATE k.t SET a = 1, b = 1 WHERE p = 1")
    const stop = session.keepWriting((count) => `UPDATE k.t SET ${column} = ${count % 3} WHERE p = 1`)
    await session.run("WAIT FOR VIEW k.v USING TIMEOUT 5s")
    await stop()
    await session.run(WAIT)
    expect(await session.shown("v")).toEqual(await session.shown("t"))
  },
)

test("an old view message does not resurrect an entry that WAIT FOR VIEW replaced early", async () => {
  const session = await ViewSession.start(0, { nodes: 2 }, 2)
  const { cluster } = session
  await session.run("ALTER TABLE k.t WITH gc_grace_seconds = 1")
  await session.createView()
  const { network } = cluster.node(1).parts
  const send = network.send.bind(network)
  const copies: (() => unknown)[] = []
  network.send = (to, lane, bytes) => {
    const copy = Buffer.from(bytes)
    if (bytes[0] === VERB.view) copies.push(() => send(to, lane, copy))
    return send(to, lane, bytes)
  }
  await session.run("INSERT INTO k.t (p, a, b) VALUES (1, 1, 1) USING TIMESTAMP 70")
  await session.run(WAIT)
  network.send = send
  await session.run("DELETE FROM k.t USING TIMESTAMP 100 WHERE p = 1")
  await pass(cluster, 120, 2)
  for (const verb of ["flush", "compact"]) {
    for (const node of [1, 2]) await operate(cluster, node, verb, { keyspace: "k" })
  }
  await session.run(LATE_WRITE)
  await session.run(WAIT)
  expect(copies).not.toEqual([])
  for (const sendAgain of copies) sendAgain()
  await cluster.sleep(100)
  expect(await session.shown("v", ONE, 2)).toEqual(["1 1 2"])
})

test.each(["immediate", "on_demand"])("the rows in an unreadable SSTable of an %s view are restored", async (mode) => {
  const storage = { ...DEFAULT_STORAGE_SETTINGS, diskFailurePolicy: "best_effort" } as const
  const quiet = { onError: () => undefined, warned: () => undefined }
  const session = await ViewSession.start(6, { configure: () => ({ storage }), ...quiet })
  const { cluster } = session
  await session.createView(`WITH refresh = '${mode}'`)
  await session.run("REFRESH MATERIALIZED VIEW k.v")
  await operate(cluster, 2, "flush", { keyspace: "k" })
  cluster.simulation.disk(2).corrupt(newestFile(cluster, 2, cluster.table("k", "v").id), 30)
  await operate(cluster, 2, "verify")
  expect(await session.status()).toMatchObject(UNKNOWN)
  await session.run(mode === "immediate" ? WAIT : "REFRESH MATERIALIZED VIEW k.v")
  expect(await cluster.contents(2, cluster.table("k", "v"))).toEqual(await cluster.contents(1, cluster.table("k", "v")))
  expect(await session.status()).not.toMatchObject(UNKNOWN)
})

test("an entry that waits to be replaced is remembered across a restart, and WAIT FOR VIEW replaces it", async () => {
  const session = await ViewSession.start(3, { nodes: 1 }, 1)
  const { cluster } = session
  await session.createView()
  await cluster.wait(cluster.node(1).store.truncate(cluster.table("k", "t").id))
  // Wait until the background view scrub finds the three ghost rows, which no longer have a base row.
  const held = (): number => cluster.node(1).parts.scrubber.entries.heldOf(cluster.table("k", "v").id)
  await cluster.simulation.run(() => held() === 3, { maxMs: 120_000 })
  await cluster.sleep(100)
  cluster.kill(1)
  await cluster.restart(1)
  expect(await session.status()).toMatchObject(UNKNOWN)
  await session.run(WAIT)
  expect(await session.shown("v")).toEqual([])
})
