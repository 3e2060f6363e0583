// Limits how long a loop may hold the main thread: it yields to the event loop after a number of rows or bytes, or
// when its time slice is over. In a simulation only rows and bytes count, so the run stays deterministic.
import type { Clock } from "./clock.ts"
import type { MaybePromise } from "./pure.ts"

/** 2^ROW_BYTES_SHIFT bytes count as one row. */
export const ROW_BYTES_SHIFT = 10
/**
 * The time for which an index read ignores the end of its slice. It reads entries first and rows later, so a write
 * during any pause, even between partitions, could be seen in part.
 */
export const INDEX_TURN_MS = 10

/** Whether work that began its turn at `begunMs` must yield. */
export function isTurnOver(
  clock: Pick<Clock, "monotonicMs" | "isSliceOver">,
  begunMs: number,
  minTurnMs: number,
): boolean {
  return clock.isSliceOver(begunMs) && clock.monotonicMs() - begunMs >= minTurnMs
}

/**
 * A work budget for one turn of the event loop. A loop whose awaits all resolve immediately, as local reads and writes
 * do, never yields by itself and would starve other requests.
 */
export class TurnBudget {
  readonly #clock: Clock
  readonly #rowsPerTurn: number
  readonly #minTurnMs: number
  #rows = 0
  #begunMs: number

  constructor(clock: Clock, rowsPerTurn: number, minTurnMs = 0) {
    this.#clock = clock
    this.#rowsPerTurn = rowsPerTurn
    this.#minTurnMs = minTurnMs
    this.#begunMs = clock.monotonicMs()
  }

  /** Charges completed work to the budget. If that is used up, returns a promise of the next slice. */
  spend(rows: number, bytes: number): MaybePromise<void> {
    this.#rows += rows + bytes / (1 << ROW_BYTES_SHIFT)
    if (this.#rows < this.#rowsPerTurn && !isTurnOver(this.#clock, this.#begunMs, this.#minTurnMs)) return
    return this.#clock.nextSlice().then(() => {
      this.#rows = 0
      this.#begunMs = this.#clock.monotonicMs()
    })
  }
}
