import { setTimeout as sleep } from "node:timers/promises"
import { sampled } from "../tiers/sample.ts"

/**
 * Pauses a background load between its requests, except in a full run. Otherwise it would take all the CPU time, and slow
 * down the operations beside it.
 */
export async function throttle(ms: number): Promise<void> {
  if (sampled(true, false)) await sleep(ms)
}
