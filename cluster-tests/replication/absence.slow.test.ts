// Tests the resources that the other nodes spend on a node that is down, and how that node catches up when it returns.
import { expect, test, vi } from "vitest"
import { CONSISTENCY } from "../../cql/errors.ts"
import { DirtyRanges } from "../../coordinator/views/outbox/dirty-ranges.ts"
import { DEFAULT_STORAGE_SETTINGS, type StorageSettings } from "../../node/settings/storage-settings.ts"
import { SimulatedCluster } from "../../simulation/cluster/cluster.ts"
import { createTables, operate, rowsOf, run, startMembers } from "../simulated/members.ts"
import { pass } from "../simulated/purging.ts"
import { DiskError } from "../../runtime/disk.ts"

const SEGMENT_BYTES = 16 << 10

async function start(settings: Partial<StorageSettings>): Promise<SimulatedCluster> {
  const storage = {
    ...DEFAULT_STORAGE_SETTINGS,
    commitlogSegmentSizeBytes: SEGMENT_BYTES,
    commitlogTotalSpaceBytes: 2 * SEGMENT_BYTES,
    ...settings,
  }
  const cluster = await SimulatedCluster.start({
    seed: 1,
    nodes: 3,
    configure: () => ({ storage, tokensPerNode: 2 }),
  })
  await createTables(cluster, 2)
  return cluster
}

