// The guarantees of views at QUORUM and ALL, in data centres that derive the views on their own. Hints are off, so a replica
// that is down keeps lacking what it has missed.
import { expect, test } from "vitest"
import { CONSISTENCY } from "../../cql/errors.ts"
import { SimulatedRandom } from "../../runtime/simulated/simulated-random.ts"
import { pick, shuffled } from "../simulated/random-views.ts"
import { forSeeds } from "../simulated/seeds.ts"
import { DETECTION_MS, HomeWorld, type ViewName, keyspaceWith } from "./home-world.ts"
import { chooseReplicasOf } from "../../coordinator/reads/read-replicas.ts"
import { FULL_RANGE } from "../../data/ring/token.ts"
import { hold } from "../simulated/hold-moves.ts"
import { untilMembers } from "../simulated/members.ts"

const { quorum: QUORUM } = CONSISTENCY
const LAYOUTS = [
  [2, 2],
  [3, 3],
  [3, 2, 1],
  [3, 1, 1],
  [2, 2, 2],
]

async function runOnly(world: HomeWorld, nodes: readonly number[]): Promise<void> {
  const { cluster } = world
  for (const { node } of cluster.running) if (!nodes.includes(node)) cluster.kill(node)
  await cluster.wait(
    Promise.all(nodes.filter((node) => !cluster.isRunning(node)).map((node) => cluster.startNode(node))),
  )
  await cluster.sleep(DETECTION_MS)
}

function waitFor(world: HomeWorld, views: readonly ViewName[], node: number) {
  return world.run(`WAIT FOR VIEW ${views.map((view) => `k.${view}`).join()} USING CONSISTENCY QUORUM`, node)
}

forSeeds("any quorum sees the writes of any other after a wait", { all: 100, sample: [1, 2] }, async (seed) => {
  const random = new SimulatedRandom(`global levels ${seed}`)
  const views = ["plain", "sums", "plain_now"] as const
  const world = await HomeWorld.start({ seed, centres: LAYOUTS[seed % LAYOUTS.length]!, views, hasHints: false })
  const all = world.centres.flat()
  const anyQuorum = async (): Promise<number> => {
    const nodes = shuffled(random, all).slice(0, (all.length >> 1) + 1 + random.below(2))
    await runOnly(world, nodes)
    return pick(random, nodes)
  }
  // Each row is written once. A row that moves has the exceptions in docs/views/guarantees.md.
  for (let round = 0; round < 2; round++) {
    const writer = await anyQuorum()
    for (let p = 10 * round; p < 10 * round + 4; p++) await world.write(p, { a: random.below(3), b: p }, writer, QUORUM)
    await world.expectViews(await anyQuorum(), QUORUM, world.model, ["plain_now"])
    await waitFor(world, views, await anyQuorum())
    await world.expectViews(await anyQuorum(), QUORUM)
  }
  await runOnly(world, all)
  await world.expectConverged()
})

test("with factors of 2 and 2, one dead node fails no request at QUORUM", async () => {
  const world = await HomeWorld.start({ centres: [2, 2], views: ["plain", "plain_now"] })
  await world.write(1, { a: 1, b: 1 }, 1, QUORUM)
  await runOnly(world, [1, 2, 3])
  await world.write(1, { a: 2, b: 2 }, 3, QUORUM)
  await world.expectViews(3, QUORUM, world.model, ["plain_now"])
  await waitFor(world, ["plain"], 3)
  for (const node of [1, 3]) await world.expectViews(node, QUORUM)
})

test("a synchronous write retracts the old key in a centre whose acknowledging replicas never held it", async () => {
  const world = await HomeWorld.start({ centres: [3, 1, 1], views: ["plain_now"], hasHints: false })
  await runOnly(world, [1, 4, 5])
  await world.write(1, { a: 1, b: 1 }, 1, QUORUM)
  await runOnly(world, [1, 2, 3, 4, 5])
  await runOnly(world, [2, 3, 4])
  await world.write(1, { a: 2, b: 2 }, 2, QUORUM)
  await runOnly(world, [2, 3, 5])
  await world.expectViews(2, QUORUM)
})

test("a wait brings a stage the writes that its centre has missed", async () => {
  const world = await HomeWorld.start({ centres: [3, 1, 1], views: ["staged"], hasHints: false })
  await world.write(1, { a: 1, b: 1 }, 1, CONSISTENCY.all)
  await runOnly(world, [1, 2, 3])
  await world.write(1, { a: 1, b: 2 }, 1, QUORUM)
  await runOnly(world, [1, 2, 3, 4, 5])
  await waitFor(world, ["staged"], 4)
  for (const node of [1, 4, 5]) await world.expectViews(node, QUORUM)
})

test("a read does not merge the results of two centres, whose timestamps are unrelated", async () => {
  const world = await HomeWorld.start({ centres: [3, 3], views: ["staged"], hasHints: false })
  await world.separate()
  await world.write(1, { a: 1, b: 1 }, 1)
  await world.write(2, { a: 1, b: 2 }, 4)
  await world.heal()
  expect(await world.lines("staged", 1, QUORUM)).toEqual(["1 1"])
  expect(await world.lines("staged", 4, QUORUM)).toEqual(["1 2"])
  await world.expectConverged()
})

test("the views of a transactional table reach every centre", async () => {
  const world = await HomeWorld.start({ centres: [3, 1, 1], views: ["plain"], hasHints: false })
  await world.run("ALTER TABLE k.t WITH transactional_mode = 'full'", 1, QUORUM)
  await world.run("WAIT FOR VIEW k.plain")
  await runOnly(world, [1, 2, 3])
  await world.write(1, { a: 1, b: 1 }, 1, QUORUM)
  await runOnly(world, [1, 2, 3, 4, 5])
  await world.expectViews(4, CONSISTENCY.localOne)
})

test("a read of a stage's results avoids a centre with a damaged replica", async () => {
  const world = await HomeWorld.start({ centres: [2, 2], views: ["staged"] })
  await world.write(1, { a: 1, b: 1 })
  await world.expectConverged()
  const { damage } = world.cluster.node(2).store
  damage.mark(world.cluster.table("k", "t").id, "base", [FULL_RANGE])
  await world.cluster.simulation.run(() => world.cluster.node(1).metadata.current().damage.nodes.has(2))
  const chosen = chooseReplicasOf(
    world.cluster.node(1).parts.coordinator.clusterView,
    { sort() {} },
    world.cluster.table("k", "staged"),
    [1, 2, 3, 4],
    QUORUM,
  )
  expect(chosen).toMatchObject({ contacts: [3, 4] })
})

test("with SimpleStrategy, a local read waits for a quorum of all replicas, also while the strategy changes", async () => {
  const world = await HomeWorld.start({ centres: [2, 2], views: ["staged_now"] })
  await world.run("ALTER KEYSPACE k WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 3}")
  await untilMembers(world.cluster, 4)
  for (let p = 0; p < 10; p++) await world.write(p, { a: p, b: 1 }, 1, QUORUM)
  await expect(world.run("WAIT FOR VIEW k.staged_now USING CONSISTENCY LOCAL_QUORUM")).resolves.toBeDefined()
  hold(world.cluster)
  await world.run(`ALTER ${keyspaceWith([2, 2])}`)
  const chosen = chooseReplicasOf(
    world.cluster.node(1).parts.coordinator.clusterView,
    { sort() {} },
    world.cluster.table("k", "staged_now"),
    [1, 2, 3],
    QUORUM,
  )
  expect(chosen).toMatchObject({ required: 2 })
})
