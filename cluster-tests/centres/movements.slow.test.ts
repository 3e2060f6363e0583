// A range movement in one data centre does without the others where docs/internals/movements-in-centres.md allows that, and
// otherwise names the nodes that it waits for. The nodes keep no hints, so a replica that misses a write lacks it.
import { expect, test } from "vitest"
import { CONSISTENCY } from "../../cql/errors.ts"
import type { NodeConfig } from "../../node/settings/config.ts"
import { SimulatedCluster } from "../../simulation/cluster/cluster.ts"
import { firstRows, operate, rowsOf, run, startOperation, untilMembers } from "../simulated/members.ts"
import { downgradeAll } from "../simulated/previous-release.ts"
import { EAST, WEST } from "./east-and-west.ts"
import { ViewSession } from "../simulated/view-session.ts"

const KEYS = [0, 1, 2, 3, 4, 5, 6, 7]
const NEW_NODE = 7

async function start(factors: string, nodes = 6) {
  const settings = new Map<number, Partial<NodeConfig>>()
  const warnings: string[] = []
  const cluster = await SimulatedCluster.start({
    seed: 1,
    nodes,
    warned: (_, line) => void warnings.push(line),
    configure: (node) => ({
      dataCenter: WEST.includes(node) ? "west" : "east",
      tokensPerNode: 2,
      autoRepair: false,
      ...settings.get(node),
    }),
  })
  await operate(cluster, 1, "setvoterdatacenter", { datacenter: "east" })
  await run(cluster, 1, `CREATE KEYSPACE ks WITH replication = {'class': 'NetworkTopologyStrategy', ${factors}}`)
  await run(cluster, 1, "CREATE TABLE ks.t (k int PRIMARY KEY, v int)")
  await cluster.sleep(2000)
  for (const { hints } of cluster.running) hints.isEnabled = false
  const replace = (node: number, by: number): Promise<void> => {
    const { hostId, dataCenter, rack } = cluster.state.nodes.find((each) => each.node === node)!
    settings.set(by, { replace: hostId, dataCenter, rack, begin: false, seeds: ["10.0.0.1:7000", "10.0.0.5:7000"] })
    return cluster.startNode(by)
  }
  return { cluster, warnings, replace }
}

/** Lets the time pass after which the voters that are down lose their votes. */
async function untilVotesMove(cluster: SimulatedCluster): Promise<void> {
  await cluster.sleep(10_000)
  cluster.simulation.scheduler.jump(310_000_000)
  await cluster.sleep(5000)
}

/** Returns how many of the conditional inserts were applied. */
async function insertIfAbsent(cluster: SimulatedCluster, node: number, keys: readonly number[]): Promise<number> {
  let applied = 0
  for (const k of keys) {
    const text = `INSERT INTO ks.t (k, v) VALUES (${k}, ${k}) IF NOT EXISTS`
    const { rows } = await cluster.wait(cluster.client(node).query(text, { consistency: CONSISTENCY.quorum }))
    applied += rows[0]![0]![0]!
  }
  return applied
}

/** Returns what the movement waits for, as `nodetool operations` shows it. */
async function waitsOf(cluster: SimulatedCluster): Promise<string> {
  await cluster.sleep(20_000)
  const query = cluster.client(1).query("SELECT waits_for FROM system_views.operations", {})
  return (await cluster.wait(query)).rows.flat().join()
}

