// Tests that a node with stale data, such as an old copy of a disk or a removed node, is rejected as soon as it reaches
// a peer, and that only an operator's command moves its files.
import { expect, test, vi } from "vitest"
import { RELEASE } from "../../coordinator/cluster/release.ts"
import { CONSISTENCY } from "../../cql/errors.ts"
import { SupersededError } from "../../node/members/self-replacement.ts"
import type { NodeConfig } from "../../node/settings/config.ts"
import { writeStateFile } from "../../node/support/state-file.ts"
import type { SimulatedCluster } from "../../simulation/cluster/cluster.ts"
import { type OperatedCluster, copyDisk, fillDisk, restoreDisk, startOperated } from "../simulated/disk-copies.ts"
import { firstRows, operate, rowsOf, run, startMembers, untilMembers } from "../simulated/members.ts"

const REPLACE = { onStaleData: "replace" } as const

/** Node 3 is down with an old copy on its disk. Only node 2 has row 1, which was acknowledged at QUORUM. */
async function withOldCopy(): Promise<OperatedCluster> {
  const operated = await startOperated()
  const { cluster, start } = operated
  const copy = copyDisk(cluster, 3)
  await cluster.wait(start(3))
  await cluster.sleep(6000)
  cluster.partition([1], [2, 3])
  await cluster.sleep(5000)
  await run(cluster, 3, "INSERT INTO ks.t (k, v) VALUES (1, 1) IF NOT EXISTS")
  restoreDisk(cluster, 3, copy)
  cluster.heal()
  await cluster.sleep(2000)
  return operated
}

function setAside(cluster: SimulatedCluster, node: number): string[] {
  const names = cluster.simulation.disk(node).list(`node${node}`)
  return names.filter((name) => name.startsWith("superseded"))
}

async function purge(cluster: SimulatedCluster, ...nodes: number[]): Promise<void> {
  for (const node of nodes)
    for (const verb of ["flush", "compact"]) await operate(cluster, node, verb, { keyspace: "ks" })
}

test("an old copy whose network comes up late is rejected, however long and often it has run alone", async () => {
  const { cluster, start } = await withOldCopy()
  cluster.partition([1, 2], [3])
  for (let k = 10; k < 14; k++) {
    await cluster.wait(start(3))
    await run(cluster, 3, `INSERT INTO ks.t (k, v) VALUES (${k}, 0)`, CONSISTENCY.one)
    await cluster.sleep(25_000)
  }
  expect(cluster.node(3).parts.diskAge.own).toBeGreaterThan(cluster.node(2).parts.peerAges.heardOf(3)!.age)
  cluster.heal()
  await cluster.sleep(5000)
  expect([cluster.node(1).liveness.isAlive(3), cluster.node(3).parts.isBinaryOpen]).toEqual([false, false])
  expect(setAside(cluster, 3)).toEqual([])
  await cluster.wait(start(3, REPLACE))
  await untilMembers(cluster, 3)
  cluster.kill(2)
  await cluster.sleep(1000)
  expect(await run(cluster, 1, "INSERT INTO ks.t (k, v) VALUES (1, 2) IF NOT EXISTS")).toEqual([
    expect.stringMatching(/^0 1 /),
  ])
})

test("an old copy is noticed after its peers have restarted", async () => {
  const { cluster, start } = await withOldCopy()
  await cluster.sleep(6000)
  for (const node of [1, 2]) await cluster.wait(start(node))
  await expect(cluster.wait(start(3))).rejects.toThrow("old copy")
  expect(setAside(cluster, 3)).toEqual([])
  await cluster.wait(start(3, REPLACE))
  await untilMembers(cluster, 3)
  expect(cluster.state.nodes.map(({ node }) => node)).toEqual([1, 2, 4])
  expect(await rowsOf(cluster, 3, "t", CONSISTENCY.one)).toEqual(["1 1"])
})

