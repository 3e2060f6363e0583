import { expect, test } from "vitest"
import { createSimulation } from "../../runtime/simulated/simulation.ts"
import { RequestDeduplicator } from "./request-deduplicator.ts"

test("a duplicate is detected for at least ten seconds, and the request is forgotten after twenty", async () => {
  const simulation = createSimulation(1)
  const taken = new RequestDeduplicator(simulation.clock)
  for (let second = 0; second < 50; second++) {
    await simulation.run(second * 1000)
    expect(taken.take(1, second)).toBe(true)
    expect(taken.take(2, second), "another node's").toBe(true)
    for (let ago = 0; ago <= Math.min(second, 9); ago++) expect(taken.take(1, second - ago), `${ago} s ago`).toBe(false)
  }
  await simulation.run(70_000)
  expect(taken.take(1, 49)).toBe(true)
})
