// Tests two disasters: all nodes are restored from disk copies taken at different times, or a majority of the voters is
// lost permanently.
import { describe, expect, test } from "vitest"
import { CONSISTENCY } from "../../cql/errors.ts"
import { forceRecovery } from "../../node/admin/force-recovery.ts"
import type { SimulatedCluster } from "../../simulation/cluster/cluster.ts"
import { type OperatedCluster, copyDisk, restoreDisk, startOperated } from "../simulated/disk-copies.ts"
import { operate, rowsOf, run, untilMembers } from "../simulated/members.ts"

const KEEP = { onStaleData: "keep" } as const

function tablesOf(cluster: SimulatedCluster, node: number): string[] {
  return [...cluster.node(node).metadata.current().schema.keyspaces.get("ks")!.tables.keys()].sort()
}

/**
 * Returns a cluster whose nodes are all down, with restored disks. Node 1's copy is the latest: it alone has ks.orders
 * or, depending on `between`, has seen two more elections.
 */
async function restored(seed: number, between: "a table" | "elections" = "a table"): Promise<OperatedCluster> {
  const operated = await startOperated({ seed })
  const { cluster, start } = operated
  const older = [2, 3].map((node) => copyDisk(cluster, node))
  if (between === "a table") {
    await run(cluster, 1, "CREATE TABLE ks.orders (k int PRIMARY KEY, v int)")
    await run(cluster, 1, "INSERT INTO ks.orders (k, v) VALUES (1, 111)", CONSISTENCY.all)
  } else {
    for (let left = 2; left > 0; left--)
      await cluster.wait(start(cluster.node(1).metadata.leader)).then(() => cluster.sleep(3000))
  }
  await cluster.sleep(seed % 2 === 0 ? 20_000 : 1000)
  for (const [index, copy] of [copyDisk(cluster, 1), ...older].entries()) restoreDisk(cluster, index + 1, copy)
  return operated
}

describe("disk copies taken at different times", () => {
  test.each(["a table", "elections"] as const)(
    "with %s between them, a node with a diverged log is rejected with the reason, and replaced on request",
    async (between) => {
      const { cluster, start, log } = await restored(1, between)
      await cluster.wait(Promise.all([start(2), start(3)]))
      await run(cluster, 2, "CREATE TABLE ks.payments (k int PRIMARY KEY, v int)")
      await expect(cluster.wait(start(1))).rejects.toThrow(
        /diverged from that of 10\.0\.0\.[23]:7000.*--on-stale-data replace/,
      )
      await expect(cluster.wait(start(1, { onStaleData: "keep" }))).rejects.toThrow("diverged")
      expect(log).toContain("2: 10.0.0.1:7000 is rejected: its metadata log has diverged from this node's")
      await cluster.wait(start(1, { onStaleData: "replace" }))
      await untilMembers(cluster, 3)
      expect(tablesOf(cluster, 1)).toEqual(["payments", "t"])
      expect(await rowsOf(cluster, 1, "payments", CONSISTENCY.all)).toEqual([])
    },
  )

  test("a diverged node whose network comes up late never exchanges rows with the others", async () => {
    const { cluster, start } = await restored(1)
    cluster.partition([1], [2, 3])
    await cluster.wait(Promise.all([1, 2, 3].map((node) => start(node))))
    await run(cluster, 2, "CREATE TABLE ks.payments (k int PRIMARY KEY, v int)")
    await run(cluster, 1, "INSERT INTO ks.orders (k, v) VALUES (2, 222)", CONSISTENCY.one)
    cluster.heal()
    await cluster.sleep(130_000)
    expect(cluster.running.map(({ node, parts }) => [node, parts.isBinaryOpen]).sort()).toEqual([
      [1, false],
      [2, true],
      [3, true],
    ])
    expect(await rowsOf(cluster, 2, "payments")).toEqual([])
  })

  test.each([1, 2, 3, 4, 5, 6, 7, 8])(
    "when started together, all nodes continue with the newest schema (seed %i)",
    async (seed) => {
      const { cluster, start } = await restored(seed)
      await cluster.wait(Promise.all([1, 2, 3].map((node) => start(node, KEEP))))
      await cluster.sleep(5000)
      await run(cluster, 2, "CREATE TABLE ks.payments (k int PRIMARY KEY, v int)")
      for (const node of [1, 2, 3]) expect(tablesOf(cluster, node)).toEqual(["orders", "payments", "t"])
      expect(await rowsOf(cluster, 3, "orders", CONSISTENCY.all)).toEqual(["1 111"])
    },
  )

  test("when started one at a time, the second node is told to keep its disk, and the view repairs itself", async () => {
    const { cluster, start } = await startOperated()
    await run(cluster, 1, "CREATE KEYSPACE one WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}")
    await run(cluster, 1, "CREATE TABLE one.t (k int PRIMARY KEY, v int)")
    const view = "SELECT * FROM one.t WHERE v IS NOT NULL AND k IS NOT NULL PRIMARY KEY (v, k)"
    await run(cluster, 1, `CREATE MATERIALIZED VIEW one.by_v AS ${view}`)
    await cluster.sleep(60_000)
    const older = [2, 3].map((node) => copyDisk(cluster, node))
    for (let k = 0; k < 40; k++) await run(cluster, 1, `INSERT INTO one.t (k, v) VALUES (${k}, ${k + 100})`)
    await cluster.sleep(20_000)
    for (const [index, copy] of [copyDisk(cluster, 1), ...older].entries()) restoreDisk(cluster, index + 1, copy)
    await cluster.wait(start(1, KEEP))
    await expect(cluster.wait(start(2))).rejects.toThrow(/If all disks were restored.*?--on-stale-data keep/)
    for (const node of [2, 3]) await cluster.wait(start(node, KEEP))
    const rowsIn = (table: string): Promise<string[]> => run(cluster, 1, `SELECT k, v FROM one.${table}`)
    const rows = await rowsIn("t")
    expect(await rowsIn("by_v")).not.toEqual(rows)
    await run(cluster, 1, "WAIT FOR VIEW one.by_v USING TIMEOUT 1m")
    expect(await rowsIn("by_v")).toEqual(rows)
    for (const node of [1, 2, 3]) await cluster.wait(start(node))
    expect(cluster.state.nodes.map(({ node }) => node)).toEqual([1, 2, 3])
  })
})

