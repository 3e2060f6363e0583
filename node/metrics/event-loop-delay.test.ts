import { expect, test, vi } from "vitest"
import { SimulatedClock } from "../../runtime/simulated/simulated-clock.ts"
import { EventLoopDelay } from "./event-loop-delay.ts"

test("work that runs in the same timer tick as the probe counts as delay", async () => {
  const clock = new SimulatedClock()
  const record = vi.spyOn(new EventLoopDelay(clock).histogram, "record")
  clock.every(1000, () => clock.scheduler.jump(50_000))
  await clock.run(1100)
  expect(record.mock.calls.map(([micros]) => micros)).toEqual([0, 0, 0, 0, 50_000])
})
