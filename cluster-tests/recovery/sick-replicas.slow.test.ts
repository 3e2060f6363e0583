// A replica that is up, but cannot store writes or read a file, must not hold up the work that the others can do.
import { expect, test } from "vitest"
import { CONSISTENCY, ReadFailureError } from "../../cql/errors.ts"
import { DEFAULT_STORAGE_SETTINGS } from "../../node/settings/storage-settings.ts"
import { fillDisk, startOperated } from "../simulated/disk-copies.ts"
import { operate, run, untilMembers } from "../simulated/members.ts"
import { transfer } from "../transactions/bank.ts"
import { BEST_EFFORT } from "./damaged-cluster.ts"

const { all, one } = CONSISTENCY

test.for(["CDC log", "disk"])("transactions commit while one replica's %s is full", async (what) => {
  const storage = { ...DEFAULT_STORAGE_SETTINGS, cdcTotalSpaceBytes: 64 << 10 }
  const { cluster } = await startOperated({ configure: (node) => (node === 3 && what !== "disk" ? { storage } : {}) })
  await run(cluster, 1, "DROP TABLE ks.t")
  await run(
    cluster,
    1,
    "CREATE TABLE ks.t (k int PRIMARY KEY, v int, pad text) WITH transactional_mode = 'full' AND cdc = true",
  )
  for (let k = 0; k < 80; k++)
    await run(cluster, 1, `INSERT INTO ks.t (k, v, pad) VALUES (${k}, 100, '${"x".repeat(1000)}')`)
  if (what === "disk") await fillDisk(cluster, 3)
  for (let count = 0; count < 60; count++) await run(cluster, 1 + (count % 3), transfer(1))
  expect(await run(cluster, 1, "SELECT k, v FROM ks.t WHERE k IN (0, 1)")).toEqual(["0 40", "1 160"])
})

test("a quorum read repairs a spare replica in place of a full one, and fails without a spare", async () => {
  const { cluster } = await startOperated({ configure: () => ({ autoRepair: false }) })
  await fillDisk(cluster, 3)
  for (const { parts } of cluster.running) parts.hints.isEnabled = false
  // Each healthy replica misses one row, so whichever is asked first differs from node 3 and from the spare.
  for (const node of [1, 2]) {
    cluster.partition([node], [3 - node, 3])
    await cluster.sleep(10_000)
    await run(cluster, node, `INSERT INTO ks.t (k, v) VALUES (${node}, 1)`, one)
    cluster.heal()
    await cluster.sleep(10_000)
  }
  const seen = await run(cluster, 3, "SELECT k FROM ks.t")
  expect(seen).not.toEqual([])
  for (const node of [1, 2])
    expect(await run(cluster, node, "SELECT k FROM ks.t", one)).toEqual(expect.arrayContaining(seen))
  await expect(run(cluster, 3, "SELECT k FROM ks.t", all)).rejects.toThrow(ReadFailureError)
})

test.for(["SizeTiered", "Leveled", "TimeWindow", "Unified"])(
  "%s compaction continues beside a corrupt file, and keeps its rows deleted",
  async (strategy) => {
    const { cluster } = await startOperated({ nodes: 1, configure: () => BEST_EFFORT })
    await run(
      cluster,
      1,
      `ALTER TABLE ks.t WITH gc_grace_seconds = 0 AND compaction = {'class': '${strategy}CompactionStrategy'}`,
    )
    const disk = cluster.simulation.disk(1)
    const folder = `node1/data/tables/${cluster.table("ks", "t").id}`
    const writeFile = async (text: string): Promise<void> => {
      await run(cluster, 1, text, one)
      await operate(cluster, 1, "flush", { keyspace: "ks" })
      await cluster.sleep(2000)
    }
    await writeFile("UPDATE ks.t SET v = 1 WHERE k IN (0, 1, 2, 3)")
    const corrupt = `${folder}/${disk.list(folder)[0]}`
    disk.corrupt(corrupt, 30)
    await writeFile("DELETE FROM ks.t WHERE k = 0")
    for (let round = 0; round < 20; round++) await writeFile("UPDATE ks.t SET v = 2 WHERE k IN (1, 2)")
    expect(disk.list(folder).length).toBeLessThanOrEqual(8)
    // The same flip repairs the file.
    disk.corrupt(corrupt, 30)
    await operate(cluster, 1, "verify")
    expect(await run(cluster, 1, "SELECT k, v FROM ks.t", one)).toEqual(["1 2", "2 2", "3 1"])
  },
)

test("a join streams from a replica that cannot take the repairs of what it has missed", async () => {
  const storage = { ...DEFAULT_STORAGE_SETTINGS, cdcTotalSpaceBytes: 64 << 10 }
  const { cluster, start } = await startOperated({ configure: (node) => (node === 3 ? { storage } : {}) })
  await run(cluster, 1, "ALTER TABLE ks.t WITH cdc = true")
  for (let k = 0; k < 120; k++) await run(cluster, 1, `INSERT INTO ks.t (k, pad) VALUES (${k}, '${"x".repeat(1000)}')`)
  expect((await run(cluster, 3, "SELECT k FROM ks.t", one)).length).toBeLessThan(100)
  void start(4)
  await untilMembers(cluster, 4)
  expect(await run(cluster, 4, "SELECT k FROM ks.t")).toHaveLength(120)
})

test("a read at EACH_QUORUM avoids a full replica", async () => {
  const { cluster } = await startOperated()
  await run(cluster, 1, "ALTER KEYSPACE ks WITH replication = {'class': 'NetworkTopologyStrategy', 'datacenter1': 3}")
  await cluster.sleep(2000)
  await fillDisk(cluster, 3)
  await run(cluster, 1, `INSERT INTO ks.t (k, v, pad) VALUES (1, 1, '${"x".repeat(1000)}')`)
  expect(await run(cluster, 3, "SELECT v FROM ks.t WHERE k = 1", CONSISTENCY.eachQuorum)).toEqual(["1"])
})
