// Limits the rate and the concurrency of an import's requests.
import { setTimeout as sleep } from "node:timers/promises"

export const CONCURRENCY = 64

export class RateLimiter {
  /** Infinity means no limit. */
  readonly rowsPerSecond: number
  #dueMs = 0

  constructor(rowsPerSecond: number) {
    this.rowsPerSecond = rowsPerSecond
  }

  /** Waits until the rows of earlier calls are within the rate. Idle time earns no burst. */
  async take(rows: number): Promise<void> {
    const nowMs = performance.now()
    const waitMs = this.#dueMs - nowMs
    this.#dueMs = Math.max(this.#dueMs, nowMs) + (1000 * rows) / this.rowsPerSecond
    if (waitMs > 0) await sleep(waitMs)
  }
}