test("a replacement resumes after a power loss, and has all rows before it serves", async () => {
  const options: Partial<NodeConfig> = { tokensPerNode: 2 }
  const cluster = await startMembers({ seed: 2, nodes: 3, factor: 3, rows: 6, configure: () => options })
  const { hostId } = cluster.node(3).parts.identity
  const disk = cluster.simulation.disk(3)
  await cluster.wait(cluster.node(3).store.truncate(cluster.table("ks", "t").id))
  cluster.kill(3)
  await cluster.wait(writeStateFile(disk, "node3", "age", 0))
  Object.assign(options, REPLACE)
  await expect(cluster.restart(3)).rejects.toThrow(SupersededError)
  cluster.simulation.powerLoss(3)
  await cluster.restart(3)
  for (const table of ["t", "by_v"]) expect(await rowsOf(cluster, 3, table, CONSISTENCY.one)).toEqual(firstRows(6))
  expect(cluster.state.nodes.map(({ node }) => node)).toEqual([1, 2, 4])
  expect(disk.list(`node3/superseded-${hostId}`)).toEqual(expect.arrayContaining(["data", "age", "dirty", "identity"]))
})

test("a node that replaces its stale data keeps its data centre and rack", async () => {
  const { cluster, start } = await withOldCopy()
  const { dataCenter, rack } = cluster.state.nodes[2]!
  await cluster.wait(start(3, { ...REPLACE, dataCenter: "other", rack: "other" }))
  await untilMembers(cluster, 3)
  expect(cluster.state.nodes[2]).toMatchObject({ node: 4, dataCenter, rack })
})

test("--on-stale-data replace that was left in a service file moves nothing", async () => {
  const { cluster, start } = await startOperated()
  await cluster.wait(start(3, REPLACE))
  cluster.kill(3)
  const { peerAges } = cluster.node(1).parts
  peerAges.heard(3, 1, 1_000_000, RELEASE)
  for (let times = 2; times > 0; times--)
    await expect(cluster.wait(start(3, REPLACE))).rejects.toThrow(/old copy.*replace was ignored/)
  expect(setAside(cluster, 3)).toEqual([])
  await expect(cluster.wait(start(3))).rejects.toThrow("old copy")
  await cluster.wait(start(3, REPLACE))
  expect(setAside(cluster, 3)).toEqual([expect.stringMatching(/^superseded-/)])
})

test("--on-stale-data replace does not overwrite files that it has moved aside before", async () => {
  const { cluster, start } = await withOldCopy()
  cluster.simulation.disk(3).makeDirectory(`node3/superseded-${cluster.state.nodes[2]!.hostId}`)
  await expect(cluster.wait(start(3, REPLACE))).rejects.toThrow(/superseded-.* already exists/)
})

test("--on-stale-data replace moves nothing once the node has served", async () => {
  const { cluster, start } = await withOldCopy()
  cluster.partition([1, 2], [3])
  await cluster.wait(start(3, REPLACE))
  await run(cluster, 3, "INSERT INTO ks.t (k, v) VALUES (2, 2)", CONSISTENCY.one)
  cluster.heal()
  await cluster.sleep(10_000)
  expect([cluster.node(3).parts.admission.rejection?.why, setAside(cluster, 3)]).toEqual(["old", []])
})

/** Makes node 3 count as stale while it runs, and then lets it be accepted again. */
async function refuseAndAccept(cluster: SimulatedCluster): Promise<void> {
  const { admission } = cluster.node(3).parts
  const refusal = vi.spyOn(admission, "rejection", "get").mockReturnValue({ why: "left", reason: "stale" })
  admission.onChange()
  await cluster.sleep(100)
  expect(cluster.node(3).parts.isReady).toBe(false)
  refusal.mockRestore()
  await cluster.sleep(3000)
}

test("a node that is accepted again keeps a client port closed that the operator had closed", async () => {
  const { cluster } = await startOperated()
  await operate(cluster, 3, "disablebinary")
  await refuseAndAccept(cluster)
  expect(cluster.node(3).parts.isReady).toBe(true)
  expect(cluster.node(3).parts.isBinaryOpen).toBe(false)
})

test("a node that is accepted again retries when its client port cannot be opened", async () => {
  const { cluster } = await startOperated()
  const inUse = Object.assign(new Error("listen EADDRINUSE"), { code: "EADDRINUSE" })
  vi.spyOn(cluster.node(3).parts.ports.listener, "listen").mockRejectedValueOnce(inUse)
  await refuseAndAccept(cluster)
  expect(cluster.node(3).parts.isReady).toBe(true)
  expect(cluster.node(3).parts.isBinaryOpen).toBe(true)
})

