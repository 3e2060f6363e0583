import { expect, test } from "vitest"
import { belvedere, testSimulation } from "./command.ts"
import { sampled } from "../tiers/sample.ts"

// The seeds take the eight default workloads in turn.
testSimulation("--nodes 3..5 --faults 2", 40, 300)
testSimulation("--workload transactions --nodes 3..5", 5, 30)
testSimulation("--workload operator,transactions", 1, 3)

test.runIf(sampled(false, true))("the checker of transactions finds a planted bug", async () => {
  const { code, output } = await belvedere("simulate --workload transactions --nodes 3 --seeds 100", "no-view-intents")
  expect([code, output]).toEqual([1, expect.stringContaining("not strictly serializable")])
})
