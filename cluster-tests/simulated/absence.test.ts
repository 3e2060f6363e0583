// What a node that is away costs the others, and how it catches up.
import { expect, test } from "vitest"
import { CONSISTENCY } from "../../cql/errors.ts"
import { DirtyRanges } from "../../coordinator/views/dirty-ranges.ts"
import { DEFAULT_STORAGE_SETTINGS, type StorageSettings } from "../../node/storage-settings.ts"
import { SimulatedCluster } from "../../simulation/cluster.ts"
import { JOBS, createTables, rowsOf, run } from "./members.ts"

const SEGMENT_BYTES = 16 << 10

async function start(settings: Partial<StorageSettings>): Promise<SimulatedCluster> {
  const storage = { ...DEFAULT_STORAGE_SETTINGS, commitlogSegmentSizeBytes: SEGMENT_BYTES, commitlogTotalSpaceBytes: 2 * SEGMENT_BYTES, ...settings }
  const cluster = await SimulatedCluster.start({ seed: 1, nodes: 3, simulation: JOBS, configure: () => ({ storage }) })
  await createTables(cluster, 2)
  return cluster
}

test("a dead node holds a bounded part of the log; its view is right when it is back, also after a loss of power", async () => {
  const cluster = await start({ maxViewBacklogBytes: 2 * SEGMENT_BYTES, maxHintsBytesPerHost: 4096 })
  const write = async (round: number): Promise<void> => {
    for (let k = 0; k < 20; k++) {
      await run(cluster, 1, `INSERT INTO ks.t (k, v, pad) VALUES (${k}, ${100 * round + k}, '${"x".repeat(1000)}')`, CONSISTENCY.one)
    }
    await cluster.sleep(1000)
  }
  await write(0)
  cluster.kill(3)
  await cluster.sleep(1000)
  for (let round = 1; round <= 10; round++) await write(round)
  for (const node of [1, 2]) {
    await cluster.wait(cluster.node(node).store.flush())
    expect(cluster.simulation.disk(node).list(`node${node}/data/commitlog`).length).toBeLessThanOrEqual(6)
    expect(cluster.node(node).hints.pendingBytes(3)).toBeLessThan(4200)
    cluster.powerLoss(node)
    await cluster.restart(node)
    expect(cluster.node(node).views.dirty.views).toHaveLength(1)
  }
  await cluster.restart(3)
  await cluster.simulation.run(() => cluster.running.every(({ views }) => views.dirty.views.length === 0), { maxMs: 40_000 })
  const expected = Array.from({ length: 20 }, (_, k) => `${k} ${1000 + k}`).sort()
  expect(await rowsOf(cluster, 3, "by_v", CONSISTENCY.one)).toEqual(expected)
})

test("hints keep to the rate while clients are served, and not when there are none", async () => {
  const cluster = await start({ catchUpRowsPerSecond: 32 })
  await run(cluster, 1, "CREATE TABLE ks.plain (k int PRIMARY KEY)")
  const { hints, parts } = cluster.node(1)
  cluster.kill(3)
  await cluster.sleep(1000)
  await cluster.wait(parts.pace.take(0))
  for (let k = 0; k < 900; k++) await run(cluster, 1, `INSERT INTO ks.plain (k) VALUES (${k})`, CONSISTENCY.one)
  void cluster.startNode(3)
  for (let left = 400; left > 0; left--) {
    await run(cluster, 1, "SELECT k FROM ks.plain WHERE k = 1", CONSISTENCY.one)
    await cluster.sleep(5)
  }
  expect([cluster.isWhole, hints.pendingBytes(3) > 0]).toEqual([true, true])
  await cluster.sleep(5000)
  expect(hints.pendingBytes(3)).toBe(0)
})

test("what is marked during a scrub stays dirty, and a mark that the disk refused is written with the next", async () => {
  let [saved, isFull]: [unknown, boolean] = [null, true]
  const file = { read: () => saved, write: (value: unknown) => (isFull ? Promise.reject(new Error("full")) : Promise.resolve(void (saved = value))) }
  const ranges = new DirtyRanges(file)
  await expect(ranges.mark(7, 0b011n)).rejects.toThrow("full")
  isFull = false
  await ranges.mark(7, 0b011n)
  expect(new DirtyRanges(file).of(7).dirty).toBe(0b011n)
  const claim = ranges.claim(7)
  await ranges.mark(7, 0b110n)
  await claim.told()
  expect(new DirtyRanges(file).of(7)).toMatchObject({ dirty: 0b111n, untold: 0b110n })
  await claim.scrubbed()
  expect(new DirtyRanges(file).of(7)).toMatchObject({ dirty: 0b110n, untold: 0b110n })
})
