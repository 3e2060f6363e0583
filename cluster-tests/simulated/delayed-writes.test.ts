// Tests that a write which was delayed past the purge of its tombstone is refused, whichever way it travelled.
import { expect, test, vi } from "vitest"
import { VERB } from "../../coordinator/requests/messages.ts"
import { CONSISTENCY } from "../../cql/errors.ts"
import { DEFAULT_STORAGE_SETTINGS } from "../../node/settings/storage-settings.ts"
import type { SimulatedCluster } from "../../simulation/cluster/cluster.ts"
import { startOperated } from "./disk-copies.ts"
import { run } from "./members.ts"
import { compact, deleteAll, holders, insertAll, pass, repair, survivors } from "./purging.ts"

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
