import { expect, test } from "vitest"
import { Scheduler } from "./simulated/scheduler.ts"
import { SimulatedClock } from "./simulated/simulated-clock.ts"

test("periodic timers started at different times fire together", async () => {
  const clock = new SimulatedClock()
  const calls: string[] = []
  for (const periodMs of [200, 400, 1000]) {
    clock.every(periodMs, () => calls.push(`${periodMs} at ${clock.monotonicMs()}`))
    await clock.run(clock.monotonicMs() + 37)
  }
  await clock.run(1100)
  expect(calls).toEqual([
    "200 at 200",
    "200 at 400",
    "400 at 400",
    "200 at 600",
    "200 at 800",
    "400 at 800",
    "200 at 1000",
    "1000 at 1000",
  ])
  expect(clock.scheduler.eventCount).toBe(5)
})

test("ticks are aligned to the wall clock at process start, and ignore later clock changes", async () => {
  const scheduler = new Scheduler()
  await scheduler.run(70)
  const [right, ahead] = [new SimulatedClock({ scheduler }), new SimulatedClock({ scheduler, skewMicros: 30_000 })]
  const times: number[] = []
  for (const clock of [right, ahead]) clock.every(200, () => times.push(clock.monotonicMs()))
  right.skewMicros = -3_600_050_000
  await scheduler.run(450)
  expect(times).toEqual([170, 200, 370, 400])
})

test("after a pause a timer fires once, reports its delay, and skips a tick that would follow too soon", async () => {
  const clock = new SimulatedClock()
  const calls: (readonly number[])[] = []
  clock.every(200, (lateMs) => calls.push([clock.monotonicMs(), lateMs]))
  clock.isPaused = true
  await clock.run(990)
  clock.isPaused = false
  await clock.run(1300)
  expect(calls).toEqual([
    [990, 790],
    [1200, 0],
  ])
})

test("no wake-up remains scheduled after all timers are cancelled", () => {
  const clock = new SimulatedClock()
  for (const timer of [clock.every(200, () => undefined), clock.every(1000, () => undefined)]) clock.cancel(timer)
  expect(clock.scheduler.nextMicros).toBe(Infinity)
})

test("a slow callback delays the following ones, which are passed the delay", async () => {
  const clock = new SimulatedClock()
  const late: number[] = []
  clock.every(1000, () => clock.scheduler.jump(4_000_000))
  clock.every(200, (lateMs) => late.push(lateMs))
  await clock.run(() => late.length >= 5)
  expect(late.slice(0, 5)).toEqual([0, 0, 0, 0, 4000])
})

test("short periods slow to one second while quiescent, and resume immediately afterwards", async () => {
  const clock = new SimulatedClock()
  const calls: string[] = []
  for (const periodMs of [200, 3000])
    clock.every(periodMs, (lateMs) => calls.push(`${periodMs} at ${clock.monotonicMs()}${lateMs > 0 ? " late" : ""}`))
  clock.setIdle(true)
  await clock.run(3250)
  clock.setIdle(false)
  await clock.run(3700)
  expect(calls).toEqual([
    "200 at 200",
    "200 at 1000",
    "200 at 2000",
    "200 at 3000",
    "3000 at 3000",
    "200 at 3400",
    "200 at 3600",
  ])
})
