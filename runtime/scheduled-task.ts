// Runs background work at the earliest time that was requested, and never concurrently with itself.
import { type ReportBug, reportIfBug } from "./bugs.ts"
import type { Clock, Timer } from "./clock.ts"
import { assert } from "./pure.ts"

const FIRST_RETRY_MS = 1000
const MAX_RETRY_MS = 4000

/** A failed run is retried with backoff, after `reportIfBug`. Without a policy, any error ends the process. */
export interface TaskPolicy {
  readonly reportBug: ReportBug
  /** Names the work in bug reports and in the log. */
  readonly doing: string
  /** If given, each failure is logged. */
  readonly log?: (line: string) => void
  /** If given, the task runs again this long after the end of each run. */
  readonly periodMs?: number
}

export class ScheduledTask {
  readonly #clock: Clock
  readonly #run: () => Promise<unknown>
  readonly #policy: TaskPolicy | undefined
  #timer: Timer | null = null
  #dueMs = Infinity
  #failures = 0
  #retryAtMs = -Infinity
  #isRunning = false
  #isStopped = false

  constructor(clock: Clock, run: () => Promise<unknown>, policy?: TaskPolicy) {
    this.#clock = clock
    this.#run = run
    this.#policy = policy
  }

  /** A run in progress is not interrupted by `stop`. A long one checks this and returns. */
  get isStopped(): boolean {
    return this.#isStopped
  }

  /** Begins the first run at once. REQUIRES: no run has been requested. */
  start(): void {
    assert(this.#timer === null && !this.#isRunning, "a task is started before any other run")
    void this.#fire()
  }

  /** Each run cancels all requests that were made before it began. */
  runAt(dueMs: number): void {
    if (dueMs >= this.#dueMs) return
    this.#dueMs = dueMs
    this.#setTimer()
  }

  runAfter(delayMs: number): void {
    this.runAt(this.#clock.monotonicMs() + delayMs)
  }

  stop(): void {
    this.#isStopped = true
    this.#setTimer()
  }

  #setTimer(): void {
    if (this.#timer !== null) this.#clock.cancel(this.#timer)
    this.#timer = null
    if (this.#isRunning || this.#isStopped || this.#dueMs === Infinity) return
    const delayMs = Math.max(this.#dueMs, this.#retryAtMs) - this.#clock.monotonicMs()
    this.#timer = this.#clock.after(Math.max(1, Math.ceil(delayMs)), () => void this.#fire())
  }

  async #fire(): Promise<void> {
    this.#timer = null
    this.#dueMs = Infinity
    this.#isRunning = true
    const policy = this.#policy
    try {
      await this.#run()
      this.#failures = 0
      this.runAfter(policy?.periodMs ?? Infinity)
    } catch (error) {
      if (policy === undefined) throw error
      reportIfBug(error, policy.reportBug, policy.doing)
      policy.log?.(`${policy.doing} interrupted, retrying: ${String(error)}`)
      this.#retryAtMs = this.#clock.monotonicMs() + backoffMs(++this.#failures, FIRST_RETRY_MS, MAX_RETRY_MS)
      this.runAfter(policy.periodMs ?? 0)
    }
    this.#isRunning = false
    this.#setTimer()
  }
}

/** Returns the pause after this many consecutive failures. It doubles from `firstMs` up to `maxMs`. */
export function backoffMs(failures: number, firstMs: number, maxMs: number): number {
  return Math.min(firstMs * 2 ** (failures - 1), maxMs)
}
