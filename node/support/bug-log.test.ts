import { expect, test } from "vitest"
import type { Clock } from "../../runtime/clock.ts"
import { BugLog } from "./bug-log.ts"
import type { Log } from "./log.ts"

test("a bug is counted and logged with its stack and statement; a flood of bugs is only counted", () => {
  const lines: string[] = []
  let nowMs = 5_000
  const bugs = new BugLog(
    { error: (line: string) => void lines.push(line) } as Partial<Log> as Log,
    { monotonicMs: () => nowMs } as Partial<Clock> as Clock,
  )
  for (let count = 0; count < 25; count++) bugs.report(new TypeError("odd"), "SELECT 1")
  expect([bugs.count, lines.length]).toEqual([25, 10])
  expect(lines[0]).toMatch(/^Unexpected exception during request; SELECT 1: TypeError: odd\n +at .*bug-log\.test\.ts/)
  nowMs += 1_000
  bugs.report("a string", "x".repeat(10_000))
  expect(lines[10]).toBe("15 more unexpected exceptions were not logged")
  expect(lines[11]).toBe(`Unexpected exception during request; ${"x".repeat(2_000)}...: a string`)
})