test("late messages of a node's previous process do not make it look down or stale", async () => {
  const { cluster, start } = await startOperated()
  const { hub } = cluster.simulation
  hub.setConditions(3, 1, { delayMinMs: 8000, delayMaxMs: 8000, dropRate: 0, duplicateRate: 0 })
  await cluster.wait(start(3))
  await cluster.sleep(1000)
  hub.setConditions(3, 1, null)
  await cluster.wait(start(3))
  await cluster.simulation.run(() => cluster.isStable)
  const untilMs = cluster.simulation.clock.monotonicMs() + 10_000
  await cluster.simulation.run(
    () => !cluster.node(1).liveness.isAlive(3) || cluster.simulation.clock.monotonicMs() > untilMs,
  )
  expect(cluster.node(1).liveness.isAlive(3)).toBe(true)
})

test("a late heartbeat of a process that never served costs one exchange of hellos", async () => {
  const { cluster } = await startOperated()
  const { peerJudge } = cluster.node(1).parts
  const judge = vi.spyOn(peerJudge, "judge")
  const { diskAge, heartbeats } = cluster.node(3).parts
  const { id } = diskAge.run
  cluster.simulation.hub.setConditions(3, 1, { delayMinMs: 1, delayMaxMs: 1, dropRate: 0, duplicateRate: 0 })
  Object.assign(diskAge.run, { id: id + 1 })
  heartbeats.sendHeartbeats()
  Object.assign(diskAge.run, { id })
  await cluster.sleep(2000)
  expect([judge.mock.calls.length, cluster.isStable]).toEqual([1, true])
})

test("an old copy does not serve, unless the operator keeps it", async () => {
  const { cluster, start } = await withOldCopy()
  cluster.kill(2)
  await expect(cluster.wait(start(3))).rejects.toThrow(/old copy: 10\.0\.0\.1:7000 .*--on-stale-data keep/)
  await cluster.wait(start(3, { onStaleData: "keep" }))
  await cluster.sleep(5000)
  await run(cluster, 3, "CREATE TABLE ks.more (k int PRIMARY KEY)")
  await cluster.wait(start(3))
  await run(cluster, 3, "CREATE TABLE ks.still_more (k int PRIMARY KEY)")
  expect(cluster.state.nodes.map(({ node }) => node)).toEqual([1, 2, 3])
})

test("--on-stale-data keep is never silent, because it may have been left in a service file", async () => {
  const { cluster, start, log } = await withOldCopy()
  await cluster.wait(start(3, { onStaleData: "keep" }))
  expect(log).toContainEqual(expect.stringMatching(/^3: .*--on-stale-data keep.*Remove the option/))
})

test("a node that was removed while partitioned stops serving when it reaches a peer, and can join as a new node", async () => {
  const { cluster, start } = await startOperated({ nodes: 4 })
  cluster.partition([1, 2, 3], [4])
  await cluster.sleep(6000)
  await operate(cluster, 1, "removenode", { host: "10.0.0.4" })
  await untilMembers(cluster, 3)
  cluster.heal()
  await cluster.sleep(10_000)
  const { admission, isBinaryOpen } = cluster.node(4).parts
  expect([admission.rejection?.why, isBinaryOpen]).toEqual(["left", false])
  await cluster.wait(start(4, { onStaleData: "replace" }))
  await untilMembers(cluster, 4)
  expect(cluster.state.nodes.map(({ node }) => node)).toEqual([1, 2, 3, 5])
})

test("a node whose own metadata marks it as given up does not serve, even without reaching a peer", async () => {
  const { cluster, start } = await startOperated()
  const { leader } = cluster.node(1).metadata
  await cluster.wait(cluster.node(leader).metadata.propose({ kind: "giveUp", node: leader, fate: "replace" }))
  await cluster.sleep(2000)
  expect(cluster.node(leader).parts.admission.rejection?.why).toBe("left")
  cluster.partition([1], [2], [3])
  await expect(cluster.wait(start(leader))).rejects.toThrow("was marked as lost")
})

