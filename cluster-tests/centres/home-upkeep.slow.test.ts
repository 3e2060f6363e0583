// Builds, scrubs, repairs and streaming of views that stay in their data centre, and the changes that begin and end that.
import { expect, test, vi } from "vitest"
import { CONSISTENCY } from "../../cql/errors.ts"
import { ALL_BUCKETS } from "../../coordinator/cluster/ring-buckets.ts"
import { hold } from "../simulated/hold-moves.ts"
import { operate, startOperation, untilMembers } from "../simulated/members.ts"
import { downgradeAll } from "../simulated/previous-release.ts"
import { ASYNCHRONOUS, DETECTION_MS, HomeWorld, keyspaceWith } from "./home-world.ts"
import { NodeCoordinator } from "../../coordinator/node-coordinator.ts"

const LOCAL_WAIT = "WAIT FOR ALL VIEWS IN KEYSPACE k USING CONSISTENCY LOCAL_QUORUM"

async function fill(world: HomeWorld, round = 0, node = 1): Promise<void> {
  for (let p = 0; p < 20; p++) await world.write(p, { a: (p + round) % 4, b: p + round }, node)
}

async function killCentre(world: HomeWorld, centre: number): Promise<void> {
  for (const node of world.centres[centre]!) world.cluster.kill(node)
  await world.cluster.sleep(DETECTION_MS)
}

async function startCentre({ cluster, centres }: HomeWorld, centre: number): Promise<void> {
  await cluster.wait(Promise.all(centres[centre]!.map((node) => cluster.startNode(node))))
  await cluster.sleep(DETECTION_MS)
}

test("views are built for local readers while another centre is dead", async () => {
  const world = await HomeWorld.start({ centres: [3, 2], views: [] })
  await fill(world)
  await killCentre(world, 1)
  for (const view of ASYNCHRONOUS) await world.create(view)
  await world.run(LOCAL_WAIT)
  await world.expectViews(2, CONSISTENCY.localOne, world.model, ASYNCHRONOUS)
  expect((await world.run("SELECT * FROM k.plain")).warnings ?? []).toEqual([])
  await expect(world.lines("sums", 1, CONSISTENCY.one)).rejects.toThrow("cannot be read until it is built")
  await startCentre(world, 1)
  await world.run(LOCAL_WAIT, 4)
  await world.expectViews(4, CONSISTENCY.localOne, world.model, ASYNCHRONOUS)
  expect(world.derivedCrossings).toEqual([])
})

test("no build waits for a centre without replicas", async () => {
  const world = await HomeWorld.start({ centres: [3, 1], factors: [3], views: [] })
  await fill(world)
  await killCentre(world, 1)
  await world.create("plain_now")
  await world.run("CREATE MATERIALIZED VIEW k.sums REFRESH ON DEMAND AS SELECT a, sum(b) AS total FROM k.t GROUP BY a")
  await world.run("WAIT FOR VIEW k.plain_now, k.sums")
  await world.expectViews(1, CONSISTENCY.quorum, world.model, ["plain_now", "sums"])
  expect(world.cluster.state.viewJobs?.refreshed).toHaveProperty(String(world.cluster.table("k", "sums").id))
})

test("a centre scrubs its dirty ranges while another is dead", async () => {
  const world = await HomeWorld.start({ centres: [3, 2], views: ["plain"] })
  await fill(world)
  await killCentre(world, 1)
  await world.session.writeBypassingViews("UPDATE k.t SET a = 9 WHERE p = 1")
  world.model.set(1, { a: 9, b: 1 })
  const { dirty } = world.cluster.node(2).parts.views
  await world.cluster.wait(dirty.suspect(world.cluster.table("k", "plain").id, ALL_BUCKETS))
  await world.cluster.simulation.run(() => dirty.views.length === 0, { maxMs: 60_000 })
  for (const node of [1, 2, 3]) await world.expectViews(node, CONSISTENCY.localOne)
})

test("a repair leaves the result tables of other centres alone, and lets each centre purge its own", async () => {
  const world = await HomeWorld.start({ centres: [3, 2], views: ["staged"] })
  await fill(world)
  await world.expectConverged()
  const result = world.cluster
    .node(1)
    .metadata.current()
    .schema.tableById(world.cluster.table("k", "staged").view!.baseTable)!
  const contents = async () => [await world.cluster.contents(1, result), await world.cluster.contents(4, result)]
  const before = await contents()
  expect(before[0]).not.toEqual(before[1])
  for (const node of [1, 4]) {
    const { repairs } = world.cluster.node(node).parts
    for (const session of repairs.sessions({ tables: [result], isPrimary: false, range: null }))
      expect(await world.cluster.wait(repairs.repair(session, { isFull: true, isSlow: false }))).toBe(0)
    expect(world.cluster.node(node).parts.purging.proofs.provenBefore(result)).toBeGreaterThan(0)
  }
  expect(await contents()).toEqual(before)
})

