// Tests that a node with stale data is rejected as soon as it reaches a peer. That covers an old copy of a disk, a
// removed node, and a replica that was down or unable to store writes for longer than tombstones are kept.
// @module-tag bulk
import { expect, test, vi } from "vitest"
import { OWN_FEATURE_LEVEL } from "../../coordinator/cluster/features.ts"
import { CONSISTENCY } from "../../cql/errors.ts"
import type { SimulatedCluster } from "../../simulation/cluster/cluster.ts"
import { type OperatedCluster, copyDisk, restoreDisk, startOperated } from "./disk-copies.ts"
import { operate, rowsOf, run, untilMembers } from "./members.ts"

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

async function purge(cluster: SimulatedCluster, ...nodes: number[]): Promise<void> {
  for (const node of nodes)
    for (const verb of ["flush", "compact"]) await operate(cluster, node, verb, { keyspace: "ks" })
}

async function fillDisk(cluster: SimulatedCluster, node: number): Promise<void> {
  await run(cluster, 1, "CREATE TABLE ks.filler (k int PRIMARY KEY, pad text)")
  cluster.simulation.disk(node).capacityBytes = 0
  // Use up the space that the commit log has already allocated.
  for (const size of [60_000, 1000, 10]) {
    for (let k = 0; k < 100; k++)
      await run(cluster, 1, `INSERT INTO ks.filler (k, pad) VALUES (${k}, '${"x".repeat(size)}')`)
  }
}

test("an old copy whose network comes up late is rejected, however long and often it has run alone", async () => {
  const { cluster, start, restarts } = await withOldCopy()
  cluster.partition([1, 2], [3])
  for (let k = 10; k < 14; k++) {
    await cluster.wait(start(3))
    await run(cluster, 3, `INSERT INTO ks.t (k, v) VALUES (${k}, 0)`, CONSISTENCY.one)
    await cluster.sleep(25_000)
  }
  expect(cluster.node(3).parts.diskAge.own).toBeGreaterThan(cluster.node(2).parts.peerAges.heardOf(3)!.age)
  cluster.heal()
  await cluster.sleep(5000)
  expect([cluster.node(1).liveness.isAlive(3), cluster.node(3).parts.isBinaryOpen, restarts]).toEqual([
    false,
    false,
    [3],
  ])
  await cluster.wait(start(3))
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
  await cluster.wait(start(3))
  await untilMembers(cluster, 3)
  expect(cluster.state.nodes.map(({ node }) => node)).toEqual([1, 2, 4])
  expect(await rowsOf(cluster, 3, "t", CONSISTENCY.one)).toEqual(["1 1"])
})

test("a node that replaces its stale data keeps its data centre and rack", async () => {
  const { cluster, start } = await withOldCopy()
  const { dataCenter, rack } = cluster.state.nodes[2]!
  await cluster.wait(start(3, { dataCenter: "other", rack: "other" }))
  await untilMembers(cluster, 3)
  expect(cluster.state.nodes[2]).toMatchObject({ node: 4, dataCenter, rack })
})

test("a peer that is down still counts as upgraded after a restart", async () => {
  const { cluster, start } = await startOperated()
  await cluster.sleep(12_000)
  cluster.kill(3)
  await cluster.wait(start(1))
  expect(cluster.node(1).parts.featureLevelOf(3)).toBe(OWN_FEATURE_LEVEL)
})

