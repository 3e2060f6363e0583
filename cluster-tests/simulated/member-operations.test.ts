// What an operator asks of a cluster's members besides joining and leaving (moves.test.ts).
import { expect, test } from "vitest"
import { type Answer, OPERATIONS } from "../../node/operations.ts"
import { readStateFile, writeStateFile } from "../../node/state-file.ts"
import { operationParts } from "../../node/operation-parts.ts"
import { run as compact } from "../../storage/jobs/compact.ts"
import { run as flush } from "../../storage/jobs/flush.ts"
import { run as ingest } from "../../storage/jobs/ingest.ts"
import { SimulatedCluster } from "../../simulation/cluster.ts"

const ROWS = 40

async function start(seed: number, factor: number): Promise<SimulatedCluster> {
  const cluster = await SimulatedCluster.start({ seed, nodes: 3, simulation: { bodies: { flush, ingest, compact } }, warned: () => undefined })
  const run = (text: string): Promise<unknown> => cluster.wait(cluster.client(1).query(text))
  await run(`CREATE KEYSPACE ks WITH replication = {'class': 'SimpleStrategy', 'replication_factor': ${factor}}`)
  await run("CREATE TABLE ks.t (k int PRIMARY KEY, v int)")
  await run("CREATE MATERIALIZED VIEW ks.by_v AS SELECT * FROM ks.t WHERE v IS NOT NULL AND k IS NOT NULL PRIMARY KEY (v, k)")
  for (let k = 0; k < ROWS; k++) await run(`INSERT INTO ks.t (k, v) VALUES (${k}, ${k})`)
  await cluster.sleep(2000)
  return cluster
}

function operate(cluster: SimulatedCluster, node: number, verb: string, parameters: Record<string, string> = {}): Promise<Answer> {
  const operation = OPERATIONS[verb]
  if (operation === undefined) throw new Error(`no operation ${verb}`)
  return cluster.wait((async () => operation(operationParts(cluster.node(node).parts), new URLSearchParams(parameters)))())
}

test("rebuild brings back what a node has lost, in the table and its view", async () => {
  const cluster = await start(1, 3)
  const tables = ["t", "by_v"].map((name) => cluster.table("ks", name))
  const contents = (): Promise<Buffer[]> => Promise.all(tables.map((table) => cluster.contents(2, table)))
  const before = await contents()
  for (const { id } of tables) await cluster.wait(cluster.node(2).store.truncate(id))
  expect(await contents()).not.toEqual(before)
  await operate(cluster, 2, "rebuild")
  expect(await contents()).toEqual(before)
  expect(await operate(cluster, 2, "netstats")).toMatchObject({ mode: "NORMAL" })
  await expect(operate(cluster, 2, "rebuild", { datacenter: "nowhere" })).rejects.toThrow("Provided datacenter 'nowhere' is not a valid datacenter, available datacenters are: datacenter1")
})

test("a node that dies for good while it joins stands in the way until it is assassinated", async () => {
  const cluster = await start(2, 1)
  cluster.startNode(4).catch(() => undefined)
  await cluster.simulation.run(() => cluster.state.move !== null)
  await expect(operate(cluster, 1, "assassinate", { address: "10.0.0.2" })).rejects.toThrow("Endpoint still alive: /10.0.0.2:7000")
  cluster.simulation.kill(4)
  await cluster.sleep(5000)
  await expect(operate(cluster, 1, "cleanup")).rejects.toThrow("Node is involved in cluster membership changes. Not safe to run cleanup.")
  await operate(cluster, 1, "assassinate", { address: "10.0.0.4" })
  await operate(cluster, 1, "assassinate", { address: "10.0.0.4" })
  expect(cluster.state).toMatchObject({ move: null, nodes: [{ node: 1, state: "normal" }, { node: 2, state: "normal" }, { node: 3, state: "normal" }] })
  await operate(cluster, 1, "cleanup")
  expect((await cluster.wait(cluster.client(1).query("SELECT k FROM ks.t"))).rows).toHaveLength(ROWS)
})

test("a drained node serves no clients, has nothing in memory, and is drained once", async () => {
  const cluster = await start(3, 3)
  await expect(operate(cluster, 3, "move", { token: "1" })).rejects.toThrow("This node has more than one token and cannot be moved thusly.")
  expect(await operate(cluster, 3, "drain")).toEqual({ isNew: true })
  expect(await operate(cluster, 3, "drain")).toEqual({ isNew: false })
  expect(await operate(cluster, 3, "netstats")).toMatchObject({ mode: "DRAINED" })
  expect(cluster.node(3).store.stats(cluster.table("ks", "t").id)).toMatchObject({ memtableRows: 0 })
  await cluster.sleep(5000)
  expect(cluster.node(1).liveness.isAlive(3)).toBe(false)
})

test("a node whose disk is an old copy does not serve, however often it is started", async () => {
  const cluster = await start(4, 3)
  const disk = cluster.simulation.disk(3)
  const age = (): number => Number(readStateFile(disk, "node3/age"))
  const copied = age()
  expect(copied).toBeGreaterThan(0)
  await cluster.wait(cluster.client(1).query("INSERT INTO ks.t (k, v) VALUES (1, 2)"))
  await cluster.sleep(30_000)
  expect(age()).toBeGreaterThan(copied)
  // It comes back as it is.
  cluster.kill(3)
  await cluster.restart(3)
  await cluster.sleep(1000)
  cluster.kill(3)
  await cluster.wait(writeStateFile(disk, "node3", "age", copied))
  for (let start = 1; start <= 2; start++) {
    await expect(cluster.restart(3)).rejects.toThrow("The data directory is an old copy")
    cluster.simulation.kill(3)
  }
})
