import { expect, test } from "vitest"
import { HEALTHY_LINK } from "./simulated-network.ts"
import { SimulatedRandom } from "./simulated-random.ts"
import { createSimulation } from "./simulation.ts"
import { Stalls } from "./stalls.ts"

test("most stalls are short, some approach the maximum, and polling does not affect them", () => {
  const options = { everyMs: 1000, maxMs: 3000 }
  const often = new Stalls(new SimulatedRandom(1), options, 0)
  const seldom = new Stalls(new SimulatedRandom(1), options, 0)
  const lengths: number[] = []
  let before = 0
  for (let nowMs = 0; nowMs < 2_000_000; nowMs++) {
    const left = often.remainingMs(nowMs)
    if (left > before) lengths.push(left)
    if (nowMs % 997 === 0) expect(seldom.remainingMs(nowMs)).toBe(left)
    before = left
  }
  expect(lengths.length).toBeGreaterThan(1000)
  expect(Math.max(...lengths)).toBeGreaterThan(2000)
  expect(lengths.filter((length) => length < 200).length).toBeGreaterThan(lengths.length / 2)
})

test("a network stall delays messages, and a disk stall delays syncs", async () => {
  const simulation = createSimulation(5, { conditions: HEALTHY_LINK })
  simulation.hub.setStalls({ everyMs: 1000, maxMs: 2000 })
  const received: number[] = []
  const one = simulation.start(1)
  const two = simulation.start(2)
  one.network.start({ message: () => undefined, link: () => undefined })
  two.network.start({
    message: (_from, _lane, bytes) => received.push(simulation.clock.monotonicMs() - bytes.readDoubleBE(0)),
    link: () => undefined,
  })
  await simulation.run(1000)
  for (let count = 0; count < 1000; count++) {
    const sentMs = Buffer.alloc(8)
    sentMs.writeDoubleBE(simulation.clock.monotonicMs())
    one.network.send(2, 0, sentMs)
    await simulation.run(simulation.clock.monotonicMs() + 60)
  }
  simulation.hub.setStalls(null)
  await simulation.run(simulation.clock.monotonicMs() + 5000)
  expect(received).toHaveLength(1000)
  expect(Math.min(...received)).toBeLessThan(5)
  expect(Math.max(...received)).toBeGreaterThan(300)

  const disk = simulation.disk(3)
  disk.stalls = new Stalls(new SimulatedRandom(2), { everyMs: 300, maxMs: 2000 }, simulation.clock.monotonicMs())
  const file = disk.appendFile("file")
  let maxMs = 0
  for (let count = 0; count < 2000; count++) {
    const startedMs = simulation.clock.monotonicMs()
    let isDone = false
    file.sync(() => (isDone = true))
    await simulation.run(() => isDone)
    maxMs = Math.max(maxMs, simulation.clock.monotonicMs() - startedMs)
  }
  expect(maxMs).toBeGreaterThan(300)
})