test("the quorums after a replacement meet a cut-off centre that went on with the replaced node", async () => {
  const { cluster, replace } = await start("'east': 3, 'west': 3")
  cluster.partition(EAST, WEST)
  await untilVotesMove(cluster)
  cluster.partition([1, 2, NEW_NODE], [3, ...WEST])
  await cluster.sleep(10_000)
  expect(await insertIfAbsent(cluster, 4, KEYS.slice(0, 4))).toBe(4)
  await cluster.wait(replace(3, NEW_NODE))
  await cluster.simulation.run(() => cluster.node(1).metadata.current().move === null, { maxMs: 60_000 })
  expect(await insertIfAbsent(cluster, 4, KEYS)).toBe(4)
  await expect(insertIfAbsent(cluster, 1, KEYS)).rejects.toThrow("Cannot achieve")
  cluster.kill(3)
  cluster.heal()
  await cluster.sleep(10_000)

  // Only west has the rows. It replaces a node too, while east is away.
  await operate(cluster, 1, "setvoterdatacenter", { datacenter: "west" })
  await cluster.sleep(3000)
  cluster.partition([1, 2, NEW_NODE], [...WEST, 8])
  await untilVotesMove(cluster)
  cluster.kill(6)
  await cluster.sleep(10_000)
  await cluster.wait(replace(6, 8))
  cluster.heal()
  await cluster.sleep(10_000)
  await untilMembers(cluster, 6)
  for (const node of [4, 5]) cluster.kill(node)
  await cluster.sleep(10_000)
  expect(await insertIfAbsent(cluster, NEW_NODE, KEYS)).toBe(0)
  expect(await rowsOf(cluster, NEW_NODE, "t")).toEqual(firstRows(KEYS.length))
})

test("both centres serve local requests while nodes join and leave, and the leaving voter waits for a successor", async () => {
  const { cluster, warnings } = await start("'east': 3, 'west': 3")
  await run(cluster, 1, "CREATE KEYSPACE w WITH replication = {'class': 'NetworkTopologyStrategy', 'west': 3}")
  await run(cluster, 1, "CREATE TABLE w.t (k int PRIMARY KEY)")
  const write = async (node: number, keys: readonly number[]): Promise<void> => {
    for (const k of keys)
      await run(cluster, node, `INSERT INTO ks.t (k, v) VALUES (${k}, ${k})`, CONSISTENCY.localQuorum)
  }
  cluster.partition([...EAST, NEW_NODE], WEST)
  await cluster.sleep(10_000)
  await write(1, KEYS.slice(0, 4))
  await cluster.restart(NEW_NODE)
  await write(4, KEYS.slice(4))
  await operate(cluster, 2, "decommission")
  // West still has two of the five votes, so the log would stop without node 2.
  expect(await waitsOf(cluster)).toMatch(/10\.0\.0\.4\S*, which is down/)
  expect(cluster.node(1).metadata.current().move?.step).toBe("switch")
  await untilVotesMove(cluster)
  expect(cluster.node(1).metadata.current()).toMatchObject({ move: null, nodes: { size: 6 } })
  cluster.kill(2)
  expect(await rowsOf(cluster, NEW_NODE, "t", CONSISTENCY.localQuorum)).toEqual(firstRows(4))
  expect(await rowsOf(cluster, 4, "t", CONSISTENCY.localQuorum)).toEqual(firstRows(8).slice(4))
  cluster.heal()
  await cluster.sleep(10_000)
  expect(await rowsOf(cluster, 4, "t", CONSISTENCY.all)).toEqual(firstRows(8))
  expect(warnings.filter((line) => /last copy|may be lost/.test(line))).toEqual([])
})

test("a change to SimpleStrategy spreads the writes that a replacement has left in one centre", async () => {
  const { cluster, replace } = await start("'east': 3, 'west': 3")
  cluster.partition(EAST, WEST)
  await untilVotesMove(cluster)
  cluster.partition([1, 2, NEW_NODE], [3, ...WEST])
  await cluster.sleep(10_000)
  await insertIfAbsent(cluster, 4, KEYS)
  cluster.kill(3)
  await cluster.wait(replace(3, NEW_NODE))
  cluster.heal()
  await cluster.sleep(10_000)
  await run(cluster, 1, "ALTER KEYSPACE ks WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 6}")
  await untilMembers(cluster, 6)
  expect((await cluster.contents(NEW_NODE, cluster.table("ks", "t"))).length).toBeGreaterThan(0)
})

