// Runs a simulation's scheduler in step with the real clock, and injects real-world input into it as events.
//
// Apart from explicit jumps (`clock advance`), simulated time never runs ahead of real time. After a long computation
// it catches up event by event, so a busy machine delays responses but causes no timeouts between nodes. Only work
// that can pause takes simulated time, a slice for each real one.
import type { Owner, Scheduler } from "../../runtime/simulated/scheduler.ts"

const SLICE_MS = 50

export class RealTimeRunner {
  readonly #scheduler: Scheduler
  readonly #skippedMs: () => number
  readonly #begunMs = performance.now()
  /** The simulated time at which long work was last seen, and the real time at which it was first seen then. */
  #slice = { simulatedMicros: -1, begunMs: 0 }
  #wake: () => void = () => undefined

  /** `skippedMs` returns the total time by which the scheduler has jumped forward. */
  constructor(scheduler: Scheduler, skippedMs: () => number) {
    this.#scheduler = scheduler
    this.#skippedMs = skippedMs
    scheduler.pauseMs = () => this.#pauseMs()
  }

  /** Schedules `fn` as an event of `owner` at the current real time. Functions run in the order of these calls. */
  inject(fn: () => void, owner: Owner | null = null): void {
    this.#scheduler.schedule(Math.max(0, this.#nowMicros() - this.#scheduler.nowMicros), fn, owner)
    this.#wake()
  }

  /** Runs until the thread is terminated. Rejects if an event throws. */
  async run(): Promise<never> {
    for (;;) {
      await this.#scheduler.run(this.#nowMicros() / 1000, { maxEvents: Infinity })
      const idleMs = Math.min((this.#scheduler.nextMicros - this.#nowMicros()) / 1000, 1000)
      // Busy-wait for short delays: a real timer takes at least a millisecond, and a request is a chain of much shorter
      // waits.
      if (idleMs < 0.5) continue
      const { promise, resolve } = Promise.withResolvers<void>()
      const timer = setTimeout(resolve, idleMs)
      this.#wake = resolve
      await promise
      clearTimeout(timer)
    }
  }

  #pauseMs(): number {
    const { nowMicros } = this.#scheduler
    if (this.#slice.simulatedMicros !== nowMicros)
      this.#slice = { simulatedMicros: nowMicros, begunMs: performance.now() }
    return performance.now() - this.#slice.begunMs < SLICE_MS ? 0 : SLICE_MS
  }

  #nowMicros(): number {
    return Math.floor((performance.now() - this.#begunMs + this.#skippedMs()) * 1000)
  }
}
