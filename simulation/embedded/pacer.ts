// Runs a scheduler in step with the real clock, and lets what really happens into it as events.
//
// Simulated time is never ahead of real time. Where computing has taken long it catches up event by event, so a busy
// machine makes answers late but causes no timeouts between nodes.
import type { Owner, Scheduler } from "../../runtime/simulated/scheduler.ts"

export class Pacer {
  readonly #scheduler: Scheduler
  readonly #skippedMs: () => number
  readonly #begunMs = performance.now()
  #wake: () => void = () => undefined

  /** `skippedMs`: by how much the scheduler has jumped, in all. */
  constructor(scheduler: Scheduler, skippedMs: () => number) {
    this.#scheduler = scheduler
    this.#skippedMs = skippedMs
  }

  /** `fn` runs as an event of the owner at the present time. Calls keep their order. */
  inject(fn: () => void, owner: Owner | null = null): void {
    this.#scheduler.schedule(Math.max(0, this.#nowMicros() - this.#scheduler.nowMicros), fn, owner)
    this.#wake()
  }

  /** Goes on until its thread ends. Rejects with what an event throws. */
  async run(): Promise<never> {
    for (;;) {
      await this.#scheduler.run(this.#nowMicros() / 1000, { maxEvents: Infinity })
      const idleMs = Math.min((this.#scheduler.nextMicros - this.#nowMicros()) / 1000, 1000)
      // A timer takes a millisecond at least, and a request is a chain of much shorter waits.
      if (idleMs < 0.5) continue
      const { promise, resolve } = Promise.withResolvers<void>()
      const timer = setTimeout(resolve, idleMs)
      this.#wake = resolve
      await promise
      clearTimeout(timer)
    }
  }

  #nowMicros(): number {
    return Math.floor((performance.now() - this.#begunMs + this.#skippedMs()) * 1000)
  }
}
