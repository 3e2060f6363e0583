// What `refill --accept-loss` takes from an older copy of a store when a second replica has lost data too.
import { expect, test, vi } from "vitest"
import { CONSISTENCY } from "../../cql/errors.ts"
import { DEFAULT_STORAGE_SETTINGS } from "../../node/settings/storage-settings.ts"
import { copyDirectory, restoreDirectory } from "../../simulation/operator/disk-copy.ts"
import type { SimulatedCluster } from "../../simulation/cluster/cluster.ts"
import { startOperated } from "../simulated/disk-copies.ts"
import { operate, run } from "../simulated/members.ts"
import { LIVE, SCAN, keys, newestFile, refill, startWithPurgedRows } from "./damaged-cluster.ts"

const MANUAL = { autoRepair: false }

/** Node 3 returns with rows that have been deleted and purged, and node 2 without a recent file. */
async function startWithOlderRows(): Promise<SimulatedCluster> {
  const operated = await startOperated()
  const { cluster, start } = operated
  const flushAfter = async (text: string): Promise<void> => {
    await run(cluster, 1, text, CONSISTENCY.all)
    for (const node of [1, 2, 3]) await operate(cluster, node, "flush")
  }
  await run(cluster, 1, "ALTER TABLE ks.t WITH gc_grace_seconds = 3600")
  await flushAfter(`UPDATE ks.t SET v = 1 WHERE k IN (${keys(0, 60).join()})`)
  const older = copyDirectory(cluster.simulation.disk(3), "node3/data")
  await flushAfter(`DELETE FROM ks.t WHERE k IN (${keys(0, 60).join()})`)
  for (let step = 0; step < 3; step++) await operated.passDays(1 / 24)
  for (const node of [1, 2]) await operate(cluster, node, "compact", { keyspace: "ks" })
  await flushAfter(`UPDATE ks.t SET v = 2 WHERE k IN (${keys(100, 60).join()})`)
  const lost = newestFile(cluster, 2)
  cluster.kill(1)
  cluster.node(2).parts.hints.isEnabled = false
  await run(cluster, 2, "INSERT INTO ks.t (k, v) VALUES (7000, 3)")
  await cluster.wait(start(1, MANUAL))
  await operate(cluster, 2, "flush")
  for (const node of [2, 3]) cluster.kill(node)
  cluster.simulation.disk(2).remove(lost)
  restoreDirectory(cluster.simulation.disk(3), "node3/data", older)
  await cluster.wait(Promise.all([start(2), start(3)]))
  await cluster.sleep(2000)
  return cluster
}

test("an older store beside a second loss needs the flag, but brings no purged row back", async () => {
  const cluster = await startWithOlderRows()
  await expect(refill(cluster, 3)).rejects.toThrow("--accept-loss")
  await refill(cluster, 3, "accept-loss")
  await refill(cluster, 2)
  expect(await run(cluster, 1, SCAN, CONSISTENCY.all)).toEqual([...LIVE, "7000 3"])
})

test.each([1, 3])("no loss is accepted until node %i has described its data", async (silent) => {
  const cluster = await startWithOlderRows()
  // The caller cannot tell this response from a timeout.
  vi.spyOn(cluster.node(silent).parts.store.damage, "recordOf").mockReturnValueOnce(null as never)
  await expect(refill(cluster, 2, "accept-loss")).rejects.toThrow(
    new RegExp(`Nothing was changed: .*10\\.0\\.0\\.${silent}.* did not describe its data`),
  )
  for (const node of [2, 3]) await refill(cluster, node, "accept-loss")
  expect(await run(cluster, 1, SCAN, CONSISTENCY.all)).toEqual([...LIVE, "7000 3"])
})

test.each([
  ["an older store", ""],
  ["an older store", " USING TIMESTAMP 1"],
  ["a replacement", ""],
])("%s gives the writes%s that the intact replica has missed", async (kind, using) => {
  const { cluster, start } = await startWithPurgedRows()
  const third = kind === "a replacement" ? 4 : 3
  for (const node of [1, 2, 3]) await cluster.wait(start(node, MANUAL))
  if (third === 4) {
    cluster.kill(3)
    await cluster.sleep(8000)
    await cluster.wait(start(4, { ...MANUAL, replace: "10.0.0.3" }))
    await operate(cluster, 4, "flush")
  }
  const [disk, repaired] = [cluster.simulation.disk(third), newestFile(cluster, third)]
  const writeWithout1 = async (key: number): Promise<void> => {
    await run(cluster, 2, `INSERT INTO ks.t (k, v) VALUES (${key}, 3)${using}`)
    for (const node of [2, third]) await operate(cluster, node, "flush")
  }
  cluster.kill(1)
  for (const { parts } of cluster.running) parts.hints.isEnabled = false
  await writeWithout1(7000)
  const [lost, older] = [newestFile(cluster, 2), copyDirectory(disk, `node${third}/data`)]
  await writeWithout1(7001)
  for (const node of [2, third]) cluster.kill(node)
  cluster.simulation.disk(2).remove(lost)
  if (third === 4) disk.remove(repaired)
  else restoreDirectory(disk, "node3/data", older)
  await cluster.wait(Promise.all([1, 2, third].map((node) => start(node, MANUAL))))
  await cluster.sleep(3000)
  for (const node of [third, 2]) await refill(cluster, node, "accept-loss")
  expect(await run(cluster, 1, SCAN, CONSISTENCY.all)).toEqual([...LIVE, "7000 3", "7001 3"])
})

