// Runs conflicting updates and deletes on a table with two views while real nodes are killed, paused and partitioned.
// Within 30 s of healing, the views must match the table at ALL. After a view scrub, they must match on every replica.
//
// Only the long tier runs this test. VIEW_UPDATES is the number of writes, spread over a fortieth as many keys. SEED
// determines the writes and the faults.
import { setTimeout as sleep } from "node:timers/promises"
import { types } from "cassandra-driver"
import { expect, onTestFinished, test } from "vitest"
import { connectTo } from "../../bench/cql-connection.ts"
import type { Connection } from "../../cli/client/connection.ts"
import type { Random } from "../../runtime/random.ts"
import { SimulatedRandom } from "../../runtime/simulated/simulated-random.ts"
import { type TestCluster, startCluster } from "../processes/cluster.ts"
import { checkViews } from "../processes/view-check.ts"

const UPDATES = Number(process.env["VIEW_UPDATES"] ?? 200_000)
const KEYS = Math.ceil(UPDATES / 40)
const FAULTS = 9
const WRITERS = 24
const VIEWS = [
  { name: "ks.by_a", column: "a", selected: ["b", "c"] },
  { name: "ks.by_b", column: "b", selected: ["a", "c"] },
]

/** Returns a random write. Timestamps overlap, so a write may lose to an earlier one or tie with it. */
function statement(random: Random, count: number): string {
  const [using, where] = [
    `USING TIMESTAMP ${Math.floor(count / KEYS) + random.below(4)}`,
    `WHERE id = ${random.below(KEYS)}`,
  ]
  const column = "abc"[random.below(3)]
  const draw = random.below(10)
  if (draw < 2) return `DELETE ${draw === 0 ? "" : column} FROM ks.t ${using} ${where}`
  return `UPDATE ks.t ${using} SET ${column} = ${random.below(20)} ${where}`
}

/** Kills (kind 0), partitions (1) or pauses (2) a node. Returns a function that ends the fault. */
async function breakNode(cluster: TestCluster, node: number, kind: number): Promise<() => unknown> {
  if (kind === 0) return cluster.kill(node).then(() => () => cluster.restart(node))
  if (kind === 1) return cluster.fault(`partition node${node}`).then(() => () => cluster.heal())
  cluster.local.node(node).pause()
  return () => cluster.local.node(node).resume()
}

test(`views are right after ${UPDATES} conflicting writes under faults`, async () => {
  const random = new SimulatedRandom(`view updates ${process.env["SEED"] ?? 1}`)
  const cluster = await startCluster({ nodes: 3, hasDefaultTimeouts: true, nodeArguments: ["--memtable-space", "8"] })
  onTestFinished(() => cluster.stop())
  const connect = (node: number): Promise<Connection> =>
    connectTo(cluster.local.node(node).address, cluster.local.node(node).nativePort)
  const schema = await connect(1)
  await schema.query("CREATE KEYSPACE ks WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 3}")
  await schema.query("CREATE TABLE ks.t (id int PRIMARY KEY, a int, b int, c int)")
  for (const { name, column } of VIEWS)
    await schema.query(
      `CREATE MATERIALIZED VIEW ${name} AS SELECT * FROM ks.t WHERE ${column} IS NOT NULL PRIMARY KEY (${column}, id)`,
    )
  schema.close()

  let [acknowledged, allowed, isOver] = [0, 0, false]
  onTestFinished(() => void (isOver = true))
  const write = async (node: number): Promise<void> => {
    const connection = await connect(node)
    try {
      while (!isOver) {
        if (acknowledged >= allowed) await sleep(20)
        else await connection.query(statement(random, acknowledged)).then(() => acknowledged++)
      }
    } finally {
      connection.close()
    }
  }
  const keepWriting = async (node: number): Promise<void> => {
    while (!isOver) await write(node).catch(() => sleep(200))
  }
  for (let writer = 0; writer < WRITERS; writer++) void keepWriting(1 + (writer % 3))
  const written = (count: number): Promise<unknown> =>
    cluster.until(
      `${count} written`,
      async () => acknowledged,
      (now) => now >= count,
      300_000,
    )
  const nemesis = random.child("faults")
  for (let fault = 0; fault < FAULTS; fault++) {
    allowed = (UPDATES * (fault + 1)) / FAULTS
    await written(allowed - (0.7 * UPDATES) / FAULTS)
    const end = await breakNode(cluster, 1 + nemesis.below(3), fault % 3)
    await written(allowed)
    await end()
    console.log(`fault ${fault + 1} of ${FAULTS} is over after ${acknowledged} writes`)
  }
  isOver = true

  const healedMs = performance.now()
  const client = await cluster.client(1)
  const differences = (): Promise<string[]> =>
    checkViews(client, "ks.t", VIEWS).catch((error: unknown) => [String(error)])
  await cluster.until("equal at ALL", differences, (found) => found.length === 0, 30_000)
  const seconds = ((performance.now() - healedMs) / 1000).toFixed(1)
  let repaired = 0
  for (const { name } of VIEWS) {
    const job = (await client.execute(`REPAIR MATERIALIZED VIEW ${name}`, [], { readTimeout: 600_000 })).first()
    expect(job["state"]).toBe("done")
    repaired += Number(job["missing"]) + Number(job["ghost"]) + Number(job["stale"])
  }
  for (const node of [1, 2, 3])
    expect(await checkViews(await cluster.client(node), "ks.t", VIEWS, types.consistencies.one)).toEqual([])
  console.log(
    `reported: ${acknowledged} writes, ${FAULTS} faults; equal at ALL ${seconds} s after healing; the scrub repaired ${repaired} entries`,
  )
})