test("a down node pins a bounded part of the commit log; its view is correct after it returns, even if the others lost power", async () => {
  const cluster = await start({ maxViewBacklogBytes: 2 * SEGMENT_BYTES, maxHintsBytesPerHost: 4096 })
  const write = async (round: number): Promise<void> => {
    for (let k = 0; k < 20; k++) {
      await run(
        cluster,
        1,
        `INSERT INTO ks.t (k, v, pad) VALUES (${k}, ${100 * round + k}, '${"x".repeat(1000)}')`,
        CONSISTENCY.one,
      )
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
  await cluster.simulation.run(() => cluster.running.every(({ views }) => views.dirty.views.length === 0), {
    maxMs: 40_000,
  })
  const expected = Array.from({ length: 20 }, (_, k) => `${k} ${1000 + k}`).sort()
  expect(await rowsOf(cluster, 3, "by_v", CONSISTENCY.one)).toEqual(expected)
})

test("hint delivery is rate-limited only while clients are being served", async () => {
  const cluster = await start({ catchUpRowsPerSecond: 32 })
  await run(cluster, 1, "CREATE TABLE ks.plain (k int PRIMARY KEY)")
  const { hints, parts } = cluster.node(1)
  cluster.kill(3)
  await cluster.sleep(1000)
  await cluster.wait(parts.rateLimiter.take(0))
  for (let k = 0; k < 600; k++) await run(cluster, 1, `INSERT INTO ks.plain (k) VALUES (${k})`, CONSISTENCY.one)
  // The limiter measures the load over at least 200 ms.
  await cluster.sleep(200)
  void cluster.startNode(3)
  for (let left = 400; left > 0; left--) {
    await run(cluster, 1, "SELECT k FROM ks.plain WHERE k = 1", CONSISTENCY.one)
    await cluster.sleep(5)
  }
  expect([cluster.isStable, hints.pendingBytes(3) > 0]).toEqual([true, true])
  await cluster.sleep(5000)
  expect(hints.pendingBytes(3)).toBe(0)
})

test("a range marked during a view scrub stays dirty, and a mark that failed to persist is written with the next one", async () => {
  let [saved, isFull]: [unknown, boolean] = [null, true]
  const file = {
    read: () => saved,
    write: (value: unknown) => (isFull ? Promise.reject(new Error("full")) : Promise.resolve(void (saved = value))),
  }
  const ranges = new DirtyRanges(file)
  await expect(ranges.mark(7, 0b011n)).rejects.toThrow("full")
  isFull = false
  await ranges.mark(7, 0b011n)
  expect(new DirtyRanges(file).of(7).dirty).toBe(0b011n)
  const claim = ranges.claim(7)
  await ranges.mark(7, 0b110n)
  await claim.resent()
  expect(new DirtyRanges(file).of(7)).toMatchObject({ dirty: 0b111n, untold: 0b110n })
  await claim.scrubbed()
  expect(new DirtyRanges(file).of(7)).toMatchObject({ dirty: 0b110n, untold: 0b110n })
})

function startSmall(factor: number): Promise<SimulatedCluster> {
  return startMembers({ seed: 2, nodes: 3, factor, rows: 6, configure: () => ({ tokensPerNode: 2 }) })
}

async function repair(cluster: SimulatedCluster, parameters: Record<string, string> = {}): Promise<void> {
  const { command } = await operate(cluster, 1, "repair", { keyspace: "ks", ...parameters })
  await cluster.simulation.run(
    () => cluster.node(1).parts.repairCommands.progress(Number(command))?.state === "completed",
    { maxMs: 10_000 },
  )
}

test("tombstones outlive gc_grace_seconds while a replica is down, and are purged once it is repaired", async () => {
  const cluster = await startSmall(3)
  const purge = async (): Promise<void> => {
    for (const node of [1, 2])
      for (const verb of ["flush", "compact"]) await operate(cluster, node, verb, { keyspace: "ks" })
  }
  await run(cluster, 1, "DROP MATERIALIZED VIEW ks.by_v")
  await run(cluster, 1, "ALTER TABLE ks.t WITH gc_grace_seconds = 2")
  cluster.kill(3)
  await run(cluster, 1, "DELETE FROM ks.t WHERE k IN (0, 1, 2, 3, 4, 5)")
  await pass(cluster, 120)
  await purge()
  await cluster.restart(3)
  await cluster.sleep(2000)
  await purge()
  await repair(cluster)
  expect(await rowsOf(cluster, 3, "t", CONSISTENCY.one)).toEqual([])
  await purge()
  expect(await cluster.contents(1, cluster.table("ks", "t"))).toHaveLength(0)
})

test("an incremental repair reads only ranges that were written since the last one", async () => {
  const cluster = await startSmall(2)
  const compared = vi.spyOn(cluster.node(1).parts.repairs, "run")
  const count = async (parameters: Record<string, string> = {}): Promise<number> => {
    compared.mockClear()
    await repair(cluster, parameters)
    return compared.mock.calls.length
  }
  const all = await count()
  expect([all > 1, await count(), await count({ full: "true" })]).toEqual([true, 0, all])
  const counts: number[] = []
  for (let k = 0; k < 4; k++) counts.push(await run(cluster, 1, `DELETE FROM ks.t WHERE k = ${k}`).then(() => count()))
  expect(Math.max(...counts)).toBe(1)
})

test("under best_effort, a file is skipped for as long as its I/O errors last", async () => {
  const storage = { ...DEFAULT_STORAGE_SETTINGS, diskFailurePolicy: "best_effort" } as const
  const configure = () => ({ tokensPerNode: 2, storage })
  const cluster = await startMembers({ seed: 2, nodes: 2, factor: 2, rows: 6, configure, onError: () => undefined })
  const table = cluster.table("ks", "t")
  await repair(cluster)
  // The repair has flushed the table and read it, whereas a new file is not cached.
  await operate(cluster, 2, "compact", { keyspace: "ks" })
  const disk = cluster.simulation.disk(2)
  disk.onOperation = ({ kind, path }) => {
    if (kind === "read" && path.includes(`tables/${table.id}/`)) throw new DiskError("EIO", path, kind)
  }
  await rowsOf(cluster, 2, "t", CONSISTENCY.one).catch(() => undefined)
  await cluster.sleep(3000)
  await expect(cluster.contents(2, table)).rejects.toThrow("incomplete")
  expect(await rowsOf(cluster, 2, "t", CONSISTENCY.one)).toHaveLength(6)
  disk.onOperation = null
  await cluster.sleep(40_000)
  await repair(cluster)
  expect(await cluster.contents(2, table)).toEqual(await cluster.contents(1, table))
})

test("a replica that is slower than the speculative retry soon stops being queried first", async () => {
  const cluster = await startSmall(3)
  const {
    store,
    process: { clock },
  } = cluster.node(2)
  const slow = vi.spyOn(store, "read").mockImplementation(() => clock.sleep(1000))
  for (let count = 0; count < 30; count++) await run(cluster, 1, `SELECT v FROM ks.t WHERE k = ${count}`)
  expect(slow.mock.calls.length).toBeLessThan(5)
})

test("reads bypass a silent replica that is not marked as down, even after a time of slow responses", async () => {
  const cluster = await startSmall(3)
  const read = (k: number) => run(cluster, 1, `SELECT v FROM ks.t WHERE k = ${k}`)
  const delaysMs = new Map([
    [2, 300],
    [3, 200],
  ])
  for (const number of delaysMs.keys()) {
    const { store, process } = cluster.node(number)
    const readNow = store.read.bind(store)
    vi.spyOn(store, "read").mockImplementation(async (command, visitor) => {
      await process.clock.sleep(delaysMs.get(number)!)
      await readNow(command, visitor)
    })
  }
  for (let k = 0; k < 40; k++) await read(k)
  delaysMs.set(2, 0).set(3, 60_000)
  const { clock } = cluster.simulation
  const startedMs = clock.monotonicMs()
  for (let k = 0; k < 600; k++) await read(k)
  // In simulated time. The reads of a transaction share one such timeout.
  expect(clock.monotonicMs() - startedMs).toBeLessThan(5000)
})
