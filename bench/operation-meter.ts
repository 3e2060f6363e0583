// Measures one operation at a time on running nodes, including the flushes and compactions that it leaves behind.
import { allCpuUs } from "./cluster.ts"
import { untilIdle } from "./idle-nodes.ts"
import { residentMiB } from "./process-cpu.ts"
import { printTable } from "./report.ts"
import type { ServerProcess } from "./server-process.ts"

const SAMPLE_MS = 250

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
      const cpuUs = (await untilIdle(nodes)) - beforeUs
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
