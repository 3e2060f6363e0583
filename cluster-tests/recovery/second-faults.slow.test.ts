// What a refill or a movement takes from incomplete replicas, and what an unfinished refill leaves behind.
import { expect, test } from "vitest"
import { CONSISTENCY } from "../../cql/errors.ts"
import { DEFAULT_SIZES } from "../../data/support/internal-sizes.ts"
import { type OperatedCluster, startOperated } from "../simulated/disk-copies.ts"
import { holdStep } from "../simulated/hold-step.ts"
import { operate, run, startOperation, untilMembers } from "../simulated/members.ts"
import {
  LIVE,
  SCAN,
  damageSeenBy,
  flip,
  keys,
  newestFile,
  refill,
  startRefill,
  startWithPurgedRows,
} from "./damaged-cluster.ts"
import { replaceFile } from "./generated/file-faults.ts"
import { WHOLE_RING, complementOf, parseRanges, unionOf } from "../../data/ring/range-set.ts"

/** Writes the row 7000 to nodes 2 and 3 alone. */
async function writeWithoutNode1({ cluster, start }: OperatedCluster): Promise<void> {
  cluster.kill(1)
  cluster.node(2).parts.hints.isEnabled = false
  await run(cluster, 2, "INSERT INTO ks.t (k, v) VALUES (7000, 3)")
  await cluster.wait(start(1, { autoRepair: false }))
}

test("a replacement takes only the newer rows of a replica that has lost repaired data", async () => {
  const operated = await startWithPurgedRows()
  const { cluster, start } = operated
  const path = newestFile(cluster, 3)
  await writeWithoutNode1(operated)
  cluster.simulation.disk(3).remove(path)
  await cluster.wait(start(3))
  cluster.kill(2)
  await cluster.sleep(8000)
  await cluster.wait(start(4, { replace: "10.0.0.2" }))
  expect(await run(cluster, 4, SCAN)).toEqual([...LIVE, "7000 3"])
})

test("two replicas that have lost only repaired data are refilled without a flag", async () => {
  const operated = await startWithPurgedRows()
  const { cluster } = operated
  await writeWithoutNode1(operated)
  for (const node of [2, 3]) await flip(cluster, node, newestFile(cluster, node), 1)
  for (const node of [3, 2]) expect(await refill(cluster, node)).toMatchObject({ refilled: [{ merged: [] }] })
  expect(await run(cluster, 1, SCAN, CONSISTENCY.all)).toEqual([...LIVE, "7000 3"])
})

test("a loss of newer data needs the flag, but brings no purged row back", async () => {
  const operated = await startWithPurgedRows()
  const { cluster, start } = operated
  const tombstones = newestFile(cluster, 3)
  await run(cluster, 1, `UPDATE ks.t SET v = 2 WHERE k IN (${keys(100, 60).join()})`, CONSISTENCY.all)
  for (const node of [2, 3]) await operate(cluster, node, "flush")
  for (const node of [2, 3]) cluster.simulation.disk(node).remove(newestFile(cluster, node))
  cluster.simulation.disk(3).remove(tombstones)
  for (const node of [2, 3]) await cluster.wait(start(node))
  await cluster.sleep(1000)
  await expect(refill(cluster, 2)).rejects.toThrow("--accept-loss")
  await refill(cluster, 2, "accept-loss")
  await refill(cluster, 3)
  expect(await run(cluster, 1, SCAN, CONSISTENCY.all)).toEqual(LIVE)
})

test("a refill during a movement also asks the sources of the ranges that its node is gaining", async () => {
  const { cluster } = await startOperated({ nodes: 8, configure: () => ({ tokensPerNode: 2 }) })
  const damaged = [1, 4].map((node) => cluster.node(node).parts)
  await run(cluster, 1, `UPDATE ks.t SET v = 2 WHERE k IN (${keys(100, 60).join()})`, CONSISTENCY.all)
  cluster.kill(5)
  await cluster.sleep(10_000)
  // The first refill can let the movement finish, which would interrupt the second.
  const release = holdStep("copy")
  const removal = startOperation(cluster, 1, "removenode", { host: "10.0.0.5" })
  for (let step = 0; step < 5000 && damaged.some(({ metadata }) => metadata.current().move === null); step++)
    await cluster.sleep(1)
  for (const { identity, metadata, store } of damaged) {
    const [self] = [...metadata.current().nodes].find(([, { hostId }]) => hostId === identity.hostId)!
    const placements = metadata
      .current()
      .ranges("ks")
      .map(({ placement }) => placement)
    const peersBy = (role: "read" | "write") =>
      new Set(placements.flatMap((each) => (each[role].includes(self) ? each.read : [])))
    expect(peersBy("write").size).toBeGreaterThan(peersBy("read").size)
    store.damage.mark(cluster.table("ks", "t").id, "log", WHOLE_RING)
  }
  await cluster.sleep(15_000)
  for (const node of [1, 4]) await refill(cluster, node, "accept-loss")
  release()
  await cluster.wait(removal)
  await untilMembers(cluster, 7)
  await cluster.sleep(1000)
  expect(await run(cluster, 1, SCAN, CONSISTENCY.all)).toEqual(LIVE)
})

