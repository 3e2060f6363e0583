// Tests that quorum writes survive membership changes in one and in several data centres, and tests the procedures that
// add and remove a data centre.
import { expect, test } from "vitest"
import { CONSISTENCY, type Consistency } from "../../cql/errors.ts"
import type { NodeConfig } from "../../node/settings/config.ts"
import { SimulatedCluster } from "../../simulation/cluster/cluster.ts"
import { firstRows, operate, rowsOf, run, untilMembers } from "../simulated/members.ts"

const ROWS = 12
const KEYS = Array.from({ length: ROWS }, (_, k) => k)
const ALL_ROWS = firstRows(ROWS)

function across(factors: Readonly<Record<string, number>>): string {
  const options = Object.entries(factors).map(([name, factor]) => `'${name}': ${factor}`)
  return `{'class': 'NetworkTopologyStrategy', ${options.join(", ")}}`
}

function simple(factor: number): string {
  return `{'class': 'SimpleStrategy', 'replication_factor': ${factor}}`
}

/**
 * Nodes up to `inFirst` are in dc1, the others in dc2. They keep no hints, so a replica that misses a write lacks it.
 */
async function start(
  nodes: number,
  inFirst: number,
  replication: string,
  more: (node: number) => Partial<NodeConfig> = () => ({}),
): Promise<SimulatedCluster> {
  const configure = (node: number): Partial<NodeConfig> => ({
    tokensPerNode: 2,
    autoSnapshot: true,
    autoRepair: false,
    dataCenter: node <= inFirst ? "dc1" : "dc2",
    ...more(node),
  })
  const cluster = await SimulatedCluster.start({ seed: 1, nodes, warned: () => undefined, configure })
  await run(cluster, 1, `CREATE KEYSPACE ks WITH replication = ${replication}`)
  await run(cluster, 1, "CREATE TABLE ks.t (k int PRIMARY KEY, v int)")
  for (const { hints } of cluster.running) hints.isEnabled = false
  return cluster
}

function alter(cluster: SimulatedCluster, replication: string): Promise<string[]> {
  return run(cluster, 1, `ALTER KEYSPACE ks WITH replication = ${replication}`)
}

/** Writes ALL_ROWS through a node while others are down. */
async function writeWithout(
  cluster: SimulatedCluster,
  down: readonly number[],
  node: number,
  level: Consistency,
): Promise<void> {
  for (const one of down) cluster.kill(one)
  await cluster.sleep(3000)
  for (const k of KEYS) await run(cluster, node, `INSERT INTO ks.t (k, v) VALUES (${k}, ${k})`, level)
  for (const one of down) await cluster.restart(one)
}

/** Kills the nodes, and removes them one after the other. */
async function lose(cluster: SimulatedCluster, ...nodes: number[]): Promise<void> {
  const { length } = cluster.state.nodes
  for (const node of nodes) cluster.kill(node)
  await cluster.sleep(3000)
  for (const node of nodes) {
    await operate(cluster, 1, "removenode", { host: `10.0.0.${node}` })
    await cluster.sleep(1000)
  }
  await untilMembers(cluster, length - nodes.length)
}

/** Counts how many of the given nodes store every row. */
async function holders(cluster: SimulatedCluster, ...nodes: number[]): Promise<number> {
  const lengths: number[] = []
  for (const node of nodes) lengths.push((await cluster.contents(node, cluster.table("ks", "t"))).length)
  return lengths.filter((length) => length > 0 && length === Math.max(...lengths)).length
}

/** Sends a conditional insert for every row, and returns how many were applied. */
async function insertIfAbsent(
  cluster: SimulatedCluster,
  node: number,
  consistency: Consistency,
  serialConsistency: Consistency,
): Promise<number> {
  let applied = 0
  for (const k of KEYS) {
    const text = `INSERT INTO ks.t (k, v) VALUES (${k}, ${k}) IF NOT EXISTS`
    const { rows } = await cluster.wait(cluster.client(node).query(text, { consistency, serialConsistency }))
    applied += rows[0]![0]![0]!
  }
  return applied
}

test("a node that joins after a removal gets what only one of the two remaining replicas has", async () => {
  const cluster = await start(3, 4, simple(3))
  await writeWithout(cluster, [1], 3, CONSISTENCY.quorum)
  await lose(cluster, 3)
  await cluster.restart(4)
  await untilMembers(cluster, 3)
  cluster.node(2).process.clock.isPaused = true
  expect(await rowsOf(cluster, 4, "t")).toEqual(ALL_ROWS)
  expect(await insertIfAbsent(cluster, 4, CONSISTENCY.quorum, CONSISTENCY.serial)).toBe(0)
})

test.each([
  ["localQuorum", 2, 3],
  ["localQuorum", 3, 2],
  ["eachQuorum", 2, 3],
  ["eachQuorum", 3, 2],
] as const)("a write at %s that node %i missed survives a removal and a join", async (level, lacking, holding) => {
  const cluster = await start(4, 1, across({ dc1: 1, dc2: 3 }))
  await writeWithout(cluster, [lacking], 4, CONSISTENCY[level])
  // The other data centre must not be what saves the write.
  await cluster.wait(cluster.node(1).store.truncate(cluster.table("ks", "t").id))
  await lose(cluster, 4)
  await cluster.restart(5)
  await untilMembers(cluster, 4)
  cluster.kill(holding)
  await cluster.sleep(3000)
  expect(await rowsOf(cluster, 5, "t", CONSISTENCY.localQuorum)).toEqual(ALL_ROWS)
  expect(await insertIfAbsent(cluster, 5, CONSISTENCY.localQuorum, CONSISTENCY.localSerial)).toBe(0)
})

