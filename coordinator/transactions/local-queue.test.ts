import { expect, test } from "vitest"
import type { Clock } from "../../runtime/clock.ts"
import { LocalQueue } from "./local-queue.ts"

test("many transactions run at once while timers are punctual, and few while they are late", () => {
  let nowMs = 0
  const timers: (() => void)[] = []
  const clock = { monotonicMs: () => nowMs, after: (_: number, fn: () => void) => timers.push(fn) }
  const queue = new LocalQueue(clock as unknown as Clock)
  const tickets = Array.from({ length: 2000 }, () => queue.join({ reads: [], writes: [] }))
  const runningAfter = (iterationMs: number): number => {
    for (let left = 50; left > 0; left--) {
      nowMs += iterationMs
      timers.shift()!()
    }
    for (const ticket of tickets.splice(0, queue.running)) queue.leave(ticket)
    return queue.running
  }
  expect([10, 100, 10].map(runningAfter)).toEqual([256, 32, 256])
})
