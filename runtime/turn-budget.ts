// Limits how long a loop may hold the main thread: it yields to the event loop after a number of rows or bytes, or
// after a time. Simulated time does not pass while a node computes, so in a simulation only rows and bytes count, and
// the run stays deterministic.
import { type Clock, turnEnd } from "./clock.ts"
import type { MaybePromise } from "./pure.ts"

/** Long-running work yields after this much time, however few rows it has processed. */
export const MAX_TURN_MS = 10
/** 2^ROW_BYTES_SHIFT bytes count as one row. */
export const ROW_BYTES_SHIFT = 10

/**
 * A work budget for one turn of the event loop. A loop whose awaits all resolve immediately, as local reads and writes
 * do, never yields by itself and would starve other requests.
 */
export class TurnBudget {
  readonly #clock: Clock
  readonly #rowsPerTurn: number
  #rows = 0
  #begunMs: number

  constructor(clock: Clock, rowsPerTurn: number) {
    this.#clock = clock
    this.#rowsPerTurn = rowsPerTurn
    this.#begunMs = clock.monotonicMs()
  }

  /**
   * Charges completed work to the budget. If the budget is used up, returns a promise that resolves when this turn
   * ends.
   */
  spend(rows: number, bytes: number): MaybePromise<void> {
    this.#rows += rows + bytes / (1 << ROW_BYTES_SHIFT)
    if (this.#rows < this.#rowsPerTurn && this.#clock.monotonicMs() - this.#begunMs < MAX_TURN_MS) return
    return turnEnd(this.#clock).then(() => {
      this.#rows = 0
      this.#begunMs = this.#clock.monotonicMs()
    })
  }
}
