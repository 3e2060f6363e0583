import { expect, test } from "vitest"
import { SimulatedClock } from "../../runtime/simulated/simulated-clock.ts"
import { ClockJumps } from "./clock-jumps.ts"

const DAY = 86_400

function rig() {
  const clock = new SimulatedClock()
  let saved: unknown = null
  const file = { read: () => saved, write: async (value: unknown) => void (saved = value) }
  let jumps = new ClockJumps(clock, file)
  return {
    lagDays: () => Math.round(jumps.lagSeconds / DAY),
    step: (days: number) => void (clock.skewMicros += days * DAY * 1e6),
    run: (days: number) => clock.scheduler.jump(days * DAY * 1e6),
    confirm: () => jumps.confirm(),
    restart: async (stoppedDays: number) => {
      await jumps.tick()
      clock.skewMicros += stoppedDays * DAY * 1e6
      jumps = new ClockJumps(clock, file)
    },
  }
}

test("small steps, ordinary stops and the correction of a slow clock are trusted", async () => {
  const { lagDays, step, run, restart } = rig()
  const lags: number[] = []
  for (const change of [() => step(1), () => run(400), () => restart(20), () => step(-365), () => step(365)]) {
    await change()
    lags.push(lagDays())
  }
  expect(lags).toEqual([0, 0, 0, 0, 0])
})

test("a large step is distrusted across restarts, until the clock is corrected", async () => {
  const { lagDays, step, restart } = rig()
  step(10)
  await restart(0)
  expect(lagDays()).toBe(10)
  step(-10)
  expect(lagDays()).toBe(0)
  await restart(365)
  expect(lagDays()).toBe(365)
})

test("running for as long as the step confirms it", () => {
  const { lagDays, step, run } = rig()
  step(10)
  const lags = [0, 9, 2].map((days) => (run(days), lagDays()))
  expect(lags).toEqual([10, 10, 0])
})

test("an operator's confirmation survives a restart", async () => {
  const { lagDays, step, confirm, restart } = rig()
  step(365)
  expect(Math.round((await confirm()) / DAY)).toBe(365)
  await restart(0)
  expect(lagDays()).toBe(0)
})
