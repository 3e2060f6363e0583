import { expect, test } from "vitest"
import { SyncTimes } from "./sync-times.ts"

test("it takes two slow syncs in a row to count, and an idle log forgets them", () => {
  const times = new SyncTimes()
  times.started(0)
  expect(times.runningMs(900)).toBe(900)
  times.ended(900)
  expect(times.sustainedMs(1000)).toBe(0)
  times.started(1000)
  expect(times.sustainedMs(1700)).toBe(700)
  times.ended(2000)
  expect([times.runningMs(3000), times.sustainedMs(3000), times.sustainedMs(60_000)]).toEqual([0, 900, 0])
  times.started(60_000)
  times.ended(61_000)
  expect(times.sustainedMs(61_000)).toBe(0)
})