describe("an old copy from when the node was the only voter elects itself, and", () => {
  /** Returns a cluster in which node 1 has run alone from such a copy, and has just reconnected to the others. */
  async function split(nodes: number, arePeersRestarted: boolean): Promise<OperatedCluster> {
    const operated = await startOperated({ nodes: 2 })
    const { cluster, start } = operated
    const copy = copyDisk(cluster, 1)
    for (let node = 3; node <= nodes; node++) await cluster.wait(start(node)).then(() => untilMembers(cluster, node))
    await cluster.wait(start(1))
    await cluster.sleep(10_000)
    await run(cluster, 2, "CREATE TABLE ks.later (k int PRIMARY KEY)")
    restoreDisk(cluster, 1, copy)
    if (arePeersRestarted) await cluster.wait(Promise.all([2, 3].map((node) => start(node))))
    cluster.partition([1], [2, 3, 4])
    await cluster.wait(start(1))
    await cluster.sleep(5000)
    cluster.heal()
    await cluster.sleep(10_000)
    return operated
  }

  test.each([
    [2, false],
    [3, false],
    [3, true],
  ])("is the one that stops serving (%i nodes, restarted: %s)", async (nodes, areRestarted) => {
    const { cluster } = await split(nodes, areRestarted)
    expect(cluster.running.filter(({ parts }) => !parts.isBinaryOpen).map(({ node }) => node)).toEqual([1])
  })

  test("is told that a replacement needs a majority of the voters", async () => {
    const { cluster } = await split(2, false)
    expect(cluster.node(1).parts.admission.rejection?.reason).toMatch(/majority of the voters.*--on-stale-data replace/)
  })

  test("admits no new node to its cluster", async () => {
    const { cluster, start } = await split(3, false)
    void start(4)
    await cluster.sleep(5000)
    expect(cluster.node(1).metadata.state().nodes).toHaveLength(2)
  })
})

