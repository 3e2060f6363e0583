// Adapts the number of rows per read command for a SELECT whose rows are expensive, because it calls user-defined
// functions or runs an analyzer on every text. Other requests are served only between commands, so a command should
// take just a few milliseconds. The batch starts small and grows while rows are processed quickly. A command that runs
// too long is cut short.
import type { FunctionContext } from "../../functions/context.ts"

/**
 * Settings for a query with expensive rows. `functions` provides the clock and the execution budget (time limit) of
 * user-defined functions, and `first` is the initial batch size.
 */
export interface SlowRows {
  readonly functions: FunctionContext
  readonly first: number
}

const SHORT_MICROS = 5_000
const LONG_MICROS = 20_000
const GROWTH = 4

export class AdaptiveBatchSize {
  /** The row limit of the next command. */
  rows = 1
  readonly #slow: SlowRows
  #begunMicros = 0
  /** The number of rows processed by the current command. */
  #rowsDone = 0

  constructor(slow: SlowRows) {
    this.#slow = slow
  }

  /** Starts a page. Function calls that are evaluated while binding get a fresh execution budget. */
  start(): void {
    this.rows = this.#slow.first
    this.#begunMicros = 0
    this.#rowsDone = 0
    this.#slow.functions.scripts?.begin()
  }

  /** Called before each row is processed. Each row gets a fresh execution budget. */
  beginRow(): void {
    const { functions } = this.#slow
    if (this.#begunMicros === 0) this.#begunMicros = functions.nowMicros()
    this.#rowsDone++
    functions.scripts?.begin()
  }

  /** True if the command has run so long that its remaining rows should be left to the next command. */
  get isOverdue(): boolean {
    return this.#elapsedMicros() > LONG_MICROS
  }

  /**
   * Ends a command and adjusts the batch size. The final functions of aggregates, which may run next, get a fresh
   * execution budget.
   */
  endCommand(): void {
    const micros = this.#elapsedMicros()
    const done = this.#rowsDone
    this.#begunMicros = 0
    this.#rowsDone = 0
    if (micros < SHORT_MICROS) this.rows *= GROWTH
    else if (micros > LONG_MICROS) this.rows = Math.max(1, Math.floor((done * SHORT_MICROS) / micros))
    this.#slow.functions.scripts?.begin()
  }

  #elapsedMicros(): number {
    return this.#begunMicros === 0 ? 0 : this.#slow.functions.nowMicros() - this.#begunMicros
  }
}