test("a forced decommission waits for the replicas in west, which must all stream", async () => {
  const { cluster } = await start("'east': 3, 'west': 3")
  cluster.kill(6)
  await cluster.sleep(10_000)
  await operate(cluster, 3, "decommission", { force: "" })
  expect(await waitsOf(cluster)).toMatch(/10\.0\.0\.6\S*, which is down/)
  await cluster.restart(6)
  await untilMembers(cluster, 5)
})

const SIMPLE = "CREATE KEYSPACE s WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}"

test.each<[string, string, (cluster: SimulatedCluster) => Promise<unknown>]>([
  ["west has a quorum of the replicas", "'east': 2, 'west': 3", async () => undefined],
  ["a keyspace has SimpleStrategy", "'east': 3", (cluster) => run(cluster, 1, SIMPLE)],
  ["the cluster is not upgraded", "'east': 3", downgradeAll],
])("a join in east waits for west if %s", async (_, factors, prepare) => {
  const { cluster } = await start(factors)
  await prepare(cluster)
  cluster.partition([...EAST, NEW_NODE], WEST)
  await cluster.sleep(10_000)
  const joined = cluster.startNode(NEW_NODE)
  expect(await waitsOf(cluster)).toMatch(/10\.0\.0\.[456]\S*, which is down/)
  cluster.heal()
  await cluster.wait(joined)
  await untilMembers(cluster, 7)
})

test.each([
  ["one replica in each centre", "'east': 1, 'west': 1"],
  ["a quorum of the replaced node and a part of west", "'east': 2, 'west': 3"],
])("a replacement in east waits for west with %s", async (_, factors) => {
  const { cluster, replace } = await start(factors)
  cluster.partition([...EAST, NEW_NODE], WEST)
  await untilVotesMove(cluster)
  cluster.kill(3)
  await cluster.sleep(10_000)
  const joined = replace(3, NEW_NODE)
  expect(await waitsOf(cluster)).toMatch(/10\.0\.0\.[456]\S*, which is down/)
  expect(cluster.node(1).metadata.current().move?.step).toBe("copy")
  cluster.heal()
  await cluster.wait(joined)
  await untilMembers(cluster, 6)
})

test("a write that only one node of west has survives the lowering of its factor", async () => {
  const { cluster } = await start("'east': 2, 'west': 1", 4)
  await run(
    cluster,
    1,
    "ALTER KEYSPACE ks WITH replication = {'class': 'NetworkTopologyStrategy', 'east': 2, 'west': 2}",
  )
  await untilMembers(cluster, 4)
  // A replacement in east while west is away, and then the removal of a node in west, leave a QUORUM write like this.
  await new ViewSession(cluster).writeBypassingViews("INSERT INTO ks.t (k, v) VALUES (0, 0)", [4])
  await run(
    cluster,
    1,
    "ALTER KEYSPACE ks WITH replication = {'class': 'NetworkTopologyStrategy', 'east': 2, 'west': 1}",
  )
  await untilMembers(cluster, 4)
  expect(await rowsOf(cluster, 1, "t", CONSISTENCY.localQuorum)).toEqual(firstRows(1))
})

test("a leaving node keeps its hints for a centre that is down, and names that centre's nodes", async () => {
  const { cluster } = await start("'east': 2, 'west': 2")
  cluster.node(3).hints.isEnabled = true
  cluster.partition(EAST, WEST)
  await untilVotesMove(cluster)
  for (const k of KEYS) await run(cluster, 3, `INSERT INTO ks.t (k, v) VALUES (${k}, ${k})`, CONSISTENCY.localQuorum)
  const left = startOperation(cluster, 3, "decommission").catch(String)
  await cluster.sleep(20_000)
  expect(cluster.node(3).parts.mover.blockers).toEqual(WEST)
  cluster.heal()
  await cluster.wait(left)
  await untilMembers(cluster, 5)
  expect(await rowsOf(cluster, 4, "t", CONSISTENCY.localQuorum)).toEqual(firstRows(KEYS.length))
})
