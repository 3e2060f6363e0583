// Tests that a host id has one holder: copies of a live cluster's disks that run on other machines do not affect it.
import { expect, test } from "vitest"
import { CONSISTENCY } from "../../cql/errors.ts"
import { separateCopy } from "../../node/members/separate-copy.ts"
import type { NodeConfig } from "../../node/settings/config.ts"
import type { SimulatedCluster } from "../../simulation/cluster/cluster.ts"
import { type OperatedCluster, copyDisk, restoreDisk, startOperated } from "../simulated/disk-copies.ts"
import { rowsOf, run } from "../simulated/members.ts"

const LIVE = [1, 2, 3]
const COPIES = [11, 12, 13]
const SEEDS = COPIES.map((machine) => `10.0.0.${machine}:7000`)
const KEEP = { onStaleData: "keep", seeds: SEEDS } as const
const DUPLICATE = /host id .* is in use at 10\.0\.0\.\d+:7000/

/** Returns a cluster with row 1. Machine 10 + n has a copy of node n's disk, which is out of date. */
async function withCopies(): Promise<OperatedCluster> {
  const operated = await startOperated()
  const { cluster, start } = operated
  await run(cluster, 1, "INSERT INTO ks.t (k, v) VALUES (1, 1)", CONSISTENCY.all)
  for (const node of LIVE) {
    cluster.kill(node)
    copyToMachine(cluster, node, 10 + node)
    await cluster.wait(start(node))
    await cluster.sleep(6000)
  }
  return operated
}

function copyToMachine(cluster: SimulatedCluster, from: number, to: number): void {
  const renamed = copyDisk(cluster, from).map(([path, bytes]) => [path.replace(/\d+/, String(to)), bytes] as const)
  restoreDisk(cluster, to, renamed)
}

/** Stops each live node for a while, as `meanwhile` runs, and checks that the cluster is as it was. */
async function expectUnaffected({ cluster, start }: OperatedCluster, meanwhile?: () => Promise<void>): Promise<void> {
  for (const node of LIVE) {
    await run(cluster, node, "INSERT INTO ks.t (k, v) VALUES (2, 2)", CONSISTENCY.all)
    cluster.kill(node)
    await meanwhile?.()
    await cluster.sleep(10_000)
    await cluster.wait(start(node))
    await cluster.sleep(10_000)
  }
  for (const node of LIVE) {
    expect(await rowsOf(cluster, node, "t", CONSISTENCY.all)).toEqual(["1 1", "2 2"])
    const members = cluster.node(node).metadata.state().nodes
    expect(members.map(({ listenAddress }) => listenAddress).sort()).toEqual(["10.0.0.1", "10.0.0.2", "10.0.0.3"])
  }
}

test.each<[Partial<NodeConfig>, number[]]>([
  [KEEP, COPIES],
  [{}, [13]],
  [{ onStaleData: "replace" }, [13]],
])("copies with %j are refused, also when they are started again while a live node is down", async (config, copies) => {
  const operated = await withCopies()
  const expectRefusal = async (): Promise<void> => {
    const starts = await operated.cluster.wait(Promise.allSettled(copies.map((copy) => operated.start(copy, config))))
    for (const start of starts) expect(start).toMatchObject({ reason: { message: expect.stringMatching(DUPLICATE) } })
  }
  await expectRefusal()
  await expectUnaffected(operated, expectRefusal)
})

test.each([[[13]], [[11, 12]]])(
  "the copies %j stop when they reach the cluster after running alone",
  async (copies) => {
    const operated = await withCopies()
    const { cluster, start } = operated
    cluster.partition(LIVE, COPIES)
    await cluster.wait(Promise.all(copies.map((copy) => start(copy, KEEP))))
    await cluster.sleep(30_000)
    cluster.heal()
    await cluster.sleep(15_000)
    for (const copy of copies) expect(cluster.node(copy).parts.admission.rejection?.reason).toMatch(DUPLICATE)
    await expectUnaffected(operated)
  },
)

