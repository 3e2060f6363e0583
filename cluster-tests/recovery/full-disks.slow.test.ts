import { expect, test } from "vitest"
import { CONSISTENCY } from "../../cql/errors.ts"
import type { SimulatedCluster } from "../../simulation/cluster/cluster.ts"
import { type OperatedCluster, startOperated } from "../simulated/disk-copies.ts"
import { operate, run } from "../simulated/members.ts"

const MEBIBYTE = 1 << 20
const PAD = "x".repeat(100_000)

/** Writes until node3 refuses, and returns the number of rows that it took. */
async function fill(cluster: SimulatedCluster, table: string, maxRows = 1000): Promise<number> {
  for (let k = 0; k < maxRows; k++) {
    const write = run(cluster, 1, `INSERT INTO ks.${table} (k, pad) VALUES (${k}, '${PAD}')`, CONSISTENCY.all)
    if ((await write.catch(() => null)) === null) return k
  }
  return maxRows
}

/** Fills node3's disk with ks.big, whose memtable is then larger than the fixed part of the reserve. */
async function startFull(autoSnapshot: boolean): Promise<OperatedCluster & { rows: number }> {
  const operated = await startOperated({ configure: () => ({ autoSnapshot }) })
  const { cluster } = operated
  await run(cluster, 1, "CREATE TABLE ks.big (k int PRIMARY KEY, pad text) WITH compression = {'enabled': false}")
  const disk = cluster.simulation.disk(3)
  disk.capacityBytes = disk.usedBytes + 24 * MEBIBYTE
  const rows = await fill(cluster, "big")
  expect(rows * PAD.length).toBeGreaterThan(9 * MEBIBYTE)
  disk.capacityBytes = disk.usedBytes
  return { ...operated, rows }
}

function snapshotBytes(cluster: SimulatedCluster): number[] {
  const snapshots = cluster.node(3).store.operations?.listSnapshots() ?? []
  return snapshots.map(({ sstables }) => sstables.reduce((sum, { bytes }) => sum + bytes, 0))
}

test.each([
  ["DROP TABLE", false],
  ["DROP TABLE", true],
  ["TRUNCATE", false],
  ["TRUNCATE", true],
])("a full node restarts and frees space with %s (auto_snapshot: %s)", async (verb, autoSnapshot) => {
  const { cluster, start, rows } = await startFull(autoSnapshot)
  await cluster.wait(start(3))
  expect(await fill(cluster, "t")).toBeLessThan(20)
  await run(cluster, 1, `${verb} ks.big`)
  await cluster.sleep(5000)
  expect(snapshotBytes(cluster).map((bytes) => bytes > rows * PAD.length)).toEqual(autoSnapshot ? [true] : [])
  await operate(cluster, 3, "clearsnapshot", { all: "" })
  expect(await fill(cluster, "t", 30)).toBe(30)
})

test("a DROP waits for a snapshot that does not fit, and each failure is logged once", async () => {
  const { cluster, log, rows } = await startFull(true)
  const disk = cluster.simulation.disk(3)
  // Another process takes most of the space that the node releases.
  disk.capacityBytes = disk.usedBytes - 14 * MEBIBYTE
  await run(cluster, 1, "DROP TABLE ks.big")
  await cluster.sleep(10_000)
  expect(snapshotBytes(cluster)).toEqual([])
  expect(log.filter((line) => line.includes("--no-auto-snapshot"))).toHaveLength(1)
  expect(log.filter((line) => line.includes("A background storage task failed"))).toHaveLength(1)
  disk.capacityBytes = null
  await cluster.sleep(5000)
  expect(snapshotBytes(cluster).map((bytes) => bytes > rows * PAD.length)).toEqual([true])
})

test("an idle node rebuilds a reserve that it has used up", async () => {
  const { cluster, start } = await startOperated()
  const disk = cluster.simulation.disk(3)
  disk.capacityBytes = 0
  await run(cluster, 1, "DROP TABLE ks.t")
  expect(disk.usedBytes).toBeLessThan(MEBIBYTE)
  disk.capacityBytes = null
  await cluster.sleep(10_000)
  disk.capacityBytes = disk.usedBytes
  await cluster.wait(start(3))
})
