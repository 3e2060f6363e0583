import { expect, test } from "vitest"
import { SimulatedClock } from "../../runtime/simulated/simulated-clock.ts"
import { MetadataLease } from "./metadata-lease.ts"

/** How long cqlsh waits for the two queries that its driver sends at once when it connects. */
const CONNECT_TIMEOUT_MS = 5000

/** A node that receives a peer's heartbeats, and is cut off from the leader until `healedAtMs` of simulated time. */
function cutOffFromLeader(healedAtMs: number): { clock: SimulatedClock; lease: MetadataLease } {
  const clock = new SimulatedClock()
  const lease: MetadataLease = new MetadataLease({
    clock,
    firstRequestId: 1,
    epoch: () => 1,
    leader: () => 2,
    missesChanges: () => false,
    missesChangesAtHome: () => false,
    home: { isReachable: false, highestEpoch: async () => null },
    isOnlyMember: () => false,
    mayLapse: () => false,
    isAnyPeerUp: () => true,
    ask: (_, requestId) => {
      if (clock.monotonicMs() >= healedAtMs) clock.after(1, () => lease.onResponse(requestId, 1, true))
    },
    waitUntil: async (condition) => condition(),
  })
  clock.every(200, () => lease.onHeartbeat())
  return { clock, lease }
}

/** Advances simulated time until `result` has resolved. */
async function settle<T>(clock: SimulatedClock, result: Promise<T>): Promise<T> {
  let isDone = false
  void result.then(() => (isDone = true))
  await clock.run(() => isDone)
  return result
}

test("concurrent requests stop waiting for an unreachable leader before a connecting driver gives up", async () => {
  const { clock, lease } = cutOffFromLeader(Infinity)
  const request = async (): Promise<boolean> => lease.catchUpToLatest()
  expect(await settle(clock, Promise.all([request(), request()]))).toEqual([false, false])
  expect(clock.monotonicMs()).toBeLessThan(CONNECT_TIMEOUT_MS)
  expect(lease.isInDoubt(clock.monotonicMs())).toBe(false)
})

test("a request that arrives late in a failing round still gets its whole timeout", async () => {
  const { clock, lease } = cutOffFromLeader(7000)
  const first = lease.catchUpToLatest()
  const late = clock.sleep(3900).then(() => lease.catchUpToLatest())
  expect(await settle(clock, late)).toBe(true)
  expect(await first).toBe(false)
})
