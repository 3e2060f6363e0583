import { setTimeout as sleep } from "node:timers/promises"
import { allCpuUs } from "./cluster.ts"
import { isRunnable } from "./process-cpu.ts"
import type { ServerProcess } from "./server-process.ts"

/** For each node. */
const IDLE_US_PER_SECOND = 40_000
const MAX_SECONDS = 1800

/**
 * Waits until the nodes have been nearly idle for `seconds`, so that flushes and compactions are charged to the step that
 * caused them. Returns their CPU time at the start of that period.
 */
export async function untilIdle(nodes: readonly ServerProcess[], seconds = 1): Promise<number> {
  let idleFromUs = allCpuUs(nodes)
  for (let left = MAX_SECONDS, idleSeconds = 0; left > 0; left--) {
    const beforeUs = allCpuUs(nodes)
    await sleep(1000)
    const afterUs = allCpuUs(nodes)
    if (afterUs - beforeUs > IDLE_US_PER_SECOND * nodes.length || nodes.some(({ pid }) => isRunnable(pid))) {
      idleSeconds = 0
      idleFromUs = afterUs
    } else if (++idleSeconds === seconds) return idleFromUs
  }
  throw new Error("the nodes did not become idle")
}
