import { expect, test } from "vitest"
import { createSimulation } from "../../runtime/simulated/simulation.ts"
import { WriteTimestamps } from "../requests/write-timestamps.ts"
import { ballotText } from "./ballot.ts"
import { Ballots } from "./ballots.ts"

test("a future ballot is outbid without moving other ballots, and never twice with the same ballot", () => {
  const { clock, random } = createSimulation(1)
  const ballots = new Ballots(new WriteTimestamps(clock), 1, random)
  const future = { micros: clock.nowMicros() + 86_400e6, node: 2 }
  const made = [future, future, null, future, null].map((newest) => ballots.next(newest))
  expect(made.map(({ micros }) => micros > future.micros)).toEqual([true, true, false, true, false])
  expect(made[4]?.micros).toBeLessThan(clock.nowMicros() + 10)
  expect(new Set(made.map(ballotText)).size).toBe(made.length)
})

test("each ballot is later than the rival's ballot that beat the last one", () => {
  const { clock, random } = createSimulation(1)
  const [first, second] = [1, 2].map((node) => new Ballots(new WriteTimestamps(clock), node, random))
  let newest = first!.next(null)
  for (const proposer of [second, first, second, first]) {
    const ballot = proposer!.next(newest)
    expect(ballot.micros).toBeGreaterThan(newest.micros)
    newest = ballot
  }
})
