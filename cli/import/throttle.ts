// Limits the rate and the concurrency of an import's requests.
import { setTimeout as sleep } from "node:timers/promises"

const CONCURRENCY = 64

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

/** Runs `action` for every item. After a failure it starts no more, and rejects when those in flight have ended. */
export async function forEachConcurrently<T>(items: readonly T[], action: (item: T) => Promise<void>): Promise<void> {
  let next = 0
  const errors: unknown[] = []
  const work = async (): Promise<void> => {
    try {
      while (next < items.length && errors.length === 0) await action(items[next++] as T)
    } catch (error) {
      errors.push(error)
    }
  }
  await Promise.all(Array.from({ length: CONCURRENCY }, work))
  if (errors.length > 0) throw errors[0]
}