describe("a forced recovery", () => {
  const recover = (cluster: SimulatedCluster, node: number, lost: number[], isDryRun = false) =>
    cluster.wait(forceRecovery(cluster.node(node).parts, { lost: lost.map((one) => `10.0.0.${one}`), isDryRun }))

  test("gives one survivor of three a working cluster, reports what may be lost, and fences the others", async () => {
    const { cluster, start } = await startOperated()
    await run(cluster, 1, "INSERT INTO ks.t (k, v) VALUES (1, 1)", CONSISTENCY.all)
    for (const node of [1, 2]) cluster.kill(node)
    await cluster.sleep(5000)
    const plan = await recover(cluster, 3, [1, 2], true)
    expect(plan).toMatchObject({
      survivors: ["10.0.0.3:7000"],
      keyspaces: [{ keyspace: "ks", allData: 0, quorumWrites: expect.closeTo(1) }],
    })
    await expect(run(cluster, 3, "CREATE TABLE ks.more (k int PRIMARY KEY)")).rejects.toThrow("majority")
    expect(await recover(cluster, 3, [1, 2])).toEqual({ ...plan, isDryRun: false })
    await recover(cluster, 3, [1, 2])
    await run(cluster, 3, "CREATE TABLE ks.more (k int PRIMARY KEY)")
    await expect(cluster.wait(start(1))).rejects.toThrow("has left the cluster")
    await cluster.wait(start(1, { onStaleData: "replace" }))
    await operate(cluster, 3, "removenode", { host: "10.0.0.2" })
    await untilMembers(cluster, 2)
    expect(await rowsOf(cluster, 1, "t")).toEqual(["1 1"])
    cluster.kill(1)
    await cluster.sleep(5000)
    await expect(recover(cluster, 3, [1])).rejects.toThrow("A majority of the voters is up")
  })

  test("wins over the old majority, which was only cut off and has changed the schema", async () => {
    const { cluster } = await startOperated({ nodes: 5 })
    await cluster.sleep(5000)
    cluster.partition([1, 2, 3], [4, 5])
    await cluster.sleep(10_000)
    for (const name of ["a", "b", "c", "d", "e", "f", "g", "h"])
      await run(cluster, 1, `CREATE TABLE ks.${name} (k int PRIMARY KEY)`)
    await recover(cluster, 5, [1, 2, 3])
    await run(cluster, 4, "CREATE TABLE ks.ours (k int PRIMARY KEY)")
    cluster.heal()
    await cluster.sleep(15_000)
    expect([1, 2, 3, 4, 5].map((node) => cluster.node(node).parts.admission.rejection?.why)).toEqual([
      "diverged",
      "diverged",
      "diverged",
      undefined,
      undefined,
    ])
    expect([tablesOf(cluster, 4), tablesOf(cluster, 5)]).toEqual([
      ["ours", "t"],
      ["ours", "t"],
    ])
  })

  test("works on a survivor that is not a voter, while the former leader is also alive", async () => {
    const { cluster } = await startOperated({ nodes: 4 })
    await cluster.sleep(5000)
    const { voters, leader } = cluster.node(1).metadata
    const lost = voters.filter((node) => node !== leader)
    for (const node of lost) cluster.kill(node)
    await cluster.sleep(15_000)
    await recover(
      cluster,
      [1, 2, 3, 4].find((node) => !voters.includes(node))!,
      lost,
    )
    await run(cluster, leader, "CREATE TABLE ks.more (k int PRIMARY KEY)")
    expect(tablesOf(cluster, leader)).toEqual(["more", "t"])
  })

  test("works on a leader that has not noticed yet that it has lost its majority", async () => {
    const { cluster } = await startOperated()
    const { leader } = cluster.node(1).metadata
    const lost = [1, 2, 3].filter((node) => node !== leader)
    for (const node of lost) cluster.kill(node)
    await cluster.sleep(50)
    await recover(cluster, leader, lost)
    expect(cluster.node(leader).metadata.voters).toEqual([leader])
  })

  test("is rejected when it is not needed", async () => {
    const { cluster } = await startOperated({ nodes: 5 })
    await cluster.sleep(5000)
    await expect(recover(cluster, 5, [1])).rejects.toThrow("10.0.0.1:7000 is up")
    await expect(recover(cluster, 5, [9])).rejects.toThrow("not the address or host id")
    cluster.kill(1)
    await cluster.sleep(5000)
    await expect(recover(cluster, 5, [1])).rejects.toThrow("A majority of the voters is up")
    for (const node of [2, 3]) cluster.kill(node)
    await cluster.sleep(5000)
    await expect(recover(cluster, 5, [1, 2])).rejects.toThrow("name them too: 10.0.0.3:7000")
  })
})
