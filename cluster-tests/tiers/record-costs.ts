// With RECORD_COSTS=1, records the cost of each file whose whole sample has passed (costs.ts).
//
// A file costs its CPU time. One that waits, or whose nodes run in containers, still occupies a worker, so it costs at
// least half of its elapsed time. The unit is the CPU time of a fixed workload in the same run, which makes the figures of
// different machines roughly comparable.
import type { Reporter, TestModule } from "vitest/node"
import { BUDGETS, saveCosts } from "./costs.ts"
import type { CpuReadings } from "./measure-cpu.ts"
import { sampled } from "./sample.ts"

const CALIBRATIONS_PER_UNIT = 100
const MIN_CALIBRATIONS = 5
const CALIBRATE_EVERY_MS = 3000

export class RecordCosts implements Reporter {
  readonly #calibrations: number[] = []
  #timer: NodeJS.Timeout | undefined

  /** A shared machine changes its speed, so the calibrations are spread over the run. */
  onTestRunStart(): void {
    this.#timer = setInterval(() => this.#calibrations.push(calibrationSeconds()), CALIBRATE_EVERY_MS)
  }

  onTestRunEnd(modules: readonly TestModule[]): void {
    clearInterval(this.#timer)
    const times = this.#calibrations
    while (times.length < MIN_CALIBRATIONS) times.push(calibrationSeconds())
    const unitSeconds = CALIBRATIONS_PER_UNIT * times.sort((a, b) => a - b)[times.length >> 1]!
    const costs = modules
      .filter(isRecordable)
      .map((module) => [module.relativeModuleId, Math.ceil((10 * secondsOf(module)) / unitSeconds) / 10] as const)
    saveCosts(Object.fromEntries(costs))
    console.log(
      `\nRecorded the costs of ${costs.length} of ${modules.length} files, in units of ${unitSeconds.toFixed(2)} s`,
    )
  }
}

function isRecordable(module: TestModule): boolean {
  const { name, globalConfig } = module.project
  return name in BUDGETS && module.ok() && !globalConfig.testNamePattern && sampled(true, false)
}

function secondsOf(module: TestModule): number {
  const { cpuBeforeSeconds = 0, cpuAfterSeconds = 0 } = module.meta() as CpuReadings
  // A shared worker loads the product once, so only a file with its own process pays for that.
  const cpuSeconds = cpuAfterSeconds - (module.project.config.isolate ? 0 : cpuBeforeSeconds)
  return Math.max(cpuSeconds, module.diagnostic().duration / 1000 / 2)
}

/** The best of three leaves out cold caches and garbage collections. */
function calibrationSeconds(): number {
  return Math.min(workloadSeconds(), workloadSeconds(), workloadSeconds())
}

/** Allocates, hashes and sorts, as the tests do. Changing this workload invalidates every cost and budget. */
function workloadSeconds(): number {
  const before = process.cpuUsage()
  const rows = Array.from({ length: 4000 }, (_, id) => ({ id, key: `key ${(id * 7919) % 1009}`, cells: [id, -id] }))
  const groups = Map.groupBy(JSON.parse(JSON.stringify(rows)) as typeof rows, ({ key }) => key)
  Array.from(groups.values(), (group) => Buffer.from(JSON.stringify(group))).sort(Buffer.compare)
  const { user, system } = process.cpuUsage(before)
  return (user + system) / 1e6
}
