// Limits how long a loop may hold the main thread: it yields to the event loop after a number of rows or bytes, or
// when its time slice is over. In a simulation only rows and bytes count, so the run stays deterministic.
import type { Clock } from "./clock.ts"
import type { MaybePromise } from "./pure.ts"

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
   * Charges completed work to the budget. If that is used up, returns a promise of the next slice. Time does not count
   * in the middle of a partition, where a pause could show half of a write.
   */
  spend(rows: number, bytes: number, isInPartition = false): MaybePromise<void> {
    this.#rows += rows + bytes / (1 << ROW_BYTES_SHIFT)
    if (this.#rows < this.#rowsPerTurn && (isInPartition || !this.#clock.isSliceOver(this.#begunMs))) return
    return this.#clock.nextSlice().then(() => {
      this.#rows = 0
      this.#begunMs = this.#clock.monotonicMs()
    })
  }
}
