// Tests that a write which was delayed past the purge of its tombstone is refused, whichever way it travelled.
import { expect, test, vi } from "vitest"
import { PaxosPage } from "../../coordinator/paxos/paxos-table.ts"
import { VERB } from "../../coordinator/requests/messages.ts"
import { CONSISTENCY } from "../../cql/errors.ts"
import { DEFAULT_STORAGE_SETTINGS } from "../../node/settings/storage-settings.ts"
import type { SimulatedCluster } from "../../simulation/cluster/cluster.ts"
import { startOperated } from "../simulated/disk-copies.ts"
import { run } from "../simulated/members.ts"
import { compact, deleteAll, holders, insertAll, pass, repair, survivors } from "../simulated/purging.ts"

const WITHOUT_HINTS = { storage: { ...DEFAULT_STORAGE_SETTINGS, hintedHandoffEnabled: false } }

async function startShortGrace(options = {}): Promise<Awaited<ReturnType<typeof startOperated>>> {
  const started = await startOperated({ configure: () => ({ autoRepair: false, ...options }) })
  await run(started.cluster, 1, "ALTER TABLE ks.t WITH gc_grace_seconds = 600")
  return started
}

/** Intercepts the messages with this verb that reach the node. The returned function delivers them. */
function delay(cluster: SimulatedCluster, node: number, verb: number): { stop(): void; deliver(): Promise<void> } {
  const { router } = cluster.node(node).parts
  const deliver = router.deliver.bind(router)
  const delayed: [number, Buffer][] = []
  const spy = vi.spyOn(router, "deliver").mockImplementation((from, bytes) => {
    if (bytes[0] === verb) delayed.push([from, Buffer.from(bytes)])
    else deliver(from, bytes)
  })
  return {
    stop: () => spy.mockRestore(),
    deliver: () => {
      expect(delayed.length).toBeGreaterThan(0)
      for (const [from, bytes] of delayed) cluster.node(node).parts.router.deliver(from, bytes)
      return cluster.sleep(1000)
    },
  }
}

async function purge(cluster: SimulatedCluster): Promise<void> {
  await repair(cluster)
  await compact(cluster)
  expect(await holders(cluster)).toEqual([])
}

test.each([
  ["a write", "INSERT INTO ks.t (k, v) VALUES (1, 1)"],
  ["a logged batch", "BEGIN BATCH INSERT INTO ks.t (k) VALUES (1); INSERT INTO ks.t (k) VALUES (2); APPLY BATCH"],
  ["a conditional update", "INSERT INTO ks.t (k, v) VALUES (1, 1) IF NOT EXISTS"],
])("%s that arrives after the purge of its tombstone is refused", async (_, statement) => {
  const { cluster } = await startShortGrace()
  const link = delay(cluster, 3, VERB.write)
  await run(cluster, 1, statement)
  // The hint for the delayed write arrives in time.
  await cluster.sleep(20_000)
  link.stop()
  await deleteAll(cluster)
  await pass(cluster, 700)
  await purge(cluster)
  await link.deliver()
  expect(await survivors(cluster)).toEqual([])
})

test("a restart and a longer grace do not make a delayed write valid again", async () => {
  const { cluster, start } = await startShortGrace()
  const link = delay(cluster, 3, VERB.write)
  await run(cluster, 1, "INSERT INTO ks.t (k, v) VALUES (1, 1)")
  await cluster.sleep(100)
  link.stop()
  await deleteAll(cluster)
  await pass(cluster, 700)
  await purge(cluster)
  await run(cluster, 1, "ALTER TABLE ks.t WITH gc_grace_seconds = 864000")
  await run(cluster, 1, "ALTER TABLE ks.t ADD other int")
  await cluster.wait(start(3))
  await link.deliver()
  expect(await survivors(cluster)).toEqual([])
})

test("a hint that expired under the earlier grace is dropped after the grace is raised", async () => {
  const { cluster, start } = await startShortGrace()
  const { hints } = cluster.node(1)
  hints.isPaused = true
  cluster.kill(3)
  await run(cluster, 1, "INSERT INTO ks.t (k, v) VALUES (1, 1)")
  await cluster.wait(start(3))
  await deleteAll(cluster)
  await pass(cluster, 700)
  await purge(cluster)
  await run(cluster, 1, "ALTER TABLE ks.t WITH gc_grace_seconds = 864000")
  expect(hints.pendingBytes(3)).toBeGreaterThan(0)
  hints.isPaused = false
  await pass(cluster, 60)
  expect([await survivors(cluster), hints.pendingBytes(3)]).toEqual([[], 0])
})

test("a read repair that began long after the deletion cannot undo the purge", async () => {
  const { cluster, start } = await startShortGrace(WITHOUT_HINTS)
  cluster.kill(2)
  await run(cluster, 1, "INSERT INTO ks.t (k, v) VALUES (1, 1)")
  cluster.kill(3)
  await run(cluster, 1, "DELETE FROM ks.t WHERE k = 1", CONSISTENCY.one)
  await pass(cluster, 700)
  for (const node of [2, 3]) await cluster.wait(start(node))
  cluster.partition([1], [2, 3])
  await cluster.sleep(6000)
  const link = delay(cluster, 2, VERB.readRepair)
  await expect(run(cluster, 3, "SELECT k FROM ks.t WHERE k = 1")).rejects.toThrow("timed out")
  link.stop()
  cluster.heal()
  await cluster.sleep(3000)
  await purge(cluster)
  await link.deliver()
  expect(await survivors(cluster)).toEqual([])
})