test("a node that joins streams views from its own centre", async () => {
  const world = await HomeWorld.start({ centres: [2, 2], views: ["staged"] })
  await fill(world)
  world.centres[0]!.push(5)
  using single = vi.spyOn(NodeCoordinator.prototype, "readFrom")
  using merged = vi.spyOn(NodeCoordinator.prototype, "reconcile")
  await world.cluster.wait(world.cluster.startNode(5))
  await untilMembers(world.cluster, 5)
  const { coordinator } = world.cluster.node(5).parts
  const ofViews = [single, merged].flatMap(({ mock }) =>
    mock.calls.filter(([{ table }], at) => table.kind === "view" && mock.contexts[at] === coordinator),
  )
  expect(new Set(ofViews.flatMap(([, nodes]) => nodes.map((node) => world.centreOf(node))))).toEqual(new Set([0]))
  await world.expectConverged()
})

test("a centre that loses its only replica takes its views from another, and scrubs them", async () => {
  const world = await HomeWorld.start({ centres: [3, 2], factors: [3, 1], views: ["plain"] })
  await fill(world)
  await world.expectConverged()
  world.cluster.kill(5)
  await world.cluster.sleep(DETECTION_MS)
  const release = hold(world.cluster, "switch")
  const removed = startOperation(world.cluster, 1, "removenode", { host: "10.0.0.5" })
  await world.cluster.simulation.run(() => world.cluster.node(4).metadata.current().move?.step === "switch")
  await world.expectViews(4, CONSISTENCY.localOne)
  release()
  await world.cluster.wait(removed)
  await world.expectConverged()
})

test("a centre is added and another removed under writes", async () => {
  const world = await HomeWorld.start({ centres: [3, 2, 2], factors: [3, 2] })
  await fill(world)
  for (const [round, factors] of [
    [3, 2, 2],
    [3, 0, 2],
  ].entries()) {
    const release = hold(world.cluster)
    await world.run(`ALTER ${keyspaceWith(factors)}`)
    await fill(world, round + 1)
    await world.run(LOCAL_WAIT)
    await world.expectViews(1)
    await world.run("WAIT FOR VIEW k.plain USING CONSISTENCY QUORUM")
    release()
    await untilMembers(world.cluster, 7)
    await fill(world, round + 2, 6)
    await world.expectConverged()
    world.crossed.clear()
    await fill(world, round + 3, 6)
    await world.run(LOCAL_WAIT, 6)
    expect(world.derivedCrossings).toEqual([])
  }
})

test("a view that becomes synchronous gets the writes that a centre has missed", async () => {
  const world = await HomeWorld.start({ centres: [3, 1, 1], views: ["plain"], hasHints: false })
  await world.separate()
  await world.write(1, { a: 1, b: 1 }, 1, CONSISTENCY.quorum)
  await world.heal()
  world.cluster.kill(5)
  await world.run("ALTER MATERIALIZED VIEW k.plain WITH synchronous_updates = true")
  await world.run(LOCAL_WAIT)
  await world.cluster.restart(5)
  await world.cluster.sleep(DETECTION_MS)
  await world.run("WAIT FOR VIEW k.plain USING CONSISTENCY QUORUM", 4)
  await world.expectViews(4, CONSISTENCY.quorum)
  await world.cluster.sleep(DETECTION_MS)
  await world.expectViews(4, CONSISTENCY.localOne)
})

test("the upgrade removes the entries that only another centre would have retracted", async () => {
  const world = await HomeWorld.start({ centres: [3, 2], hasHints: false })
  const releases = await downgradeAll(world.cluster)
  await fill(world)
  // The view updates of these writes reach east after the cut, but the writes themselves never do.
  await world.separate()
  for (const p of [1, 2]) await world.write(p, { a: 7, b: 7 }, 4)
  await world.heal()
  expect(await world.lines("plain", 1)).toContain("7 1 7")
  // One retraction is still pending for east when the gate opens.
  const restores = [1, 2, 3].map((node) => world.session.starve(node))
  await world.write(1, { a: 8, b: 8 }, 4)
  releases.clear()
  world.cluster.kill(5)
  await world.cluster.restart(5)
  await world.cluster.simulation.run(
    () => world.cluster.running.every(({ metadata }) => metadata.current().isUpgraded),
    { maxMs: 60_000 },
  )
  await world.write(2, { a: 8, b: 8 }, 4)
  for (const restore of restores) restore()
  await world.cluster.sleep(DETECTION_MS)
  for (const node of [1, 4]) await world.expectViews(node)
  await world.expectConverged()
})

test("a rebuild from another centre restores a view, and has it scrubbed", async () => {
  const world = await HomeWorld.start({ centres: [3, 2], factors: [3, 1], views: ["plain"] })
  await fill(world)
  await world.expectConverged()
  const { store, parts } = world.cluster.node(4)
  await world.cluster.wait(store.truncate(world.cluster.table("k", "plain").id))
  await operate(world.cluster, 4, "rebuild", { datacenter: "east" })
  expect(parts.views.dirty.views).toHaveLength(1)
  await world.expectViews(4, CONSISTENCY.localOne)
})

test("a centre whose view replica is stuck bounds its backlog, and does not slow the other centre's writes", async () => {
  const world = await HomeWorld.start({ centres: [2, 2], views: ["plain"], maxPendingViewUpdates: 20 })
  const restore = world.session.starve(4)
  for (let p = 0; p < 100; p++) {
    await world.write(p, { a: p, b: p })
    await world.cluster.sleep(10)
  }
  expect(world.cluster.node(3).parts.views.pending).toBeLessThan(30)
  expect(world.cluster.node(1).parts.viewPressure.throttled).toBe(0)
  restore()
  await world.cluster.converged("k", "t")
  await world.expectConverged()
})
