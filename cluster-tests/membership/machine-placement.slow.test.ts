// The placement of replicas on machines that run several nodes.
import { expect, test } from "vitest"
import { machineOf } from "../../coordinator/cluster/machines.ts"
import { PREVIOUS_RELEASE } from "../../coordinator/cluster/release.ts"
import { applyChange } from "../../coordinator/cluster/snapshot.ts"
import { CONSISTENCY } from "../../cql/errors.ts"
import type { NodeConfig } from "../../node/settings/config.ts"
import { Machines } from "../simulated/machines.ts"
import { createTables, firstRows, operate, rowsOf, run } from "../simulated/members.ts"
import { downgradeAll } from "../simulated/previous-release.ts"

const ROWS = 60
const ONE_RACK = { rack: "rack1", tokensPerNode: 4 }
const SIMPLE = "{'class': 'SimpleStrategy', 'replication_factor': 3}"
const BY_RACK = "{'class': 'NetworkTopologyStrategy', 'replication_factor': 3}"

async function start(sizes: readonly number[], config: Partial<NodeConfig> = ONE_RACK) {
  const machines = new Machines({ seed: 1 })
  const groups = sizes.map((size) => machines.add(size, config))
  for (const group of groups) await machines.start(group)
  return { machines, groups, cluster: machines.cluster }
}

/** Starts a cluster whose keyspace was created before its first upgrade. */
async function startUpgraded(sizes: readonly number[], config?: Partial<NodeConfig>) {
  const started = await start(sizes, config)
  const { cluster, machines } = started
  const before = await machines.beforeUpgrade(async () => {
    await createTables(cluster, 3, ROWS)
    await run(cluster, 1, `ALTER KEYSPACE ks WITH replication = ${SIMPLE}`)
    return { state: cluster.state, replicas: replicasOf(machines), warnings: await warningsOf(machines) }
  })
  return { ...started, before }
}

function replicasOf({ cluster }: Machines, keyspace = "ks"): (readonly number[])[] {
  const ranges = cluster.running[0]!.metadata.current().ranges(keyspace)
  return ranges.map(({ placement }) => placement.read)
}

/** The lowest number of machines that hold a range. */
function fewestMachines(machines: Machines, keyspace = "ks"): number {
  const { nodes } = machines.cluster.running[0]!.metadata.current()
  const counts = replicasOf(machines, keyspace).map(
    (read) => new Set(read.map((node) => machineOf(nodes.get(node)!))).size,
  )
  return Math.min(...counts)
}

async function warningsOf({ cluster }: Machines): Promise<string[]> {
  return (await operate(cluster, cluster.running[0]!.node, "status"))["warnings"] as string[]
}

async function settle(machines: Machines): Promise<void> {
  await machines.until(() => machines.cluster.state.move === null)
  await machines.cluster.sleep(500)
}

/** Kills each machine in turn, and reads and writes every row at QUORUM without it. */
async function expectQuorums(machines: Machines, groups: readonly number[][]): Promise<void> {
  const { cluster } = machines
  for (const group of groups) {
    machines.kill(group)
    await cluster.sleep(15_000)
    const { node } = cluster.running[0]!
    for (const table of ["t", "by_v"]) expect(await rowsOf(cluster, node, table)).toEqual(firstRows(ROWS))
    for (let k = 0; k < ROWS; k++) await run(cluster, node, `INSERT INTO ks.t (k, v) VALUES (${k}, ${k})`)
    await machines.start(group)
  }
}

test("QUORUM works for every key without any one of three machines", async () => {
  const { machines, groups, cluster } = await start([4, 4, 4])
  await createTables(cluster, 3, ROWS)
  await run(cluster, 1, `CREATE KEYSPACE racked WITH replication = ${BY_RACK}`)
  expect([fewestMachines(machines), fewestMachines(machines, "racked")]).toEqual([3, 3])
  expect(await warningsOf(machines)).toEqual([])
  await expectQuorums(machines, groups)
})