test("a conditional update that a later round may still finish keeps its tombstone from being purged", async () => {
  const { cluster } = await startShortGrace(WITHOUT_HINTS)
  const links = [2, 3].map((node) => delay(cluster, node, VERB.write))
  await run(cluster, 1, "INSERT INTO ks.t (k, v) VALUES (1, 1) IF NOT EXISTS", CONSISTENCY.one)
  await cluster.sleep(3000)
  for (const link of links) link.stop()
  await deleteAll(cluster)
  await pass(cluster, 700)
  await repair(cluster)
  await compact(cluster)
  cluster.partition([1], [2, 3])
  await cluster.sleep(6000)
  expect(await run(cluster, 2, "SELECT k FROM ks.t WHERE k = 1", CONSISTENCY.serial)).toEqual([])
  cluster.heal()
  await cluster.sleep(3000)
  await purge(cluster)
})

test("an unfinished conditional update that expired under a lowered grace stays expired after it is raised", async () => {
  const { cluster } = await startOperated({ configure: () => ({ autoRepair: false, ...WITHOUT_HINTS }) })
  const links = [2, 3].map((node) => delay(cluster, node, VERB.write))
  await run(cluster, 1, "INSERT INTO ks.t (k, v) VALUES (1, 1) IF NOT EXISTS", CONSISTENCY.one)
  await cluster.sleep(3000)
  for (const link of links) link.stop()
  await deleteAll(cluster)
  await run(cluster, 1, "ALTER TABLE ks.t WITH gc_grace_seconds = 14400")
  await pass(cluster, 15_000)
  await purge(cluster)
  await run(cluster, 1, "ALTER TABLE ks.t WITH gc_grace_seconds = 864000")
  cluster.partition([1], [2, 3])
  await cluster.sleep(6000)
  expect(await run(cluster, 2, "SELECT k FROM ks.t WHERE k = 1", CONSISTENCY.serial)).toEqual([])
})

test("only the first proof of a table with a short grace scans the Paxos state of other tables", async () => {
  const { cluster } = await startShortGrace()
  await run(cluster, 1, "CREATE TABLE ks.other (k int PRIMARY KEY)")
  await run(cluster, 1, "INSERT INTO ks.other (k) VALUES (1) IF NOT EXISTS")
  const scanned = vi.spyOn(PaxosPage.prototype, "row")
  const counts: number[] = []
  for (const k of [1, 2]) {
    await run(cluster, 1, `INSERT INTO ks.t (k) VALUES (${k}) IF NOT EXISTS`)
    await repair(cluster)
    counts.push(scanned.mock.calls.length)
  }
  scanned.mockRestore()
  expect(counts).toEqual([6, 6])
})

test("a hint from a coordinator whose clock stood still while it was away cannot undo a purge", async () => {
  const { cluster, start } = await startShortGrace()
  await cluster.wait(start(4, { joinRing: false }))
  cluster.kill(3)
  await cluster.sleep(6000)
  await run(cluster, 4, "INSERT INTO ks.t (k, v) VALUES (1, 1)")
  cluster.partition([4], [1, 2, 3])
  await cluster.wait(start(3))
  await deleteAll(cluster)
  await pass(cluster, 3600)
  await purge(cluster)
  cluster.node(4).process.clock.skewMicros = -3600e6
  cluster.heal()
  await cluster.sleep(30_000)
  expect(cluster.node(3).parts.purging.delayedWrites.refused).toBeGreaterThan(0)
  expect(await survivors(cluster)).toEqual([])
})

test("a grace that is raised through a node with a fast clock does not shorten the life of later hints", async () => {
  const { cluster, start } = await startShortGrace()
  const { clock } = cluster.node(2).process
  clock.skewMicros = 86_400e6
  await cluster.sleep(6000)
  await run(cluster, 2, "ALTER TABLE ks.t WITH gc_grace_seconds = 864000")
  clock.skewMicros = 0
  cluster.kill(3)
  await cluster.sleep(6000)
  await run(cluster, 1, "INSERT INTO ks.t (k, v) VALUES (1, 1)")
  await pass(cluster, 300)
  await cluster.wait(start(3))
  await cluster.sleep(15_000)
  expect(await holders(cluster)).toEqual([1, 2, 3])
})

test("old timestamps and a slow clock do not make a write late", async () => {
  const { cluster } = await startShortGrace()
  await deleteAll(cluster)
  await pass(cluster, 700)
  await purge(cluster)
  cluster.node(1).process.clock.skewMicros = -86_400e6
  await cluster.sleep(6000)
  await insertAll(cluster, "USING TIMESTAMP 1")
  expect(await survivors(cluster)).toHaveLength(12)
})