test("lowering the replication factor to the number of remaining nodes first copies every write to them", async () => {
  const cluster = await start(5, 5, simple(5))
  await writeWithout(cluster, [1, 2], 3, CONSISTENCY.quorum)
  await lose(cluster, 4, 5)
  expect(await holders(cluster, 1, 2, 3)).toBe(1)
  await alter(cluster, simple(3))
  await untilMembers(cluster, 3)
  expect(await holders(cluster, 1, 2, 3)).toBe(3)
})

test("a lost data centre is removed node by node and then dropped, and no QUORUM write is lost", async () => {
  const cluster = await start(5, 3, across({ dc1: 3, dc2: 2 }))
  await writeWithout(cluster, [1, 2], 3, CONSISTENCY.quorum)
  await lose(cluster, 4, 5)
  await run(cluster, 1, "DELETE FROM ks.t WHERE k = -1", CONSISTENCY.localQuorum)
  await expect(run(cluster, 1, "DELETE FROM ks.t WHERE k = -1", CONSISTENCY.eachQuorum)).rejects.toThrow(
    "Cannot achieve consistency level EACH_QUORUM",
  )
  await alter(cluster, across({ dc1: 3 }))
  await untilMembers(cluster, 3)
  cluster.kill(3)
  await cluster.sleep(3000)
  expect(await rowsOf(cluster, 1, "t", CONSISTENCY.eachQuorum)).toEqual(ALL_ROWS)
})

test("a lost data centre is first dropped from the keyspace, and then its nodes are removed", async () => {
  const cluster = await start(5, 3, across({ dc1: 3, dc2: 2 }))
  await writeWithout(cluster, [1, 2], 3, CONSISTENCY.quorum)
  for (const node of [4, 5]) cluster.kill(node)
  await cluster.sleep(5000)
  await alter(cluster, across({ dc1: 3 }))
  for (const node of [4, 5]) await operate(cluster, 1, "removenode", { host: `10.0.0.${node}` })
  await untilMembers(cluster, 3)
  expect(await holders(cluster, 1, 2, 3)).toBe(3)
})

test("Cassandra's procedures add a data centre and remove the first one", async () => {
  const cluster = await start(2, 2, across({ dc1: 2 }))
  await run(
    cluster,
    1,
    "CREATE MATERIALIZED VIEW ks.by_v AS SELECT * FROM ks.t WHERE v IS NOT NULL AND k IS NOT NULL PRIMARY KEY (v, k)",
  )
  expect(await insertIfAbsent(cluster, 1, CONSISTENCY.localQuorum, CONSISTENCY.localSerial)).toBe(ROWS)
  for (const node of [3, 4]) await cluster.restart(node)
  for (const name of ["system_auth", "system_distributed", "system_traces", "ks"]) {
    await run(cluster, 1, `ALTER KEYSPACE ${name} WITH replication = ${across({ dc1: 2, dc2: 2 })}`)
  }
  for (const node of [3, 4]) await operate(cluster, node, "rebuild", { datacenter: "dc1" })
  for (const table of ["t", "by_v"]) expect(await rowsOf(cluster, 3, table, CONSISTENCY.localOne)).toEqual(ALL_ROWS)
  expect(await insertIfAbsent(cluster, 4, CONSISTENCY.eachQuorum, CONSISTENCY.localSerial)).toBe(0)

  for (const name of ["system_auth", "system_distributed", "system_traces", "ks"]) {
    await run(cluster, 1, `ALTER KEYSPACE ${name} WITH replication = ${across({ dc2: 2 })}`)
  }
  await operate(cluster, 2, "decommission")
  const snapshots = async (node: number): Promise<unknown> =>
    (await operate(cluster, node, "listsnapshots"))["snapshots"]
  expect([await snapshots(1), await snapshots(3)]).toMatchObject([[{ keyspace: "ks", table: "t" }], []])
  await operate(cluster, 1, "decommission")
  await untilMembers(cluster, 2)
  for (const table of ["t", "by_v"]) expect(await rowsOf(cluster, 4, table, CONSISTENCY.localQuorum)).toEqual(ALL_ROWS)
})

test("no command leaves a keyspace without a replica while a live node has its data", async () => {
  const cluster = await start(4, 2, across({ dc2: 1 }), (node) =>
    node === 4 ? { dataCenter: "dc3", joinRing: false } : {},
  )
  await writeWithout(cluster, [], 3, CONSISTENCY.one)
  await expect(alter(cluster, across({ dc3: 1 }))).rejects.toThrow("its data would be left with no replica")
  await expect(operate(cluster, 3, "decommission", { force: "" })).rejects.toThrow(
    "Decommission would leave keyspace ks with no replica",
  )
  // As if the command had been checked before another change took effect.
  await cluster.change({ kind: "beginMove", move: { kind: "leave", node: 3, replaced: 0 }, descriptor: null })
  await untilMembers(cluster, 4)
  await alter(cluster, across({ dc1: 2 }))
  await untilMembers(cluster, 4)
  cluster.kill(3)
  await cluster.sleep(3000)
  await alter(cluster, across({ dc2: 1 }))
  await expect(operate(cluster, 1, "removenode", { host: "10.0.0.3" })).rejects.toThrow(
    "Removing 10.0.0.3 would leave keyspace ks with no replica",
  )
  await expect(operate(cluster, 1, "assassinate", { address: "10.0.0.3" })).rejects.toThrow(
    "would leave keyspace ks with no replica",
  )
  await operate(cluster, 1, "abortreplication")
  await operate(cluster, 1, "removenode", { host: "10.0.0.3" })
  await untilMembers(cluster, 3)
  expect(await rowsOf(cluster, 1, "t", CONSISTENCY.all)).toEqual(ALL_ROWS)
})
