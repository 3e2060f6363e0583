import { setImmediate } from "node:timers/promises"
import { expect, test } from "vitest"
import { RealClock } from "./real-clock.ts"
import { TimeSlices } from "./time-slices.ts"

const STEP_MS = 1 / 8

/** An event loop whose time passes only when the test says so. */
class Loop {
  nowMs = 0
  isPassDue = false
  readonly steps: string[] = []
  readonly slices = new TimeSlices(
    () => this.nowMs,
    () => (this.isPassDue = true),
  )

  async work(name: string, steps: number): Promise<void> {
    const begunMs = this.nowMs
    await this.slices.next()
    for (let left = steps; left > 0; left--) {
      if (this.slices.isOver(begunMs)) await this.slices.next()
      // Real work awaits promises that are already resolved.
      await Promise.resolve()
      this.nowMs += STEP_MS
      this.steps.push(name)
    }
  }

  /** Runs one iteration for each time that requests take, and returns the steps of long work in each. */
  async iterations(...requestsMs: number[]): Promise<string[]> {
    const all: string[] = []
    for (const elapsedMs of requestsMs) {
      this.nowMs += elapsedMs
      if (this.isPassDue) {
        this.isPassDue = false
        this.slices.pass()
      }
      await setImmediate()
      all.push(this.steps.splice(0).join(""))
    }
    return all
  }
}

test("jobs take turns, and together hold each iteration for one slice", async () => {
  const loop = new Loop()
  for (const name of "abc") void loop.work(name, 5)
  expect(await loop.iterations(0, 0, 0, 0)).toEqual(["aaaa", "bbbb", "cccc", "abc"])
  expect(loop.isPassDue).toBe(false)
})

test("long work gets half of a saturated thread, but nothing extra after one pause", async () => {
  const loop = new Loop()
  for (const name of "ab") void loop.work(name, 100)
  expect(await loop.iterations(50, 0, 2, 2, 0)).toEqual(["aa", "bb", "aa", "bbbbbbbbaaaaaaaa", "bbbb"])
})

test("slices are shorter for a while after a request", async () => {
  const loop = new Loop()
  void loop.work("a", 100)
  const steps = await loop.iterations(0, STEP_MS, 0, 0, 0, 0, 0, 0, 0, 0)
  expect(steps.map(({ length }) => length)).toEqual([4, 2, 2, 2, 2, 2, 2, 2, 2, 4])
})

test("behind a long queue, new work finishes instead of joining it", () => {
  const loop = new Loop()
  expect([0.4, 0.5].map((elapsedMs) => loop.slices.isOver(-elapsedMs))).toEqual([false, true])
  for (let job = 0; job < 1000; job++) void loop.work("a", 1)
  expect([9, 10].map((elapsedMs) => loop.slices.isOver(-elapsedMs))).toEqual([false, true])
})

test("the real clock flushes output before it resumes long work", async () => {
  const clock = new RealClock()
  const order: string[] = []
  for (let slice = 0; slice < 2; slice++) {
    const next = clock.nextSlice()
    clock.atTurnEnd(() => order.push("flush"))
    await next
    order.push("work")
  }
  expect(order).toEqual(["flush", "work", "flush", "work"])
})
