// A node whose store is lost or rolled back without the rest of its directory, and nodes that replace lost seeds.
import { expect, test } from "vitest"
import { CONSISTENCY } from "../../cql/errors.ts"
import { copyDirectory, restoreDirectory } from "../../simulation/operator/disk-copy.ts"
import { askParts } from "../simulated/commands.ts"
import { copyDisk, restoreDisk, startOperated } from "../simulated/disk-copies.ts"
import { operate, run } from "../simulated/members.ts"
import { SCAN, damageSeenBy, refill } from "./damaged-cluster.ts"

const STORE = "node3/data"

/** Node 3 is down, and its store has a deleted row but lacks a newer one. */
async function withOlderStore(isFlushed: boolean) {
  const operated = await startOperated()
  const { cluster } = operated
  const disk = cluster.simulation.disk(3)
  await run(cluster, 1, "INSERT INTO ks.t (k, v) VALUES (1, 1)", CONSISTENCY.all)
  await operate(cluster, 3, "flush")
  const older = copyDirectory(disk, STORE)
  await run(cluster, 1, "DELETE FROM ks.t WHERE k = 1", CONSISTENCY.all)
  await run(cluster, 1, "INSERT INTO ks.t (k, v) VALUES (2, 2)", CONSISTENCY.all)
  await (isFlushed ? operate(cluster, 3, "flush") : cluster.sleep(11_000))
  cluster.kill(3)
  restoreDirectory(disk, STORE, older)
  return operated
}

test.for([true, false])("an older store is incomplete until its refill (flushed since: %s)", async (isFlushed) => {
  const { cluster, start } = await withOlderStore(isFlushed)
  await cluster.wait(start(3))
  await cluster.sleep(2000)
  expect(damageSeenBy(cluster, 1)).toContain(`10.0.0.3 t ${isFlushed ? "file" : "log"}`)
  expect(await run(cluster, 3, SCAN, CONSISTENCY.one)).toEqual(["2 2"])
  await refill(cluster, 3)
  await cluster.wait(start(3))
  await cluster.sleep(2000)
  expect(damageSeenBy(cluster, 1)).toEqual([])
  expect(await run(cluster, 3, SCAN, CONSISTENCY.all)).toEqual(["2 2"])
})

test("--on-stale-data keep admits an older store", async () => {
  const { cluster, start } = await withOlderStore(true)
  await cluster.wait(start(3, { onStaleData: "keep" }))
  expect(await run(cluster, 3, SCAN, CONSISTENCY.one)).toEqual(["1 1"])
})

test("a node refuses an empty volume, leaves it empty, and starts once the right one is back", async () => {
  const { cluster, start } = await startOperated()
  const disk = cluster.simulation.disk(3)
  await run(cluster, 1, "INSERT INTO ks.t (k, v) VALUES (1, 1)", CONSISTENCY.all)
  cluster.kill(3)
  const store = copyDirectory(disk, STORE)
  restoreDirectory(disk, STORE, [[STORE, null]])
  for (const onStaleData of [undefined, "keep"] as const)
    await expect(cluster.wait(start(3, { onStaleData }))).rejects.toThrow("tables are missing from node3/data")
  expect(disk.list(STORE)).toEqual([])
  restoreDirectory(disk, STORE, store)
  await cluster.wait(start(3))
  expect(await run(cluster, 3, SCAN, CONSISTENCY.one)).toEqual(["1 1"])
})

test("a stale node with the flat layout moves its store aside", async () => {
  const { cluster, start } = await startOperated({ configure: () => ({ hasFlatLayout: true }) })
  const [disk, { hostId }] = [cluster.simulation.disk(3), cluster.node(3).parts.identity]
  const older = copyDisk(cluster, 3)
  await run(cluster, 1, "INSERT INTO ks.t (k, v) VALUES (1, 1)", CONSISTENCY.all)
  await cluster.sleep(25_000)
  restoreDisk(cluster, 3, older)
  await cluster.wait(start(3, { onStaleData: "replace" }))
  expect(await run(cluster, 3, SCAN, CONSISTENCY.one)).toEqual(["1 1"])
  for (const directory of ["node3", `node3/superseded-${hostId}`])
    expect(disk.list(directory)).toEqual(expect.arrayContaining(["identity", "manifest", "tables", "commitlog"]))
})

test.for([
  { begin: false, replace: "10.0.0.1" },
  { begin: true, replace: "10.0.0.1" },
  { begin: false, replace: "" },
])("beside a replacement, a first seed with %o starts no cluster", async (first) => {
  const { cluster, start, log } = await startOperated()
  await run(cluster, 1, "INSERT INTO ks.t (k, v) VALUES (1, 1)", CONSISTENCY.all)
  for (const node of [1, 2]) restoreDisk(cluster, node, [])
  await cluster.sleep(10_000)
  await cluster.wait(
    askParts(cluster.node(3).parts, "forcerecovery", new URLSearchParams("lost=10.0.0.1&lost=10.0.0.2")),
  )
  const seeds = ["10.0.0.1:7000", "10.0.0.2:7000"]
  void start(1, { seeds, ...first })
  void start(2, { seeds, begin: false, replace: "10.0.0.2" })
  await cluster.sleep(30_000)
  expect(cluster.running.map(({ node }) => node)).toEqual([3])
  expect(log.join()).toContain("Name a surviving member in --seeds")
  await cluster.wait(
    Promise.all([1, 2].map((node) => start(node, { seeds: [...seeds, "10.0.0.3"], replace: `10.0.0.${node}` }))),
  )
  expect(await run(cluster, 1, SCAN)).toEqual(["1 1"])
})
