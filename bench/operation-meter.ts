// Measures one operation at a time on running nodes, including the flushes and compactions that it leaves behind.
import { setTimeout as sleep } from "node:timers/promises"
import { allCpuUs } from "./cluster.ts"
import { isRunnable, residentMiB } from "./process-cpu.ts"
import { printTable } from "./report.ts"
import type { ServerProcess } from "./server-process.ts"

const SAMPLE_MS = 250
const QUIET_US_PER_SAMPLE = 10_000
const MAX_SETTLING_SAMPLES = 7200

export class OperationMeter {
  readonly #measurements: Record<string, string | number>[] = []

  /** Prints the result at once, because a later operation may take hours. `units` counts rows, tables or the like. */
  async measure(
    operation: string,
    nodes: readonly ServerProcess[],
    units: number,
    work: () => Promise<unknown>,
  ): Promise<void> {
    const largestMiB = (): number => nodes.reduce((most, { pid }) => Math.max(most, residentMiB(pid)), 0)
    await untilIdle(nodes)
    const [beforeUs, beforeMiB, startedMs] = [allCpuUs(nodes), largestMiB(), performance.now()]
    let peakMiB = beforeMiB
    const sampling = setInterval(() => (peakMiB = Math.max(peakMiB, largestMiB())), SAMPLE_MS)
    try {
      await work()
      const seconds = Math.round(performance.now() - startedMs) / 1000
      await untilIdle(nodes)
      const cpuUs = allCpuUs(nodes) - beforeUs
      this.#measurements.push({
        operation,
        seconds,
        "CPU s": cpuUs / 1e6,
        "CPU us each": Math.round((10 * cpuUs) / units) / 10,
        "MiB before": Math.round(beforeMiB),
        "peak MiB": Math.round(peakMiB),
      })
      console.log(JSON.stringify(this.#measurements.at(-1)))
    } finally {
      clearInterval(sampling)
    }
  }

  print(): void {
    printTable(this.#measurements)
  }
}

async function untilIdle(nodes: readonly ServerProcess[]): Promise<void> {
  for (let left = MAX_SETTLING_SAMPLES; left > 0; left--) {
    const beforeUs = allCpuUs(nodes)
    await sleep(SAMPLE_MS)
    const isQuiet = allCpuUs(nodes) - beforeUs <= QUIET_US_PER_SAMPLE * nodes.length
    if (isQuiet && !nodes.some(({ pid }) => isRunnable(pid))) return
  }
  throw new Error("the nodes did not become idle")
}
