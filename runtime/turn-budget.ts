// Long work on the main thread yields by rows, by bytes and by time. Simulated time does not pass while a node
// computes, so in a simulation rows and bytes alone decide, and a run stays deterministic.
import { type Clock, turnEnd } from "./clock.ts"
import type { Maybe } from "./pure.ts"

/** Long work yields after so much time, however little it has counted. */
export const MAX_TURN_MS = 10
/** 2 to this power is the number of bytes that cost as much as a row. */
export const ROW_BYTES_SHIFT = 10

/**
 * For a loop whose awaits may all resolve at once, as local reads and writes do: such a loop never yields by itself.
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

  /** Counts work that was done. Returns a promise for the end of this turn when the budget is used up. */
  spend(rows: number, bytes: number): Maybe<void> {
    this.#rows += rows + bytes / (1 << ROW_BYTES_SHIFT)
    if (this.#rows < this.#rowsPerTurn && this.#clock.monotonicMs() - this.#begunMs < MAX_TURN_MS) return
    return turnEnd(this.#clock).then(() => {
      this.#rows = 0
      this.#begunMs = this.#clock.monotonicMs()
    })
  }
}
