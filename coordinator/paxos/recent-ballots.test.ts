import { expect, test } from "vitest"
import { createSimulation } from "../../runtime/simulated/simulation.ts"
import { RecentBallots } from "./recent-ballots.ts"

test("a ballot is unused if it was promised recently and nothing was accepted under it", async () => {
  const simulation = createSimulation(1)
  const recent = new RecentBallots(simulation.clock)
  const [one, two, never] = [
    { micros: 5, node: 1 },
    { micros: 5, node: 2 },
    { micros: 6, node: 1 },
  ]
  recent.promised(one)
  recent.promised(two)
  recent.accepted(two)
  recent.promised(two)
  expect([one, two, never].map((ballot) => recent.isUnused(ballot))).toEqual([true, false, false])
  await simulation.run(11_000)
  recent.accepted(one)
  expect(recent.isUnused(one)).toBe(false)
  recent.promised(never)
  await simulation.run(60_000)
  expect(recent.isUnused(never), "evicted: no ballot is known").toBe(false)
})