/** Makes node 3 count as stale while it runs, and then lets it be accepted again. */
async function refuseAndAccept(cluster: SimulatedCluster): Promise<void> {
  const { admission } = cluster.node(3).parts
  const refusal = vi
    .spyOn(admission, "rejection", "get")
    .mockReturnValue({ why: "left", remedy: "wait", reason: "stale" })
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

test("an old copy does not serve while another node is down, unless the operator keeps it", async () => {
  const { cluster, start } = await withOldCopy()
  cluster.kill(2)
  await expect(cluster.wait(start(3))).rejects.toThrow(
    /old copy: 10\.0\.0\.1:7000 .* other nodes are down.*--on-stale-data keep/,
  )
  await cluster.wait(start(3, { onStaleData: "keep" }))
  await cluster.sleep(5000)
  await run(cluster, 3, "CREATE TABLE ks.more (k int PRIMARY KEY)")
  await cluster.wait(start(3))
  await run(cluster, 3, "CREATE TABLE ks.still_more (k int PRIMARY KEY)")
  expect(cluster.state.nodes.map(({ node }) => node)).toEqual([1, 2, 3])
})

test("a node that was removed while partitioned stops serving when it reaches a peer, and can join as a new node", async () => {
  const { cluster, start, restarts } = await startOperated({ nodes: 4 })
  cluster.partition([1, 2, 3], [4])
  await cluster.sleep(6000)
  await operate(cluster, 1, "removenode", { host: "10.0.0.4" })
  await untilMembers(cluster, 3)
  cluster.heal()
  await cluster.sleep(10_000)
  const { admission, isBinaryOpen } = cluster.node(4).parts
  expect([admission.rejection?.why, isBinaryOpen, restarts]).toEqual(["left", false, []])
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

test("a node that was partitioned for longer than tombstones are kept is rejected without a restart; the majority is not", async () => {
  const { cluster, start, restarts, passDays } = await startOperated()
  await run(cluster, 1, "INSERT INTO ks.t (k, v) VALUES (1, 1)", CONSISTENCY.all)
  cluster.partition([1, 2], [3])
  await cluster.sleep(10_000)
  await run(cluster, 1, "DELETE FROM ks.t WHERE k = 1")
  await passDays(11)
  await purge(cluster, 1, 2)
  cluster.heal()
  await cluster.sleep(130_000)
  expect([restarts, await rowsOf(cluster, 1, "t")]).toEqual([[3], []])
  await cluster.wait(start(3))
  expect(await rowsOf(cluster, 3, "t", CONSISTENCY.all)).toEqual([])
})

test("a return that is too short for a repair does not end an absence; a repair does", async () => {
  for (const [stayMs, members] of [
    [6000, [1, 2, 4]],
    [200_000, [1, 2, 3]],
  ] as const) {
    const { cluster, start, passDays } = await startOperated()
    for (const days of [8, 3]) {
      cluster.kill(3)
      await cluster.sleep(10_000)
      await passDays(days)
      await cluster.wait(start(3))
      if (stayMs > 6000) await operate(cluster, 1, "repair", { keyspace: "ks" })
      else for (const { parts } of cluster.running) parts.repairSchedule?.stop()
      await cluster.sleep(stayMs)
    }
    expect(cluster.state.nodes.map(({ node }) => node)).toEqual(members)
  }
})

test("a node that only one peer could not reach is not absent", async () => {
  const { cluster } = await startOperated()
  const [one, other] = [1, 2, 3].filter((node) => node !== cluster.node(1).metadata.leader) as [number, number]
  cluster.simulation.hub.cut(one, other)
  await cluster.sleep(10_000)
  for (let left = 20 * 86_400; left > 0; left -= 50) for (const { parts } of cluster.running) parts.attendance.tick(50)
  cluster.heal()
  await cluster.sleep(5000)
  expect([cluster.isStable, cluster.running.map(({ parts }) => parts.admission.rejection)]).toEqual([
    true,
    [null, null, null],
  ])
})

test("two nodes that count each other as absent do not reject each other forever", async () => {
  const { cluster, start, restarts } = await startOperated()
  const [one, other] = [1, 2, 3].filter((node) => node !== cluster.node(1).metadata.leader) as [number, number]
  cluster.simulation.hub.cut(one, other)
  await cluster.sleep(10_000)
  for (const { parts } of cluster.running) parts.attendance.tick(10 * 86_400)
  cluster.heal()
  await cluster.sleep(10_000)
  expect(restarts).toHaveLength(1)
  await cluster.wait(start(restarts[0]!))
  await untilMembers(cluster, 3)
  expect(await rowsOf(cluster, one, "t", CONSISTENCY.all)).toEqual([])
})

test("tombstones are kept for an absent replica through time that does not count as absence, as when the whole cluster is off", async () => {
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

test("tombstones are kept for an absent replica although another one has exceeded the absence limit", async () => {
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

test("an old copy does not replace itself while another node cannot store writes", async () => {
  const { cluster, start } = await startOperated()
  const copy = copyDisk(cluster, 3)
  await cluster.wait(start(3))
  await fillDisk(cluster, 2)
  await cluster.sleep(2000)
  restoreDisk(cluster, 3, copy)
  await expect(cluster.wait(start(3))).rejects.toThrow("other nodes are down")
})

test("--on-stale-data keep does not forgive a later absence", async () => {
  const { cluster, start, restarts, passDays } = await startOperated()
  await cluster.wait(start(3, { onStaleData: "keep" }))
  cluster.partition([1, 2], [3])
  await cluster.sleep(10_000)
  await passDays(11)
  for (const node of [1, 2]) await cluster.wait(start(node))
  cluster.heal()
  await cluster.sleep(10_000)
  expect(restarts).toEqual([3])
})

test("a node replaces itself on request even if its former host id is no longer a member", async () => {
  const { cluster, start } = await startOperated({ nodes: 4 })
  const copy = copyDisk(cluster, 4)
  await cluster.wait(start(4))
  await cluster.sleep(2000)
  // First as an old copy, then as a copy from before that replacement.
  for (const config of [{}, { onStaleData: "replace" }] as const) {
    restoreDisk(cluster, 4, copy)
    await cluster.sleep(3000)
    await cluster.wait(start(4, config))
    await untilMembers(cluster, 4)
  }
  expect(cluster.state.nodes.map(({ node }) => node)).toEqual([1, 2, 3, 6])
})

test("tombstones are kept for a replica whose disk is full for longer than gc_grace_seconds", async () => {
  const { cluster, restarts, passDays } = await startOperated()
  await run(cluster, 1, "ALTER TABLE ks.t WITH gc_grace_seconds = 3600")
  await run(cluster, 1, "INSERT INTO ks.t (k, v) VALUES (1, 1)", CONSISTENCY.all)
  await passDays(0.1)
  await cluster.sleep(70_000)
  await fillDisk(cluster, 3)
  await run(cluster, 1, "DELETE FROM ks.t WHERE k = 1")
  await passDays(2)
  await purge(cluster, 1, 2)
  cluster.simulation.disk(3).capacityBytes = null
  await cluster.sleep(130_000)
  expect([restarts, await rowsOf(cluster, 1, "t", CONSISTENCY.all)]).toEqual([[], []])
  expect(cluster.node(1).parts.isPresent(3)).toBe(true)
})

test("a replica whose disk is full for longer than tombstones are kept serves nothing until its data is replaced", async () => {
  const { cluster, start, restarts, passDays } = await startOperated()
  await run(cluster, 1, "INSERT INTO ks.t (k, v) VALUES (1, 1)", CONSISTENCY.all)
  await fillDisk(cluster, 3)
  await run(cluster, 1, "DELETE FROM ks.t WHERE k = 1")
  await passDays(11)
  await purge(cluster, 1, 2)
  expect([cluster.node(1).liveness.isAlive(3), cluster.node(3).parts.isBinaryOpen, restarts]).toEqual([
    false,
    false,
    [],
  ])
  cluster.simulation.disk(3).capacityBytes = null
  await cluster.sleep(130_000)
  expect([restarts, await rowsOf(cluster, 1, "t")]).toEqual([[3], []])
  await cluster.wait(start(3))
  expect(await rowsOf(cluster, 3, "t", CONSISTENCY.all)).toEqual([])
})

test("a stale node does not replace itself on the report of a peer that has since died", async () => {
  const { cluster, restarts, passDays } = await startOperated()
  await fillDisk(cluster, 3)
  await passDays(11)
  expect(cluster.node(3).parts.admission.rejection?.remedy).toBe("replace")
  cluster.kill(1)
  await cluster.sleep(5000)
  cluster.simulation.disk(3).capacityBytes = null
  await cluster.sleep(10_000)
  expect([restarts, cluster.node(3).parts.admission.rejection?.remedy]).toEqual([[], "wait"])
})

test("a stale node does not replace itself while the others have no leader to admit it", async () => {
  const { cluster, start } = await withOldCopy()
  for (const { metadata } of cluster.running) vi.spyOn(metadata, "leader", "get").mockReturnValue(0)
  await expect(cluster.wait(start(3))).rejects.toThrow("does not replace itself")
})

test("an idle node notices that its disk has room again", async () => {
  const { cluster } = await startOperated()
  await fillDisk(cluster, 3)
  for (const node of [1, 2]) await cluster.wait(cluster.node(node).hints.truncate(null))
  await cluster.sleep(20_000)
  expect(cluster.node(1).parts.isPresent(3)).toBe(false)
  cluster.simulation.disk(3).capacityBytes = null
  await cluster.sleep(20_000)
  expect(cluster.node(1).parts.isPresent(3)).toBe(true)
})
