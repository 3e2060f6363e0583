// Tests that a node may be absent for any length of time, unless an earlier release has purged tombstones without it.
import { describe, expect, test, vi } from "vitest"
import { CONSISTENCY } from "../../cql/errors.ts"
import { writeStateFile } from "../../node/support/state-file.ts"
import type { SimulatedCluster } from "../../simulation/cluster/cluster.ts"
import { type OperatedCluster, startOperated } from "../simulated/disk-copies.ts"
import { operate, rowsOf, run, untilMembers } from "../simulated/members.ts"

const DAY_SECONDS = 86_400

function stopped(cluster: SimulatedCluster): number[] {
  return cluster.running.filter(({ parts }) => !parts.isBinaryOpen).map(({ node }) => node)
}

test.each([
  [[1, 2, 3], [4]],
  [
    [1, 2, 3, 4, 5],
    [6, 7, 8],
  ],
])("the writes of a data centre that is cut off for ten days reach the other one (%j and %j)", async (main, edge) => {
  const configure = (node: number) => ({ dataCenter: main.includes(node) ? "dc1" : "edge" })
  const { cluster, passDays } = await startOperated({ nodes: main.length + edge.length, configure })
  const replication = `{'class': 'NetworkTopologyStrategy', 'dc1': 3, 'edge': ${edge.length}}`
  await run(cluster, 1, `CREATE KEYSPACE shop WITH replication = ${replication}`)
  await run(cluster, 1, "CREATE TABLE shop.sales (k int PRIMARY KEY)")
  await cluster.sleep(30_000)
  cluster.partition(main, edge)
  await cluster.sleep(10_000)
  for (let day = 0; day < 10; day++) {
    await passDays(1)
    await run(cluster, edge[0]!, `INSERT INTO shop.sales (k) VALUES (${day})`, CONSISTENCY.localQuorum)
  }
  cluster.heal()
  await cluster.sleep(210_000)
  expect(stopped(cluster)).toEqual([])
  expect(await run(cluster, 1, "SELECT k FROM shop.sales", CONSISTENCY.localQuorum)).toHaveLength(10)
})

test("a node that is cut off while all processes are suspended for ten days returns with its write", async () => {
  const { cluster } = await startOperated()
  cluster.partition([1, 2], [3])
  await cluster.sleep(20_000)
  await run(cluster, 3, "INSERT INTO ks.t (k, v) VALUES (1, 1)", CONSISTENCY.one)
  cluster.simulation.scheduler.jump(10 * DAY_SECONDS * 1e6)
  await cluster.sleep(10_000)
  cluster.heal()
  await cluster.sleep(10_000)
  expect([stopped(cluster), await rowsOf(cluster, 1, "t", CONSISTENCY.all)]).toEqual([[], ["1 1"]])
})

test("a node returns after a month without bringing a deleted row back, and its downtime is reset", async () => {
  const { cluster, start, passDays } = await startOperated()
  await run(cluster, 1, "INSERT INTO ks.t (k, v) VALUES (1, 1)", CONSISTENCY.all)
  cluster.kill(3)
  await run(cluster, 1, "DELETE FROM ks.t WHERE k = 1")
  await cluster.sleep(1000)
  await passDays(30)
  for (const node of [1, 2])
    for (const verb of ["flush", "compact"]) await operate(cluster, node, verb, { keyspace: "ks" })
  const downDays = (): number => cluster.node(1).liveness.downSeconds(3) / DAY_SECONDS
  expect(downDays()).toBeCloseTo(30, 1)
  await cluster.wait(start(3))
  await cluster.sleep(1000)
  expect([downDays(), await rowsOf(cluster, 3, "t", CONSISTENCY.all)]).toEqual([0, []])
})

describe("after an upgrade", () => {
  /** Node 3 is down, and the others have restarted with the file in which an earlier release counted its absence. */
  async function upgraded(days: number): Promise<OperatedCluster> {
    const operated = await startOperated()
    const { cluster, start } = operated
    cluster.kill(3)
    for (const node of [1, 2]) {
      cluster.kill(node)
      const disk = cluster.simulation.disk(node)
      await cluster.wait(writeStateFile(disk, `node${node}`, "absences", { 3: days * DAY_SECONDS }))
      await cluster.wait(start(node))
    }
    return operated
  }

  test("a node that was still within the limit may stay away", async () => {
    const { cluster, start, passDays } = await upgraded(8)
    await passDays(5)
    await cluster.wait(start(3))
    expect(await rowsOf(cluster, 3, "t", CONSISTENCY.all)).toEqual([])
  })

  test("a stale node is rejected, even with a longer grace, until it is kept once", async () => {
    const { cluster, start } = await upgraded(10)
    await run(cluster, 1, `ALTER TABLE ks.t WITH gc_grace_seconds = ${100 * DAY_SECONDS}`)
    await expect(cluster.wait(start(3))).rejects.toThrow(/earlier release.*--on-stale-data keep/)
    await cluster.wait(start(3, { onStaleData: "keep" }))
    await cluster.sleep(1000)
    for (const node of [3, 1, 2, 3]) await cluster.wait(start(node))
    expect([stopped(cluster), cluster.state.nodes.map(({ node }) => node)]).toEqual([[], [1, 2, 3]])
  })

  test("a stale node can be replaced", async () => {
    const { cluster, start } = await upgraded(10)
    await cluster.wait(start(3, { onStaleData: "replace" }))
    await untilMembers(cluster, 3)
    expect(cluster.state.nodes.map(({ node }) => node)).toEqual([1, 2, 4])
  })
})

test("a node stops, and keeps its files, when a member of an earlier release reports it as away", async () => {
  const { cluster, start } = await startOperated()
  cluster.partition([1, 2], [3])
  await cluster.sleep(10_000)
  const { peerJudge } = cluster.node(1).parts
  const judge = peerJudge.judge.bind(peerJudge)
  vi.spyOn(peerJudge, "judge").mockImplementation((hello) =>
    hello.endpoint === "10.0.0.3:7000" ? { why: "away", run: hello.runs.at(-1)!.id } : judge(hello),
  )
  cluster.heal()
  await cluster.sleep(10_000)
  expect(stopped(cluster)).toEqual([3])
  await expect(cluster.wait(start(3))).rejects.toThrow("an earlier release on 10.0.0.1:7000")
  expect(cluster.simulation.disk(3).list("node3").join()).not.toContain("superseded")
})
