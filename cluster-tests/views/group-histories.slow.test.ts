// Runs random histories of aggregate views (group-history.ts). Only a few seeds run by default; set
// SIMULATION_SEEDS=5000 for more.
import { expect } from "vitest"
import { GroupHistory } from "./group-history.ts"
import { forSeeds } from "../simulated/seeds.ts"

forSeeds("aggregates after a random history", 3, async (_seed, environment) => {
  const history = await GroupHistory.start(environment)
  await history.run(6000)
  await history.check()
  expect(history.recounts).toBeGreaterThan(0)
})
