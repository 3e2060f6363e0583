// A wrong clock affects only the keys that were written or read through it while it was wrong.
import { expect, test } from "vitest"
import { CONSISTENCY } from "../../cql/errors.ts"
import { SimulatedCluster } from "../../simulation/cluster/cluster.ts"
import { run } from "../simulated/members.ts"

const DAY_MICROS = 86_400e6
const NODES = [1, 2, 3]

async function start(columns: string): Promise<SimulatedCluster> {
  const cluster = await SimulatedCluster.start({ seed: 1, nodes: 3, warned: () => undefined })
  await run(cluster, 1, "CREATE KEYSPACE ks WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 3}")
  await run(cluster, 1, `CREATE TABLE ks.t (k int PRIMARY KEY, ${columns})`)
  return cluster
}

function ask(cluster: SimulatedCluster, node: number, text: string): Promise<unknown> {
  return cluster.wait(cluster.client(node).query(text, { consistency: CONSISTENCY.all }))
}

/** Runs the statement through node 3 while its clock is a day ahead. */
async function askAhead(cluster: SimulatedCluster, text: string): Promise<void> {
  const { clock } = cluster.node(3).process
  clock.skewMicros = DAY_MICROS
  await ask(cluster, 3, text)
  clock.skewMicros = 0
}

test.each([
  { what: "ballot", column: "v int", write: "UPDATE ks.t SET v = 1 WHERE k = ? IF v != 2" },
  { what: "write timestamp", column: "v int", write: "UPDATE ks.t SET v = 1 WHERE k = ?" },
  { what: "counter clock", column: "v counter", write: "UPDATE ks.t SET v = v + 1 WHERE k = ?" },
])("a future $what affects only its own key", async ({ column, write }) => {
  const cluster = await start(column)
  await askAhead(cluster, write.replace("?", "0"))
  for (const node of NODES) {
    await ask(cluster, node, write.replace("?", "0"))
    await ask(cluster, node, write.replace("?", String(node)))
  }
  await cluster.sleep(2000)
  for (const node of NODES) await ask(cluster, (node % 3) + 1, `DELETE FROM ks.t WHERE k = ${node}`)
  expect(await run(cluster, 1, "SELECT k FROM ks.t", CONSISTENCY.all)).toEqual(["0"])
})

test("a counter deletion with a future timestamp affects only its own key", async () => {
  const cluster = await start("v counter")
  await askAhead(cluster, "DELETE FROM ks.t WHERE k = 0")
  for (const k of [0, 1]) await ask(cluster, 1, `UPDATE ks.t SET v = v + 1 WHERE k = ${k}`)
  await cluster.sleep(2000)
  await ask(cluster, 2, "DELETE FROM ks.t WHERE k = 1")
  expect(await run(cluster, 1, "SELECT k FROM ks.t", CONSISTENCY.all)).toEqual(["0"])
})

test("after a clock is corrected, appends to other lists are in order", async () => {
  const cluster = await start("v list<int>")
  await askAhead(cluster, "UPDATE ks.t SET v = v + [0] WHERE k = 0")
  await ask(cluster, 3, "UPDATE ks.t SET v = v + [1] WHERE k = 1")
  await cluster.sleep(1000)
  await ask(cluster, 1, "UPDATE ks.t SET v = v + [2] WHERE k = 1")
  const { rows } = await cluster.wait(cluster.client(1).query("SELECT toJson(v) FROM ks.t WHERE k = 1"))
  expect(String(rows[0]?.[0])).toBe("[1, 2]")
})
