// A setup file that reports its worker's CPU time before and after a file's tests, for record-costs.ts.
import { readFileSync } from "node:fs"
import { TestRunner, afterAll, beforeAll } from "vitest"

export interface CpuReadings {
  cpuBeforeSeconds?: number
  cpuAfterSeconds?: number
}

const TICKS_PER_SECOND = 100

const readings = TestRunner.getCurrentSuite().file.meta as CpuReadings
beforeAll(() => void (readings.cpuBeforeSeconds = cpuSeconds()))
afterAll(() => void (readings.cpuAfterSeconds = cpuSeconds()))

/** On Linux, this includes the child processes that have ended. */
function cpuSeconds(): number {
  const { user, system } = process.cpuUsage()
  if (process.platform !== "linux") return (user + system) / 1e6
  const [childUser, childSystem] = readFileSync("/proc/self/stat", "utf8").split(") ").at(-1)!.split(" ").slice(13)
  return (user + system) / 1e6 + (Number(childUser) + Number(childSystem)) / TICKS_PER_SECOND
}
