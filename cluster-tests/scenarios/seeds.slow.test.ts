import { expect, test } from "vitest"
import { belvedere } from "./command.ts"
import { sampled } from "../tiers/sample.ts"

const SEEDS = sampled(4, 300)

test(`${SEEDS} seeds over all workloads`, async () => {
  const { code, output } = await belvedere(`simulate --seeds ${SEEDS} --nodes 3..5 --faults 2`)
  expect(code, output.slice(-3000)).toBe(0)
  expect(output.match(/: ok/g)).toHaveLength(SEEDS)
})

test.each([
  ["transactions --nodes 3..5", sampled(1, 30)],
  ["operator,transactions", sampled(1, 3)],
])("the workload %s, with %i seeds", async (workload, seeds) => {
  const { code, output } = await belvedere(`simulate --workload ${workload} --seeds ${seeds}`)
  expect(code, output.slice(-3000)).toBe(0)
  expect(output.match(/: ok/g)).toHaveLength(seeds)
})

test.runIf(sampled(false, true))("the checker of transactions finds a planted bug", async () => {
  const { code, output } = await belvedere("simulate --workload transactions --nodes 3 --seeds 100", "no-view-intents")
  expect([code, output]).toEqual([1, expect.stringContaining("not strictly serializable")])
})