test("a keyspace from before 0.9.0 moves with the statement that status gives, and not before", async () => {
  const { machines, groups, cluster, before } = await startUpgraded([3, 3, 3])
  expect(before.state).not.toHaveProperty("spreadKeyspaces")
  expect(before.warnings).toEqual([expect.stringContaining("Once all nodes are upgraded, run: ALTER KEYSPACE ks")])
  await run(cluster, 1, "ALTER KEYSPACE ks WITH durable_writes = true")
  expect(replicasOf(machines)).toEqual(before.replicas)
  expect(fewestMachines(machines)).toBeLessThan(3)

  const [warning] = await warningsOf(machines)
  const statement = /ALTER KEYSPACE .*/.exec(warning!)![0]
  expect(statement).toBe(`ALTER KEYSPACE ks WITH replication = {'class': 'SimpleStrategy', 'replication_factor': '3'};`)
  await run(cluster, 1, statement)
  await settle(machines)
  expect([machines.moves, fewestMachines(machines), await warningsOf(machines)]).toEqual([["replication 0"], 3, []])
  for (const table of ["t", "by_v"]) await cluster.converged("ks", table, 0)
  await expectQuorums(machines, groups)
})

test.each([
  { undo: "abortreplication", altered: SIMPLE },
  { undo: "ALTER KEYSPACE", altered: SIMPLE.replace("3", "4") },
])("$undo returns a keyspace from before 0.9.0 to its former replicas", async ({ undo, altered }) => {
  const { machines, groups, cluster, before } = await startUpgraded([2, 2, 2])
  const down = groups[2]!.slice(1)
  machines.kill(down)
  await cluster.sleep(15_000)
  await run(cluster, 1, `ALTER KEYSPACE ks WITH replication = ${altered}`)
  await cluster.sleep(5000)
  expect([cluster.state.move?.step, replicasOf(machines)]).toEqual(["copy", before.replicas])
  if (undo === "abortreplication") await operate(cluster, 1, undo)
  else await run(cluster, 1, `ALTER KEYSPACE ks WITH replication = ${SIMPLE}`)
  await machines.start(down)
  expect(replicasOf(machines)).toEqual(before.replicas)
  expect(await rowsOf(cluster, 1, "t", CONSISTENCY.all)).toEqual(firstRows(ROWS))
  expect(await warningsOf(machines)).toEqual([expect.stringContaining("ALTER KEYSPACE ks")])
})

/** Starts to spread `ks`, beside the keyspace `empty`. The movement stays in its copy step until `down` is started. */
async function startSpreading(isRolling = false) {
  const { machines, groups, cluster } = await start([2, 2, 2])
  const create = async (): Promise<void> => {
    await createTables(cluster, 3, isRolling ? 0 : ROWS)
    await run(cluster, 1, `CREATE KEYSPACE empty WITH replication = ${SIMPLE}`)
  }
  if (isRolling) {
    await create()
    await settle(machines)
    const state = { ...cluster.state, release: PREVIOUS_RELEASE, spreadKeyspaces: [] }
    await downgradeAll(cluster, () => state)
  } else await machines.beforeUpgrade(create)
  const [before, down] = [replicasOf(machines), groups[2]!.slice(1)]
  machines.kill(down)
  await cluster.sleep(15_000)
  await run(cluster, 1, `ALTER KEYSPACE ks WITH replication = ${SIMPLE}`)
  return { machines, cluster, before, down }
}

test("a keyspace without tables is spread beside one whose data is moving", async () => {
  const { machines, cluster, before, down } = await startSpreading()
  await run(cluster, 1, `ALTER KEYSPACE empty WITH replication = ${SIMPLE}`)
  expect([cluster.state.move?.step, replicasOf(machines)]).toEqual(["copy", before])
  await machines.start(down)
  expect([fewestMachines(machines), fewestMachines(machines, "empty"), await warningsOf(machines)]).toEqual([3, 3, []])
  for (const table of ["t", "by_v"]) await cluster.converged("ks", table, 0)
})

test("an abort reverts only the keyspace whose data is moving", async () => {
  const { machines, cluster, before, down } = await startSpreading()
  await run(cluster, 1, `ALTER KEYSPACE empty WITH replication = ${SIMPLE}`)
  await operate(cluster, 1, "abortreplication")
  await machines.start(down)
  expect([replicasOf(machines), cluster.state.spreadKeyspaces]).toEqual([before, ["empty"]])
})