// In these cases no baseline shows that node 2 had received anything.
test.each([
  ["has lost its commit log", ""],
  ["is older too", ""],
  ["is removed", ""],
  ["is removed", " USING TIMESTAMP 4000000000000000"],
])(
  "an older store gives a write and a deletion at QUORUM when their other replica %s, after a purged DELETE%s",
  async (fate, using) => {
    const { cluster, start } = await startWithPurgedRows(
      {},
      "CREATE TABLE ks.c (k int, c int, PRIMARY KEY (k, c)) WITH gc_grace_seconds = 3600",
      "INSERT INTO ks.c (k, c) VALUES (1, 1)",
      ...["t", "c"].map((table) => `DELETE FROM ks.${table}${using} WHERE k = 9999`),
    )
    const disk = (node: number) => cluster.simulation.disk(node)
    const flushAfter = async (...texts: string[]): Promise<void> => {
      for (const text of texts) await run(cluster, 2, text, CONSISTENCY.quorum)
      for (const node of fate === "has lost its commit log" ? [3] : [2, 3]) await operate(cluster, node, "flush")
    }
    for (const node of [1, 2, 3]) await cluster.wait(start(node, MANUAL))
    cluster.kill(1)
    for (const { parts } of cluster.running) parts.hints.isEnabled = false
    await flushAfter("INSERT INTO ks.t (k, v) VALUES (7000, 3)", "DELETE FROM ks.c WHERE k = 1 AND c = 1")
    const copies = (fate === "is older too" ? [2, 3] : [3]).map((node) => ({
      node,
      files: copyDirectory(disk(node), `node${node}/data`),
    }))
    // This makes the copies older, and changes no value.
    await flushAfter("UPDATE ks.t SET v = 2 WHERE k = 101")
    await cluster.sleep(11_000)
    for (const node of [2, 3]) cluster.kill(node)
    for (const { node, files } of copies) restoreDirectory(disk(node), `node${node}/data`, files)
    if (fate === "has lost its commit log") disk(2).removeTree("node2/data/commitlog")
    const damaged = fate === "is removed" ? [3] : [3, 2]
    const storage = { ...DEFAULT_STORAGE_SETTINGS, commitFailurePolicy: "ignore" } as const
    await cluster.wait(Promise.all([1, ...damaged].map((node) => start(node, { ...MANUAL, storage }))))
    await cluster.sleep(10_000)
    if (fate === "is removed") await operate(cluster, 1, "assassinate", { address: "10.0.0.2" })
    for (const node of damaged) await refill(cluster, node, "accept-loss")
    expect(await run(cluster, 1, SCAN, CONSISTENCY.quorum)).toEqual([...LIVE, "7000 3"])
    expect(await run(cluster, 1, "SELECT * FROM ks.c", CONSISTENCY.quorum)).toEqual([])
  },
)

test("an older store brings back no truncated row", async () => {
  const { cluster, start } = await startWithPurgedRows()
  const older = copyDirectory(cluster.simulation.disk(3), "node3/data")
  await run(cluster, 1, "TRUNCATE ks.t")
  await run(cluster, 1, "INSERT INTO ks.t (k, v) VALUES (7000, 3)", CONSISTENCY.all)
  for (const node of [1, 2, 3]) await operate(cluster, node, "flush")
  const lost = newestFile(cluster, 2)
  for (const node of [2, 3]) cluster.kill(node)
  cluster.simulation.disk(2).remove(lost)
  restoreDirectory(cluster.simulation.disk(3), "node3/data", older)
  await cluster.wait(Promise.all([start(2), start(3)]))
  await cluster.sleep(2000)
  for (const node of [3, 2]) await refill(cluster, node, "accept-loss")
  expect(await run(cluster, 1, SCAN, CONSISTENCY.all)).toEqual(["7000 3"])
})