test("a copy that cannot reach its original is refused by the other nodes", async () => {
  const operated = await withCopies()
  operated.cluster.simulation.hub.cut(3, 13)
  await expect(operated.cluster.wait(operated.start(13, { onStaleData: "keep" }))).rejects.toThrow(DUPLICATE)
  await expectUnaffected(operated)
})

test("an old copy that first reaches the cluster while its original is down does not displace it", async () => {
  const operated = await withCopies()
  const { cluster, start } = operated
  cluster.partition(LIVE, COPIES)
  await cluster.wait(start(13))
  cluster.kill(3)
  cluster.heal()
  await cluster.sleep(20_000)
  expect(cluster.node(13).parts.isBinaryOpen).toBe(false)
  await cluster.wait(start(3))
  await cluster.sleep(10_000)
  await expectUnaffected(operated)
})

test("a node that has moved serves at its new address, and the disk that it left behind is refused", async () => {
  const { cluster, start } = await startOperated()
  cluster.kill(3)
  copyToMachine(cluster, 3, 13)
  cluster.partition([1, 2, 13], [3])
  await cluster.wait(start(13))
  await run(cluster, 13, "INSERT INTO ks.t (k, v) VALUES (1, 1)", CONSISTENCY.all)
  await cluster.sleep(5000)
  cluster.heal()
  await expect(cluster.wait(start(3, { onStaleData: "keep" }))).rejects.toThrow("in use at 10.0.0.13:7000")
  await cluster.sleep(5000)
  expect(await rowsOf(cluster, 1, "t", CONSISTENCY.all)).toEqual(["1 1"])
  expect(cluster.state.nodes[2]?.listenAddress).toBe("10.0.0.13")
  // The operator goes back to the first disk, as the message describes.
  cluster.kill(13)
  cluster.simulation.disk(3).remove("node3/duplicate")
  await cluster.wait(start(3, { onStaleData: "keep" }))
  await cluster.sleep(10_000)
  expect(await rowsOf(cluster, 3, "t", CONSISTENCY.all)).toEqual(["1 1"])
  expect(cluster.state.nodes[2]?.listenAddress).toBe("10.0.0.3")
})

test("the copy of a single node, which has no peers to mislead, may run beside it", async () => {
  const { cluster, start } = await startOperated({ nodes: 1 })
  await run(cluster, 1, "INSERT INTO ks.t (k, v) VALUES (1, 1)", CONSISTENCY.one)
  copyToMachine(cluster, 1, 11)
  await cluster.wait(start(11))
  for (const node of [1, 11]) expect(await rowsOf(cluster, node, "t", CONSISTENCY.one)).toEqual(["1 1"])
})

test("separated copies form a cluster of their own, even after they were refused", async () => {
  const operated = await withCopies()
  const { cluster, start } = operated
  await expect(cluster.wait(start(11, KEEP))).rejects.toThrow(DUPLICATE)
  const pairs = LIVE.map((node) => `10.0.0.${node}=10.0.0.${10 + node}`)
  const separate = (copy: number, given: string[]) =>
    cluster.wait(separateCopy(cluster.simulation.disk(copy), `node${copy}`, given))
  await expect(separate(11, pairs.slice(1))).rejects.toThrow("10.0.0.1:7000 has no new address")
  await expect(separate(11, [...pairs.slice(1), "10.0.0.1=10.0.0.2"])).rejects.toThrow("10.0.0.2:7000 is named twice")
  await expect(separate(11, ["10.0.0.1"])).rejects.toThrow("OLD=NEW")
  await expect(separate(1, pairs)).rejects.toThrow("node1 is in use")
  for (const copy of [...COPIES, 11]) await separate(copy, copy === 12 ? pairs.toReversed() : pairs)
  // The default seed is a live node.
  for (const copy of COPIES.toReversed()) await cluster.wait(start(copy, { onStaleData: "keep" }))
  await run(cluster, 11, "CREATE TABLE ks.staging (k int PRIMARY KEY)")
  await run(cluster, 12, "INSERT INTO ks.t (k, v) VALUES (3, 3)", CONSISTENCY.all)
  await expectUnaffected(operated)
  expect(await rowsOf(cluster, 13, "t", CONSISTENCY.all)).toEqual(["1 1", "3 3"])
})
