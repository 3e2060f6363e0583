import { expect, test } from "vitest"
import { belvedere } from "./command.ts"

test("300 seeds over all workloads", async () => {
  const { code, output } = await belvedere("simulate --seeds 300 --nodes 3..5 --faults 2")
  expect(code, output.slice(-3000)).toBe(0)
  expect(output.match(/: ok/g)).toHaveLength(300)
})

test.each([
  ["transactions --nodes 3..5", 30],
  ["operator,transactions", 3],
])("the workload %s, with %i seeds", async (workload, seeds) => {
  const { code, output } = await belvedere(`simulate --workload ${workload} --seeds ${seeds}`)
  expect(code, output.slice(-3000)).toBe(0)
  expect(output.match(/: ok/g)).toHaveLength(seeds)
})

test("the checker of transactions finds a planted bug", async () => {
  const { code, output } = await belvedere("simulate --workload transactions --nodes 3 --seeds 100", "no-view-intents")
  expect([code, output]).toEqual([1, expect.stringContaining("not strictly serializable")])
})
