// Scripted cases of damage that the operator workload (simulation/operator/) reaches only with some seeds.
import { expect, test } from "vitest"
import { CONSISTENCY } from "../../cql/errors.ts"
import type { SimulatedCluster } from "../../simulation/cluster/cluster.ts"
import { type OperatedCluster, startOperated } from "../simulated/disk-copies.ts"
import { firstRows, operate, run, untilMembers } from "../simulated/members.ts"
import { newestFile, refill } from "./damaged-cluster.ts"

const { all, one } = CONSISTENCY
const ROWS = 20
const VIEW =
  "CREATE MATERIALIZED VIEW ks.by_v AS SELECT k, v FROM ks.t WHERE v IS NOT NULL AND k IS NOT NULL PRIMARY KEY (v, k)"

async function startFilled(nodes = 3, ...schema: string[]): Promise<OperatedCluster> {
  const operated = await startOperated({ nodes })
  const { cluster } = operated
  for (const text of schema) await run(cluster, 1, text)
  for (let k = 0; k < ROWS; k++) await run(cluster, 1, `INSERT INTO ks.t (k, v) VALUES (${k}, ${k})`, all)
  await cluster.sleep(2000)
  for (const { node } of cluster.running) await operate(cluster, node, "flush", { keyspace: "ks" })
  return operated
}

/** Corrupts the first block of the table's newest file, and has the node find that. */
async function damage(cluster: SimulatedCluster, node: number, table: string): Promise<void> {
  cluster.simulation.disk(node).corrupt(newestFile(cluster, node, cluster.table("ks", table).id), 30)
  await operate(cluster, node, "verify", { keyspace: "ks" })
}

test.for([2, 4, 128])("a node starts and heals after bit %i of an SSTable's version has flipped", async (mask) => {
  const { cluster, start } = await startFilled()
  cluster.simulation.disk(3).corrupt(newestFile(cluster, 3), 4, mask)
  await cluster.wait(start(3))
  await cluster.sleep(2000)
  expect(await refill(cluster, 3)).toMatchObject({ refilled: [{ table: "t" }] })
  expect(await run(cluster, 3, "SELECT k, v FROM ks.t", all)).toEqual(firstRows(ROWS))
})

test("a view with too few complete replicas can be refilled during the movement that waits for it", async () => {
  const { cluster, start } = await startFilled(3, VIEW)
  // The scrub heals the view only while all nodes are up and no ranges move.
  cluster.kill(3)
  await cluster.sleep(5000)
  for (const node of [1, 2]) await damage(cluster, node, "by_v")
  void start(4)
  await cluster.sleep(5000)
  await cluster.wait(start(3))
  await cluster.sleep(10_000)
  expect(cluster.state.move?.step).toBe("copy")
  await expect(refill(cluster, 1)).rejects.toThrow("--accept-loss")
  await refill(cluster, 1, "accept-loss")
  await untilMembers(cluster, 4)
  await cluster.sleep(30_000)
  expect(await run(cluster, 4, "SELECT k, v FROM ks.by_v", all)).toEqual(firstRows(ROWS))
})

test("rows stay deleted when the only tombstones that were not purged are damaged", async () => {
  const { cluster, passDays } = await startFilled()
  cluster.node(3).store.operations.overrideCompaction(cluster.table("ks", "t").id, { enabled: false })
  for (let k = 0; k < ROWS; k++) await run(cluster, 1, `DELETE FROM ks.t WHERE k = ${k}`, all)
  for (const node of [1, 2, 3]) await operate(cluster, node, "flush", { keyspace: "ks" })
  await passDays(14)
  for (const node of [1, 2]) await operate(cluster, node, "compact", { keyspace: "ks" })
  await damage(cluster, 3, "t")
  await expect(run(cluster, 3, "SELECT k FROM ks.t", all)).rejects.toThrow("incomplete")
  await refill(cluster, 3)
  expect(await run(cluster, 3, "SELECT k FROM ks.t", all)).toEqual([])
})

test("the successors of an assassinated node never respond without its rows", async () => {
  const { cluster } = await startFilled(4)
  cluster.kill(4)
  await cluster.sleep(10_000)
  await operate(cluster, 1, "assassinate", { address: "10.0.0.4" })
  for (const node of [1, 2, 3]) expect(await run(cluster, node, "SELECT k, v FROM ks.t", one)).toEqual(firstRows(ROWS))
})

test.for([
  [[1], "2"],
  [[1, 2, 3], null],
] as const)("a counter update is passed on once when nodes %j cannot read their shards", async ([damaged, count]) => {
  const increment = "UPDATE ks.c SET n = n + 1 WHERE k = 0"
  const { cluster, start } = await startFilled(3, "CREATE TABLE ks.c (k int PRIMARY KEY, n counter)", increment)
  // Background repair would otherwise find the damage first.
  for (const node of damaged) await cluster.wait(start(node, { autoRepair: false }))
  await cluster.sleep(2000)
  for (const node of damaged)
    cluster.simulation.disk(node).corrupt(newestFile(cluster, node, cluster.table("ks", "c").id), 30)
  if (count === null) return expect(run(cluster, 1, increment)).rejects.toThrow("1 failures")
  await run(cluster, 1, increment)
  expect(await run(cluster, 2, "SELECT CAST(n AS int) FROM ks.c")).toEqual([count])
})

test("a view can be refilled while there are fewer nodes than its factor", async () => {
  const { cluster } = await startFilled(3, VIEW)
  await run(cluster, 1, "ALTER KEYSPACE ks WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 5}")
  await cluster.sleep(10_000)
  await damage(cluster, 2, "by_v")
  await refill(cluster, 2, "accept-loss")
  expect(cluster.node(2).parts.damage!.own()).toEqual([])
  expect(await run(cluster, 2, "SELECT k, v FROM ks.by_v")).toEqual(firstRows(ROWS))
})
