// Runs random histories (group-history.ts) of views with statistical aggregates, and with arguments and conditions that
// an expiring cell can make non-null or true.
import { expect } from "vitest"
import { GroupHistory } from "./group-history.ts"
import { forSeeds } from "../simulated/seeds.ts"

forSeeds("SQL aggregates after a random history", 3, async (_seed, environment) => {
  const history = await GroupHistory.start(environment, true)
  await history.run(6000)
  await history.check()
  expect(history.recounts).toBeGreaterThan(0)
})
