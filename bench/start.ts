// Measures the time from starting an empty three-node cluster to its first CQL response, and the combined memory of its
// processes. The first run only fills the compile cache; the following runs count. The last cluster stays up for
// --idle-minutes to show what idle nodes use, which is higher at first, while V8 compiles their periodic work.
//
//   npm run bench -- start [--idle-minutes 1]
//   npm run bench -- start --sample      measures one start with the sample data set instead (start-sample.ts)
//
// With --checkout DIRECTORY, another version is started instead of this one.
import { spawn } from "node:child_process"
import { mkdtempSync, rmSync } from "node:fs"
import { tmpdir } from "node:os"
import { join } from "node:path"
import { setTimeout as sleep } from "node:timers/promises"
import { parseArgs } from "node:util"
import { connectTo } from "./cql-connection.ts"
import { cpuTime, descendants, proportionalKiB } from "./process-cpu.ts"
import { launcherOf } from "./server-process.ts"
import { type SamplePhase, startWithSample } from "./start-sample.ts"
import { printTable } from "./report.ts"

const FIRST_ADDRESS = "127.0.84.1"
const RUNS = 3
const MINUTE_MS = 60_000

export interface StartMeasurement {
  readonly firstAnswerSeconds: number
  readonly memoryMiB: number
  readonly processes: number
}

/** Prints one line per run, and returns the measurements of all runs but the first, or the sample's phases. */
export async function benchStart(args: readonly string[]): Promise<StartMeasurement[] | SamplePhase[]> {
  const { values } = parseArgs({
    args: [...args],
    options: {
      "idle-minutes": { type: "string", default: "1" },
      sample: { type: "boolean" },
      checkout: { type: "string" },
    },
  })
  const launcher = launcherOf(values.checkout ?? null)
  if (values.sample === true) {
    const phases = await startWithSample(launcher, FIRST_ADDRESS)
    printTable(phases.map((phase) => ({ ...phase })))
    return phases
  }
  const measurements: StartMeasurement[] = []
  for (let run = 0; run <= RUNS; run++) {
    const result = await startOnce(launcher, run === RUNS ? Number(values["idle-minutes"]) : 0)
    console.log(
      `${run === 0 ? "first" : `run ${run}`}: first response after ${result.firstAnswerSeconds.toFixed(2)} s, ${result.memoryMiB.toFixed(0)} MiB in ${result.processes} processes`,
    )
    if (run > 0) measurements.push(result)
  }
  printTable(measurements.map((measurement) => ({ ...measurement })))
  return measurements
}

async function reportIdle(nodes: readonly number[], minute: number): Promise<void> {
  const before = nodes.map((pid) => ({ pid, ...cpuTime(pid) }))
  await sleep(MINUTE_MS)
  for (const { pid, allUs } of before) {
    const coreFraction = (cpuTime(pid).allUs - allUs) / (1000 * MINUTE_MS)
    console.log(
      `idle node, minute ${minute}: ${(100 * coreFraction).toFixed(2)} % of a core, ${(proportionalKiB(pid) / 1024).toFixed(0)} MiB`,
    )
  }
}

async function startOnce(launcher: string, idleMinutes: number): Promise<StartMeasurement> {
  const directory = mkdtempSync(join(tmpdir(), "belvedere-bench-"))
  const startedMs = performance.now()
  const child = spawn(
    process.execPath,
    [launcher, "start", "--empty", "--json", "--nodes", "3", "--data", directory, "--first-address", FIRST_ADDRESS],
    { stdio: ["ignore", "pipe", "inherit"] },
  )
  try {
    await new Promise<void>((resolve, reject) => {
      child.stdout.once("data", () => resolve())
      child.once("exit", (code) => reject(new Error(`the cluster ended with code ${code}`)))
    })
    // Use the shell's client, so that a driver's own startup is not measured.
    const connection = await connectTo(FIRST_ADDRESS, 9042)
    await connection.query("SELECT release_version FROM system.local")
    connection.close()
    const firstAnswerSeconds = (performance.now() - startedMs) / 1000
    const processes = descendants(child.pid as number)
    const memoryMiB = processes.reduce((sum, pid) => sum + proportionalKiB(pid), 0) / 1024
    for (let minute = 1; minute <= idleMinutes; minute++) await reportIdle(processes.slice(1), minute)
    return { firstAnswerSeconds, memoryMiB, processes: processes.length }
  } finally {
    const ended = new Promise((resolve) => child.once("exit", resolve))
    child.kill("SIGTERM")
    await ended
    rmSync(directory, { recursive: true, force: true })
  }
}