test("tombstones are kept for an absent replica while the whole cluster is off", async () => {
  const { cluster, start, passDays } = await startOperated()
  await run(cluster, 1, "INSERT INTO ks.t (k, v) VALUES (1, 1)", CONSISTENCY.all)
  cluster.kill(3)
  await run(cluster, 1, "DELETE FROM ks.t WHERE k = 1")
  await passDays(5)
  for (const node of [1, 2]) cluster.kill(node)
  await passDays(6)
  await cluster.wait(Promise.all([start(1), start(2)]))
  await cluster.sleep(2000)
  await purge(cluster, 1, 2)
  await cluster.wait(start(3))
  await purge(cluster, 1, 2)
  expect(await rowsOf(cluster, 3, "t", CONSISTENCY.all)).toEqual([])
})

test("tombstones are kept for an absent replica although another one has been absent for longer", async () => {
  const { cluster, start, passDays } = await startOperated()
  await run(cluster, 1, "INSERT INTO ks.t (k, v) VALUES (1, 1)", CONSISTENCY.all)
  cluster.kill(3)
  await cluster.sleep(10_000)
  await passDays(10)
  cluster.kill(2)
  await run(cluster, 1, "DELETE FROM ks.t WHERE k = 1", CONSISTENCY.one)
  await passDays(11)
  await purge(cluster, 1)
  await cluster.wait(start(2))
  await purge(cluster, 1)
  expect(await rowsOf(cluster, 1, "t")).toEqual([])
})

test("a node replaces itself on request even if its former host id is no longer a member", async () => {
  const { cluster, start } = await startOperated({ nodes: 4 })
  const copy = copyDisk(cluster, 4)
  await cluster.wait(start(4))
  await cluster.sleep(2000)
  // First as an old copy, then as a copy from before that replacement.
  for (let times = 2; times > 0; times--) {
    restoreDisk(cluster, 4, copy)
    await cluster.sleep(3000)
    await cluster.wait(start(4, REPLACE))
    await untilMembers(cluster, 4)
  }
  expect(cluster.state.nodes.map(({ node }) => node)).toEqual([1, 2, 3, 6])
})

test("tombstones are kept for a replica whose disk is full for longer than gc_grace_seconds", async () => {
  const { cluster, passDays } = await startOperated()
  await run(cluster, 1, "ALTER TABLE ks.t WITH gc_grace_seconds = 3600")
  await run(cluster, 1, "INSERT INTO ks.t (k, v) VALUES (1, 1)", CONSISTENCY.all)
  await passDays(0.1)
  await cluster.sleep(70_000)
  await fillDisk(cluster, 3)
  await run(cluster, 1, "DELETE FROM ks.t WHERE k = 1")
  await passDays(20)
  await purge(cluster, 1, 2)
  cluster.simulation.disk(3).capacityBytes = null
  await cluster.sleep(130_000)
  expect(await rowsOf(cluster, 1, "t", CONSISTENCY.all)).toEqual([])
  expect(cluster.node(1).liveness.canStore(3)).toBe(true)
})

test("an idle node notices that its disk has room again", async () => {
  const { cluster } = await startOperated()
  await fillDisk(cluster, 3)
  for (const node of [1, 2]) await cluster.wait(cluster.node(node).hints.truncate(null))
  await cluster.sleep(20_000)
  expect(cluster.node(1).liveness.canStore(3)).toBe(false)
  cluster.simulation.disk(3).capacityBytes = null
  await cluster.sleep(20_000)
  expect(cluster.node(1).liveness.canStore(3)).toBe(true)
})

test("a copy that is kept twice gets a higher incarnation than all earlier starts", async () => {
  const { cluster, start } = await startOperated()
  const copy = copyDisk(cluster, 3)
  let previous = 0
  for (const isRestored of [true, false, true]) {
    await cluster.sleep(2000)
    if (isRestored) restoreDisk(cluster, 3, copy)
    await cluster.wait(start(3, isRestored ? { onStaleData: "keep" } : {}))
    const { incarnation } = cluster.node(3).parts.identity
    expect(incarnation).toBeGreaterThan(previous)
    previous = incarnation
  }
})
