// Tests back-pressure from slow view replicas: its effect on writes, WAIT FOR VIEW and system_views.view_status.
import { expect, test } from "vitest"
import { CONSISTENCY, OverloadedError } from "../../cql/errors.ts"
import { DEFAULT_STORAGE_SETTINGS } from "../../node/settings/storage-settings.ts"
import { BY_A, NOTHING_FOUND, ViewSession } from "../simulated/view-session.ts"

const QUORUM = { consistency: CONSISTENCY.quorum }
const SYNCHRONOUS = "WITH synchronous_updates = true"

test("a synchronous view reflects every kind of write by the time the write returns", async () => {
  // With replication factor 1, the view row and the base row are usually on different nodes.
  const session = await ViewSession.start(0, {}, 1)
  await session.createView(SYNCHRONOUS)
  for (const node of [1, 2, 3]) {
    // One of the three coordinators is this row's only replica, and takes the single-replica write path.
    const p = 1
    const move = `UPDATE k.t SET a = ${p + 20} WHERE p = ${p}`
    for (const write of [
      `INSERT INTO k.t (p, a) VALUES (${p}, ${p + 1})`,
      `UPDATE k.t SET a = ${p + 10} WHERE p = ${p} IF EXISTS`,
      `BEGIN BATCH ${move}; UPDATE k.t SET a = ${p} WHERE p = 99; APPLY BATCH`,
      `DELETE FROM k.t WHERE p = ${p}`,
    ]) {
      await session.run(write, {}, node)
      expect(
        session.cluster.running.map(({ parts }) => parts.views.pending),
        write,
      ).toEqual([0, 0, 0])
      expect(await session.shown("v"), write).toEqual(await session.shown("t"))
    }
  }
})

test("a write fails when a synchronous view misses the consistency level, and the view gets it later", async () => {
  const session = await ViewSession.start(0)
  await session.createView(SYNCHRONOUS)
  const feed = session.starve(3)
  await session.run("UPDATE k.t SET a = 1 WHERE p = 1", QUORUM)
  for (const node of [1, 3])
    await expect(session.run("UPDATE k.t SET a = 2 WHERE p = 1", {}, node)).rejects.toMatchObject({ writeType: "VIEW" })
  await session.run("ALTER MATERIALIZED VIEW k.v WITH synchronous_updates = false")
  await session.run("UPDATE k.t SET b = 2 WHERE p = 1")
  await expect(session.run("WAIT FOR VIEW k.v USING TIMEOUT 1s")).rejects.toThrow("has pending updates")
  const status = await session.status()
  expect(status).toMatchObject({ backlog_rows: 4, staleness_bound_ms: status["oldest_obligation_age_ms"] })
  expect(status["oldest_obligation_age_ms"]).toSatisfy((ms: number) => ms > 4600 && ms < 6000)
  feed()
  await session.run("WAIT FOR VIEW k.v")
  expect(await session.status()).toMatchObject({ backlog_rows: 0, backlog_bytes: 0, staleness_bound_ms: 0 })
  session.cluster.kill(2)
  expect(await session.status()).toMatchObject({ unreachable_nodes: 1, staleness_bound_ms: null })
})

test("writes to a table with a slow view are throttled, then rejected, on every node; other tables are not, and nothing is dropped", async () => {
  const storage = { ...DEFAULT_STORAGE_SETTINGS, maxPendingViewUpdates: 60 }
  const session = await ViewSession.start(0, { configure: () => ({ storage, tuning: { maxObligationsInMemory: 20 } }) })
  const { clock } = session.cluster.simulation
  await session.createView()
  await session.run("CREATE TABLE k.plain (p int PRIMARY KEY)")
  const feed = session.starve(3)
  // Write through node 3, which has no pending view updates of its own.
  const timed = async (text: string): Promise<number> => {
    const begunMs = clock.monotonicMs()
    await session.run(text, {}, 3)
    return clock.monotonicMs() - begunMs
  }
  const times: number[] = []
  const fill = async (): Promise<void> => {
    for (let p = 0; p < 200; p++, await session.cluster.sleep(50))
      times.push(await timed(`UPDATE k.t SET a = 1 WHERE p = ${p}`))
  }
  await expect(fill()).rejects.toThrow(OverloadedError)
  expect([times[0]! < 50, times.at(-1)! > 400]).toEqual([true, true])
  for (const write of [
    "INSERT INTO k.t (p, a) VALUES (-1, 1) IF NOT EXISTS",
    "BEGIN BATCH DELETE FROM k.t WHERE p = 1 APPLY BATCH",
  ]) {
    await expect(timed(write)).rejects.toThrow(OverloadedError)
  }
  expect(await timed("INSERT INTO k.plain (p) VALUES (1)")).toBeLessThan(50)
  const backlog = ["backlog_bytes", "oldest_obligation_age_seconds"]
  for (const name of [...backlog, "pressure_ratio"])
    expect(session.metric(1, name)?.[0], name).toBeGreaterThanOrEqual(1)
  expect(session.metric(3, "throttled_writes_total")?.[0]).toBeGreaterThan(0)
  expect(session.metric(3, "refused_writes_total")).toEqual([3])
  feed()
  await session.run("WAIT FOR VIEW k.v")
  for (const name of backlog) expect(session.metric(1, name), name).toEqual([0])
  expect(await session.shown("v")).toHaveLength(times.length)
  // A view replica that is down causes no back-pressure.
  session.cluster.kill(3)
  await session.cluster.sleep(3000)
  for (let p = 0; p < 80; p++, await session.cluster.sleep(20))
    await session.run(`UPDATE k.t SET a = 2 WHERE p = ${p}`, QUORUM)
})

test("a row whose key moves 1,000 times a second holds up neither synchronous writes nor WAIT FOR VIEW", async () => {
  const session = await ViewSession.start(0)
  await session.createView(SYNCHRONOUS)
  let [written, hasWaited] = [0, false]
  for (let move = 0; move < 600; move++, await session.cluster.sleep(1)) {
    void session.send(`UPDATE k.t SET a = ${move % 2} WHERE p = 1`).then(() => written++)
    if (move === 100) void session.send("WAIT FOR VIEW k.v").then(() => (hasWaited = true))
  }
  expect([written > 500, hasWaited]).toEqual([true, true])
  expect(session.cluster.node(1).parts.views.pending).toBeLessThanOrEqual(2)
  await session.cluster.sleep(100)
  expect(await session.shown("v")).toEqual(["1 1 null"])
})

test("50 views on one table", async () => {
  const session = await ViewSession.start(5, { configure: () => ({ tokensPerNode: 1 }) }, 2)
  const names = Array.from({ length: 50 }, (_, index) => `k.v${index}`)
  for (const name of names) await session.run(BY_A.replace("k.v", name))
  for (let p = 0; p < 5; p++) await session.run(`UPDATE k.t SET a = 7 WHERE p = ${p}`)
  await session.run("WAIT FOR VIEW k.v49")
  expect(await session.one("REPAIR MATERIALIZED VIEW k.v49 DRY RUN")).toMatchObject(NOTHING_FOUND)
  for (const name of names)
    expect(await session.one(`SELECT count(*), min(a) AS a FROM ${name}`)).toEqual({ count: 5, a: 7 })
})
