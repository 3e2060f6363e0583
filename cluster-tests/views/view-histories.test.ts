// Runs random histories of clusters with views (view-history.ts). Only a few seeds run by default; set
// SIMULATION_SEEDS=5000 for more.
import { expect, test } from "vitest"
import type { Random } from "../../runtime/random.ts"
import { SimulatedRandom } from "../../runtime/simulated/simulated-random.ts"
import { Environment } from "../../simulation/cluster/environment.ts"
import { forSeeds } from "../simulated/seeds.ts"
import { type HistoryOptions, SHAPES, ViewHistory } from "./view-history.ts"

function optionsOf(random: Random): HistoryOptions {
  const shapes = SHAPES.map((shape) => ({ shape, at: random.float() }))
    .toSorted((a, b) => a.at - b.at)
    .slice(0, 1 + random.below(3))
    .map(({ shape }) => shape)
  return {
    shapes,
    lateShapes: random.below(3) === 0 ? 1 : 0,
    runMs: 4000 + random.below(6000),
    clients: 1 + random.below(3),
    keyType: random.below(3) === 0 ? "decimal" : "text",
  }
}

forSeeds("views after a random history", { all: 6, sample: [1, 2] }, async (seed, environment) => {
  const history = await ViewHistory.start(environment, optionsOf(new SimulatedRandom(`history ${seed}`)))
  await history.run()
  try {
    await history.check()
  } catch (error) {
    if (error instanceof Error && process.env["SIMULATION_SEED"] !== undefined)
      error.message += `\n${history.statements.join("\n")}`
    throw error
  }
  expect(history.acknowledged).toBeGreaterThan(0)
})

test("the oracle keeps a live row that follows range tombstones in a local read", async () => {
  const history = await ViewHistory.start(new Environment(700032), optionsOf(new SimulatedRandom("history 700032")))
  await history.run()
  await history.check()
  expect(history.acknowledged).toBeGreaterThan(0)
})
