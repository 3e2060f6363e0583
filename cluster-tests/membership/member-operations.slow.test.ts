// Tests operator commands on cluster members, such as rebuild, assassinate, move and drain. Joining and leaving are in
// moves.slow.test.ts.
import { expect, test, vi } from "vitest"
import { CONSISTENCY } from "../../cql/errors.ts"
import type { SimulatedCluster } from "../../simulation/cluster/cluster.ts"
import { firstRows, operate, rowsOf, run, startMembers, untilMembers } from "../simulated/members.ts"

const ROWS = 40

function start(seed: number, factor: number): Promise<SimulatedCluster> {
  return startMembers({ seed, nodes: 3, factor, rows: ROWS })
}

const forBothKinds = (event: object) => ["endpoint", "address"].map((hostKey) => [event, hostKey])

test("rebuild brings back what a node has lost, in the table and its view", async () => {
  const cluster = await start(1, 2)
  const tables = ["t", "by_v"].map((name) => cluster.table("ks", name))
  const contents = (): Promise<Buffer[]> => Promise.all(tables.map((table) => cluster.contents(2, table)))
  const before = await contents()
  for (const { id } of tables) await cluster.wait(cluster.node(2).store.truncate(id))
  expect(await contents()).not.toEqual(before)
  await operate(cluster, 2, "rebuild")
  expect(await contents()).toEqual(before)
  expect(await operate(cluster, 2, "netstats")).toMatchObject({ mode: "NORMAL" })
  await expect(operate(cluster, 2, "rebuild", { datacenter: "nowhere" })).rejects.toThrow(
    "Provided datacenter 'nowhere' is not a valid datacenter, available datacenters are: datacenter1",
  )
})

test("a node that dies permanently while joining blocks cleanup until it is assassinated", async () => {
  const cluster = await start(2, 1)
  cluster.startNode(4).catch(() => undefined)
  await cluster.simulation.run(() => cluster.state.move !== null && !cluster.state.move.awaitsJoiners)
  await expect(operate(cluster, 1, "assassinate", { address: "10.0.0.2" })).rejects.toThrow(
    "Endpoint still alive: /10.0.0.2:7000",
  )
  cluster.simulation.kill(4)
  await cluster.sleep(5000)
  await expect(operate(cluster, 1, "cleanup")).rejects.toThrow(
    "Node is involved in cluster membership changes. Not safe to run cleanup.",
  )
  await operate(cluster, 1, "assassinate", { address: "10.0.0.4" })
  await operate(cluster, 1, "assassinate", { address: "10.0.0.4" })
  await untilMembers(cluster, 3)
  expect(cluster.state).toMatchObject({
    move: null,
    nodes: [
      { node: 1, state: "normal" },
      { node: 2, state: "normal" },
      { node: 3, state: "normal" },
    ],
  })
  await operate(cluster, 1, "cleanup")
  expect((await cluster.wait(cluster.client(1).query("SELECT k FROM ks.t"))).rows).toHaveLength(ROWS)
})

test("a node with one token moves to another token without losing rows, and drivers are notified", async () => {
  const cluster = await startMembers({
    seed: 5,
    nodes: 3,
    factor: 1,
    rows: ROWS,
    configure: () => ({ tokensPerNode: 1 }),
  })
  const taken = cluster.state.nodes[0]?.tokens[0] ?? ""
  const token = String(BigInt(taken) + 1n)
  const events = vi.spyOn(cluster.node(1).parts.protocol, "broadcast")
  await expect(operate(cluster, 2, "move", { token: taken })).rejects.toThrow("is already owned by another node")
  await expect(operate(cluster, 2, "move", { token: "1e3" })).rejects.toThrow('For input string: "1e3"')
  for (let times = 2; times > 0; times--) await operate(cluster, 2, "move", { token })
  expect(await operate(cluster, 2, "netstats")).toMatchObject({ mode: "MOVING" })
  await untilMembers(cluster, 3)
  expect(await cluster.contents(2, cluster.table("ks", "t"))).toHaveLength(0)
  for (const table of ["t", "by_v"]) expect(await rowsOf(cluster, 2, table)).toEqual(firstRows(ROWS))
  expect(events.mock.calls).toMatchObject(forBothKinds({ change: "MOVED_NODE", address: "10.0.0.2" }))
})

test("a node outside the ring coordinates requests but owns nothing until it joins, and its death blocks nothing", async () => {
  const cluster = await startMembers({
    seed: 6,
    nodes: 2,
    factor: 2,
    configure: (node) => ({ joinRing: node < 3, tokensPerNode: 2 }),
  })
  const { ringEpoch } = cluster.state
  const events = vi.spyOn(cluster.node(1).parts.protocol, "broadcast")
  for (const node of [3, 4, 5]) await cluster.restart(node)
  await run(cluster, 3, "INSERT INTO ks.t (k, v) VALUES (0, 0) IF NOT EXISTS")
  await run(
    cluster,
    3,
    "BEGIN BATCH INSERT INTO ks.t (k, v) VALUES (1, 1); INSERT INTO ks.t (k, v) VALUES (2, 2); APPLY BATCH",
  )
  await run(cluster, 3, "CREATE TABLE ks.counts (k int PRIMARY KEY, n counter)")
  await run(cluster, 3, "UPDATE ks.counts SET n = n + 7 WHERE k = 1")
  expect(await run(cluster, 3, "SELECT cast(n AS int) FROM ks.counts")).toEqual(["7"])
  await operate(cluster, 5, "decommission")
  cluster.kill(4)
  await run(cluster, 3, "CREATE INDEX ON ks.t (v)")
  await cluster.sleep(3000)
  expect(await run(cluster, 3, "SELECT k FROM ks.t WHERE v = 2")).toEqual(["2"])
  expect(await rowsOf(cluster, 3, "by_v")).toEqual(firstRows(3))
  expect(await cluster.contents(3, cluster.table("ks", "t"))).toHaveLength(0)
  expect(cluster.state).toMatchObject({ ringEpoch, voters: [1] })
  await operate(cluster, 3, "join")
  await untilMembers(cluster, 4)
  expect(await cluster.contents(3, cluster.table("ks", "t"))).not.toHaveLength(0)
  expect(await rowsOf(cluster, 3, "t", CONSISTENCY.one)).toEqual(firstRows(3))
  await operate(cluster, 1, "removenode", { host: "10.0.0.4" })
  expect(events.mock.calls.filter(([event]) => "address" in event)).toMatchObject(
    forBothKinds({ change: "NEW_NODE", address: "10.0.0.3" }),
  )
})

test("a drained node serves no clients and has empty memtables, and a second drain does nothing", async () => {
  const cluster = await start(3, 3)
  await expect(operate(cluster, 3, "move", { token: "1" })).rejects.toThrow(
    "This node has more than one token and cannot be moved thusly.",
  )
  expect(await operate(cluster, 3, "drain")).toEqual({ isNew: true })
  expect(await operate(cluster, 3, "drain")).toEqual({ isNew: false })
  expect(await operate(cluster, 3, "netstats")).toMatchObject({ mode: "DRAINED" })
  expect(cluster.node(3).store.stats(cluster.table("ks", "t").id)).toMatchObject({ memtableRows: 0 })
  await cluster.sleep(5000)
  expect(cluster.node(1).liveness.isAlive(3)).toBe(false)
})