test("beside nodes of 0.9.0, a keyspace without tables waits for the movement", async () => {
  const { machines, cluster, before, down } = await startSpreading(true)
  expect(await warningsOf(machines)).toEqual([expect.stringContaining("Once all nodes are upgraded")])
  const alterEmpty = () => run(cluster, 1, `ALTER KEYSPACE empty WITH replication = ${SIMPLE}`)
  await expect(alterEmpty()).rejects.toThrow("Cannot alter RF while some endpoints are not in normal state")
  expect(replicasOf(machines)).toEqual(before)

  // An entry that 0.9.0 has logged must give every member the same state.
  const { state } = cluster
  const logged = { kind: "schema", expected: state.schemaEpoch, schema: state.schema, spreads: "empty" } as const
  expect(applyChange(state, logged)).toMatchObject({ spreadingKeyspace: "empty", spreadKeyspaces: ["empty", "ks"] })
  expect(applyChange(state, logged).readReplications).toEqual({})

  await machines.start(down)
  await alterEmpty()
  expect(await warningsOf(machines)).toEqual([])
})

test.each([
  { shape: "one machine", sizes: [5], config: ONE_RACK },
  { shape: "one node per machine", sizes: [1, 1, 1, 1, 1], config: { ...ONE_RACK, machine: undefined } },
])("$shape has the replicas that the releases before 0.9.0 chose", async ({ sizes, config }) => {
  const { machines, cluster, before } = await startUpgraded(sizes, config)
  await run(cluster, 1, `CREATE KEYSPACE later WITH replication = ${SIMPLE}`)
  await run(cluster, 1, `ALTER KEYSPACE ks WITH replication = ${SIMPLE}`)
  expect(replicasOf(machines, "later")).toEqual(before.replicas)
  expect([machines.moves, await warningsOf(machines)]).toEqual([[], []])
})

test("a node that restarts on another machine keeps its ranges, and status names it", async () => {
  const { machines, groups, cluster } = await start([2, 2, 2])
  await createTables(cluster, 3, ROWS)
  const before = replicasOf(machines)
  const moved = groups[2]![1]!
  machines.kill([moved])
  machines.configs.set(moved, { ...machines.configs.get(moved), machine: machines.configs.get(1)!.machine })
  await machines.start([moved])
  await machines.until(() => fewestMachines(machines) === 2)
  expect(replicasOf(machines)).toEqual(before)
  expect(await warningsOf(machines)).toEqual([expect.stringMatching(/decommission 10.0.0.3:7001, and add it again/)])
})

test("a replacement takes exactly the ranges of the dead machine, and its later nodes share them", async () => {
  const { machines, groups, cluster } = await start([2, 2, 2])
  await createTables(cluster, 3, ROWS)
  const survivors = () => replicasOf(machines).map((read) => read.filter((node) => node <= 4))
  const before = survivors()
  machines.kill(groups[2]!)
  await cluster.sleep(15_000)
  const replacement = machines.add(2, { ...ONE_RACK, replace: "10.0.0.3" })
  await machines.start(replacement)
  expect(survivors()).toEqual(before)

  const { address, machine } = machines.configs.get(replacement[0]!)!
  const ports = { listenPort: 7002, nativePort: 9044 }
  await machines.start(
    machines.add(1, { ...ONE_RACK, ...ports, address, machine: { ...machine!, index: 2, nodes: 3 } }),
  )
  expect(fewestMachines(machines)).toBe(3)
  for (const table of ["t", "by_v"]) await cluster.converged("ks", table, 0)
  expect(await rowsOf(cluster, 1, "t", CONSISTENCY.all)).toEqual(firstRows(ROWS))
})

test("replicas spread as machines join, and the warning lasts while there are too few", async () => {
  const { machines, cluster } = await start([3])
  await createTables(cluster, 3, ROWS)
  await machines.start(machines.add(3, ONE_RACK))
  expect(fewestMachines(machines)).toBe(2)
  expect(await warningsOf(machines)).toEqual([expect.stringMatching(/100% .* as many machines as replicas/)])
  await machines.start(machines.add(3, ONE_RACK))
  expect([fewestMachines(machines), await warningsOf(machines)]).toEqual([3, []])
  for (const table of ["t", "by_v"]) await cluster.converged("ks", table, 0)
})
