import { expect, test } from "vitest"
import { SimulatedClock } from "../../runtime/simulated/simulated-clock.ts"
import { StateFetcher } from "./state-fetcher.ts"

test("the state is fetched from the first peer at home that is ahead, even if a remote one has reported earlier", async () => {
  const [clock, asked] = [new SimulatedClock(), [] as number[]]
  const fetcher = new StateFetcher({
    clock,
    epoch: () => 1,
    isAtHome: (peer) => peer <= 3,
    isApplying: () => false,
    ask: (peer) => asked.push(peer),
    install: async () => undefined,
  })
  for (const peer of [4, 2, 3, 5]) fetcher.onPeerAhead(peer, 2)
  await clock.run(() => asked.length > 0)
  expect(asked).toEqual([2])
})
