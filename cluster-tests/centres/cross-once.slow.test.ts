// Hints and the data of a new centre cross the link once. Rows are counted by a marker in their text.
import { expect, test } from "vitest"
import { CONSISTENCY } from "../../cql/errors.ts"
import { DEFAULT_SIZES } from "../../data/support/internal-sizes.ts"
import { SimulatedRandom } from "../../runtime/simulated/simulated-random.ts"
import { untilMembers } from "../simulated/members.ts"
import { forSeeds } from "../simulated/seeds.ts"
import { DETECTION_MS, HomeWorld, keyspaceWith } from "./home-world.ts"

const ROWS = 200
const BLOCKS = { ...DEFAULT_SIZES, streamBlocksFromBytes: 1 }

async function fill(world: HomeWorld, first = 0): Promise<void> {
  for (let p = first; p < first + ROWS; p++) {
    await world.run(
      `INSERT INTO k.t (p, a, b, note) VALUES (${p}, ${p % 5}, ${p}, '<row>') USING TTL 86400`,
      1 + (p % 3),
    )
    world.model.set(p, { a: p % 5, b: p })
  }
}

/** Returns a function that tells how often each row has crossed on average since this call. */
function countCopies(world: HomeWorld): () => number {
  let copies = 0
  world.cluster.simulation.trace.message = (_time, from, to, _lane, bytes) => {
    if (world.centreOf(from) !== world.centreOf(to))
      copies += Buffer.from(bytes).toString("latin1").split("<row>").length - 1
  }
  return () => copies / ROWS
}

async function expectRowsOn(world: HomeWorld, nodes: readonly number[]): Promise<void> {
  for (const node of nodes) {
    const rows = await world.session.rows("SELECT p FROM k.t", { consistency: CONSISTENCY.localOne }, node)
    expect(rows, `node ${node}`).toHaveLength(world.model.size)
  }
}

async function untilNoHints({ cluster }: HomeWorld, peers: readonly number[]): Promise<void> {
  const isPending = (): boolean =>
    cluster.running.some(({ hints }) => peers.some((peer) => hints.pendingBytes(peer) > 0))
  await cluster.simulation.run(() => !isPending(), { maxMs: 120_000 })
}

test("the hints of a cut cross once", async () => {
  // The first batch for the first replica that comes up is not shared yet.
  const world = await HomeWorld.start({ centres: [3, 3], views: [], sizes: { ...DEFAULT_SIZES, hintBatch: 4 } })
  world.link([1, 2, 3], [4, 5, 6], 40)
  await world.separate()
  await fill(world)
  const copies = countCopies(world)
  world.cluster.heal()
  await untilNoHints(world, [4, 5, 6])
  expect(copies()).toBeLessThan(1.5)
  await expectRowsOn(world, [4, 5, 6])
})

test("a replica that cannot take a shared hint keeps its own, and holds back no other replica's", async () => {
  const world = await HomeWorld.start({ centres: [3, 3], views: [] })
  await world.separate()
  await fill(world)
  world.cluster.heal()
  await world.cluster.simulation.run(
    () => world.crossed.has("forward") && world.cluster.node(1).parts.coordinator.inFlight > 0,
  )
  world.cluster.kill(6)
  await untilNoHints(world, [4, 5])
  await expectRowsOn(world, [4, 5])
  await world.cluster.restart(6)
  await untilNoHints(world, [6])
  await expectRowsOn(world, [6])
})

test("a new centre fetches each row once", async () => {
  const world = await HomeWorld.start({ centres: [3, 3], factors: [3], views: [] })
  await fill(world)
  const copies = countCopies(world)
  await world.run(`ALTER ${keyspaceWith([3, 3])}`)
  await untilMembers(world.cluster, 6)
  expect(copies()).toBe(1)
  await expectRowsOn(world, [4, 5, 6])
})

forSeeds(
  "a new centre gets every row although its nodes crash and the schema changes",
  { all: 100, sample: [2] },
  async (seed) => {
    const random = new SimulatedRandom(`new centre ${seed}`)
    const views = seed % 4 < 2 ? (["plain", "staged"] as const) : []
    const sizes = seed % 2 === 0 ? BLOCKS : DEFAULT_SIZES
    const world = await HomeWorld.start({ seed, sizes, centres: [3, 3], factors: [3], views, hasHints: false })
    const { cluster } = world
    await fill(world)
    world.link([1, 2, 3], [4, 5, 6], 10 + random.below(100))
    await world.run(`ALTER ${keyspaceWith([3, 3])}`)
    for (let round = 0; round < 3; round++) {
      await cluster.sleep(random.below(1500))
      if (random.below(3) === 0) await world.run(`CREATE TABLE k.more${round} (p int PRIMARY KEY)`)
      const node = 4 + random.below(3)
      cluster.powerLoss(node)
      await cluster.sleep(random.below(2) * DETECTION_MS)
      await cluster.restart(node)
    }
    await cluster.simulation.run(() => cluster.state.move === null, { maxMs: 300_000 })
    await cluster.sleep(DETECTION_MS)
    await expectRowsOn(world, [4, 5, 6])
    if (views.length > 0) await world.expectConverged()
  },
)
