import { expect, test } from "vitest"
import type { Clock } from "../../../runtime/clock.ts"
import type { ClusterMetadata } from "../../cluster/cluster-metadata.ts"
import { JobThrottle } from "./job-throttle.ts"

const PERIOD_SECONDS = 1000
const PAGE_ROWS = 50
const PAGE_MS = 10

/** The simulated seconds that a job takes whose default is a page per second. */
async function secondsFor(pages: number, rowsPerSecond?: number, firstPage = 0): Promise<number> {
  let nowMs = 0
  const clock = {
    monotonicMs: () => nowMs,
    nextSlice: async () => {},
    sleep: async (ms) => void (nowMs += ms),
  } as Clock
  const metadata = {
    current: () => ({ viewJobs: { controls: { job: { rowsPerSecond } } } }),
  } as unknown as ClusterMetadata
  const throttle = new JobThrottle("job", { metadata, clock }, PAGE_ROWS, 1000 * PERIOD_SECONDS)
  for (let page = firstPage; page < pages; page++) {
    nowMs += PAGE_MS
    throttle.reached(page / pages)
    await throttle.wait(PAGE_ROWS, () => true)
  }
  return nowMs / 1000
}

test("a job exceeds its default rate only as far as its period requires", async () => {
  expect(await secondsFor(100)).toBe(100)
  for (const pages of [2000, 20_000]) expect((await secondsFor(pages)) / PERIOD_SECONDS).toBeCloseTo(1, 2)
})

test("a resumed job gets only the rest of its period", async () => {
  expect((await secondsFor(4000, undefined, 3000)) / PERIOD_SECONDS).toBeCloseTo(0.25, 1)
})

test("a late job leaves three quarters of the time to clients", async () => {
  expect((await secondsFor(50_000)) / ((50_000 * PAGE_MS) / 1000)).toBeCloseTo(4, 1)
})

test("a rate that an operator has set holds beyond the period", async () => {
  expect(await secondsFor(2000, PAGE_ROWS)).toBe(2000)
})