test.each(["a refill", "a cleanup"])("%s of other ranges leaves a replica's proof of its repairs", async (what) => {
  const { cluster } = await startWithPurgedRows()
  const { damage, operations } = cluster.node(1).parts.store
  const { id } = cluster.table("ks", "t")
  const repaired = () => unionOf(parseRanges(damage.recordOf(id).repaired.map(([start, end]) => [start, end])))
  const gone = parseRanges([["0", String(2n ** 62n)]])
  expect(repaired()).toEqual(WHOLE_RING)
  if (what === "a cleanup") await cluster.wait(operations.cleanUp(id, () => complementOf(gone)))
  else {
    damage.mark(id, "file", gone)
    await refill(cluster, 1)
  }
  expect(repaired()).toEqual(complementOf(gone))
})

test("a peer's file does not pass for the node's own", async () => {
  const { cluster, start } = await startWithPurgedRows()
  const [disk, path] = [cluster.simulation.disk(3), newestFile(cluster, 3)]
  const own = Buffer.from(disk.contents(path))
  replaceFile(disk, path, cluster.simulation.disk(1).contents(newestFile(cluster, 1)))
  await cluster.wait(start(3))
  await operate(cluster, 3, "verify")
  expect(damageSeenBy(cluster, 3)).toEqual(["10.0.0.3 t file"])
  replaceFile(disk, path, own)
  await operate(cluster, 3, "verify")
  await cluster.sleep(1000)
  expect(damageSeenBy(cluster, 3)).toEqual([])
})

/** Node 3 has lost its only file, of 40 rows that take 10 KB each. */
async function startWithLostTable(): Promise<OperatedCluster & { bytes: () => number }> {
  const operated = await startOperated({ sizes: { ...DEFAULT_SIZES, streamChunkBytes: 10_000, streamPageRows: 1 } })
  const { cluster } = operated
  await run(
    cluster,
    1,
    "ALTER TABLE ks.t WITH compression = {'enabled': false} AND compaction = {'class': 'SizeTieredCompactionStrategy', 'enabled': false}",
  )
  await run(cluster, 1, "CREATE INDEX ON ks.t (v)")
  for (const k of keys(0, 40))
    await run(cluster, 1, `UPDATE ks.t SET v = 1, pad = '${"x".repeat(10_000)}' WHERE k = ${k}`, CONSISTENCY.all)
  await operate(cluster, 3, "flush")
  cluster.simulation.disk(3).remove(newestFile(cluster, 3))
  await cluster.wait(operated.start(3))
  await cluster.sleep(1000)
  return { ...operated, bytes: () => cluster.node(3).store.stats(cluster.table("ks", "t").id).diskBytes }
}

async function interruptRefill({
  cluster,
  start,
  bytes,
}: Awaited<ReturnType<typeof startWithLostTable>>): Promise<void> {
  void startRefill(cluster, 3).catch(() => undefined)
  await cluster.simulation.run(() => bytes() > 300_000)
  await cluster.wait(start(3))
  await cluster.sleep(1000)
}

test("a refill that does not fit removes its copy, and an interrupted one resumes", async () => {
  const operated = await startWithLostTable()
  const { cluster, bytes } = operated
  const disk = cluster.simulation.disk(3)
  disk.capacityBytes = disk.usedBytes + 300_000
  await expect(refill(cluster, 3)).rejects.toThrow("its partial copy is removed")
  expect(bytes()).toBe(0)
  expect(damageSeenBy(cluster, 3)).toEqual(["10.0.0.3 t file"])
  disk.capacityBytes = null
  await interruptRefill(operated)
  await refill(cluster, 3)
  expect(cluster.node(3).parts.mover.copies[0]!.rows).toBeLessThan(35)
  expect(await run(cluster, 3, "SELECT k FROM ks.t WHERE v = 1", CONSISTENCY.one)).toHaveLength(40)
})

test("a refill without room for the Paxos state removes the copy of an earlier attempt", async () => {
  const operated = await startWithLostTable()
  const { cluster, bytes } = operated
  await run(cluster, 1, "UPDATE ks.t SET v = 1 WHERE k = 1 IF EXISTS")
  await interruptRefill(operated)
  cluster.node(3).parts.store.damage.mark(cluster.table("system", "paxos").id, "file", WHOLE_RING)
  const disk = cluster.simulation.disk(3)
  disk.capacityBytes = disk.usedBytes + 60_000
  await expect(refill(cluster, 3)).rejects.toThrow("partial copies are removed")
  expect(bytes()).toBeLessThan(10_000)
})

test("what an interrupted refill has streamed is kept once its sources have lost it", async () => {
  const operated = await startWithLostTable()
  const { cluster } = operated
  await interruptRefill(operated)
  for (const node of [1, 2]) {
    await operate(cluster, node, "flush")
    await flip(cluster, node, newestFile(cluster, node), 1)
  }
  await refill(cluster, 3, "accept-loss")
  expect((await run(cluster, 3, SCAN, CONSISTENCY.one)).length).toBeGreaterThan(20)
})
