// Runs an asynchronous function at the earliest time that was requested, and never concurrently with itself.
import type { Clock, Timer } from "../../../runtime/clock.ts"

export class ScheduledTask {
  readonly #clock: Clock
  readonly #run: () => Promise<void>
  #timer: Timer | null = null
  #dueMs = Infinity
  #isRunning = false
  #isStopped = false

  constructor(clock: Clock, run: () => Promise<void>) {
    this.#clock = clock
    this.#run = run
  }

  /** Each run cancels all requests that were made before it began. */
  runAt(dueMs: number): void {
    if (dueMs >= this.#dueMs) return
    this.#dueMs = dueMs
    this.#setTimer()
  }

  stop(): void {
    this.#isStopped = true
    this.#setTimer()
  }

  #setTimer(): void {
    if (this.#timer !== null) this.#clock.cancel(this.#timer)
    this.#timer = null
    if (this.#isRunning || this.#isStopped || this.#dueMs === Infinity) return
    this.#timer = this.#clock.after(
      Math.max(1, Math.ceil(this.#dueMs - this.#clock.monotonicMs())),
      () => void this.#fire(),
    )
  }

  async #fire(): Promise<void> {
    this.#timer = null
    this.#dueMs = Infinity
    this.#isRunning = true
    await this.#run()
    this.#isRunning = false
    this.#setTimer()
  }
}
