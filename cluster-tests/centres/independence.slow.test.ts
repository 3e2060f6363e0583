// Whatever happens to the other data centres and the links to them, a centre serves its local requests at local speed, and
// keeps its views current (docs/internals/data-centres.md). Times are simulated.
import { expect } from "vitest"
import { SimulatedRandom } from "../../runtime/simulated/simulated-random.ts"
import { pick } from "../simulated/random-views.ts"
import { forSeeds } from "../simulated/seeds.ts"
import { ASYNCHRONOUS, DETECTION_MS, HomeWorld, LOCAL, type Model, VIEWS } from "./home-world.ts"

const MAX_REQUEST_MS = 100
const MAX_LAG_MS = 1000
const LAYOUTS = [
  [3, 3],
  [4, 2],
  [3, 3, 1],
  [3, 2, 3],
]
/** Each centre writes the keys and groups of its own hundred, so that its part of the views is known during a cut. */
const PER_CENTRE = 100

class Run {
  readonly #world: HomeWorld
  readonly #random: SimulatedRandom
  readonly #home: number
  readonly #own: readonly number[]
  readonly #others: readonly number[]

  constructor(world: HomeWorld, random: SimulatedRandom) {
    this.#world = world
    this.#random = random
    this.#own = pick(
      random,
      world.centres.filter(({ length }) => length >= 3),
    )
    this.#home = world.centres.indexOf(this.#own as number[])
    this.#others = world.centres.flat().filter((node) => !this.#own.includes(node))
  }

  async disturb(): Promise<void> {
    const [world, random, own, others] = [this.#world, this.#random, this.#own, this.#others]
    const { cluster } = world
    const { hub } = cluster.simulation
    const both = (delayMs: number, more = {}): void => {
      world.link(own, others, delayMs, more)
      world.link(others, own, delayMs, more)
    }
    cluster.heal()
    both(40)
    const faults = [
      () => both(200 + random.below(1500)),
      () => both(40, { dropRate: 0.3 }),
      () => both(40, { bytesPerSecond: 2000 }),
      () => cluster.partition(own, others),
      () => own.forEach((from) => others.forEach((to) => hub.cutOneWay(from, to))),
      () => own.forEach((to) => others.forEach((from) => hub.cutOneWay(from, to))),
      () =>
        others.filter((node) => cluster.isRunning(node) && random.below(3) > 0).forEach((node) => cluster.kill(node)),
      async () => {
        cluster.partition(own, others)
        await cluster.sleep(50 + random.below(450))
        cluster.heal()
      },
    ]
    await pick(random, faults)()
    await cluster.sleep(pick(random, [0, 1000, DETECTION_MS]))
  }

  async restartAtHome(): Promise<void> {
    const node = pick(this.#random, this.#own)
    this.#world.cluster.kill(node)
    await this.#world.cluster.restart(node)
    await this.#world.cluster.sleep(DETECTION_MS)
  }

  /** The other centres write too, if they can. */
  async writeAbroad(): Promise<void> {
    const [world, random] = [this.#world, this.#random]
    for (const [centre, nodes] of world.centres.entries()) {
      if (centre === this.#home || !nodes.every((node) => world.cluster.isRunning(node))) continue
      const [p, a] = [random.below(8), random.below(4)].map((value) => PER_CENTRE * centre + value)
      await world.write(p!, { a: a!, b: random.below(1000) }, pick(random, nodes))
    }
  }

  async work(): Promise<void> {
    const [world, random] = [this.#world, this.#random]
    const first = PER_CENTRE * this.#home
    for (let left = 6; left > 0; left--) {
      const row = random.below(4) === 0 ? null : { a: first + random.below(4), b: random.below(1000) }
      await this.#promptly((node) => world.write(first + random.below(8), row, node))
    }
    // This row has expired before the views are read.
    await this.#promptly((node) =>
      world.run(`INSERT INTO k.t (p, a, b) VALUES (${first + 9}, ${first}, 1) USING TTL 1`, node),
    )
    await this.#promptly((node) =>
      expect(world.run("SELECT nothing FROM k.t", node)).rejects.toThrow("Undefined column"),
    )
    await world.cluster.sleep(1000 + MAX_LAG_MS)
    await this.#expectOwnPart()
    await this.#promptly((node) => world.write(first, { a: first + random.below(4), b: random.below(1000) }, node))
    const views = world.views.map((view) => `k.${view}`).join()
    await world.run(`WAIT FOR VIEW ${views} USING CONSISTENCY LOCAL_QUORUM AND TIMEOUT 1s`, pick(random, this.#own))
    await this.#expectOwnPart()
  }

  async #expectOwnPart(): Promise<void> {
    const isOwn = (a: number): boolean => Math.floor(a / PER_CENTRE) === this.#home
    const model: Model = new Map([...this.#world.model].filter(([, { a }]) => isOwn(a)))
    for (const view of this.#world.views) {
      const lines = await this.#promptly((node) => this.#world.lines(view, node, LOCAL))
      const own = lines.filter((line) => isOwn(Number.parseInt(line)))
      expect(own, view).toEqual(VIEWS[view].lines(model).toSorted())
    }
  }

  async #promptly<T>(request: (node: number) => Promise<T>): Promise<T> {
    const { clock } = this.#world.cluster.simulation
    const startMs = clock.monotonicMs()
    const result = await request(pick(this.#random, this.#own))
    expect(clock.monotonicMs() - startMs).toBeLessThan(MAX_REQUEST_MS)
    return result
  }

  async recover(): Promise<void> {
    const { cluster } = this.#world
    const all = this.#world.centres.flat()
    this.#world.link(all, all, 0.2)
    cluster.heal()
    await cluster.wait(
      Promise.all(all.filter((node) => !cluster.isRunning(node)).map((node) => cluster.startNode(node))),
    )
    await cluster.sleep(DETECTION_MS)
  }
}

forSeeds(
  "a data centre is independent of the others",
  { all: 200, sample: [1, 2], regressions: [16] },
  async (seed) => {
    const random = new SimulatedRandom(`independence ${seed}`)
    const hasSynchronous = seed % 2 === 0
    const views = hasSynchronous ? (["sums", "plain_now", "staged_now"] as const) : ASYNCHRONOUS
    const world = await HomeWorld.start({ seed, centres: pick(random, LAYOUTS), views })
    const run = new Run(world, random)
    for (let round = 0; round < 4; round++) {
      await run.disturb()
      if (random.below(4) === 0) await run.restartAtHome()
      await run.writeAbroad()
      await run.work()
    }
    await run.recover()
    await world.expectConverged()
    if (!hasSynchronous) expect(world.derivedCrossings).toEqual([])
  },
)
