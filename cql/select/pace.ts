// How many rows a SELECT reads at once when each may take long: those that call user-defined functions, or look at every text
// with an analyzer. Between two commands others are served, so a command is to take some milliseconds. It begins with few rows
// and asks for more as long as they come fast. A command whose rows turn slow is cut short.
import type { FunctionContext } from "../functions/context.ts"

/** What makes rows slow, and how many of them are tried first. */
export interface SlowRows {
  readonly functions: FunctionContext
  readonly first: number
}

const SHORT_MICROS = 5_000
const LONG_MICROS = 20_000
const GROWTH = 4

export class Pace {
  /** Of the next command at most. */
  rows = 1
  readonly #slow: SlowRows
  #begunMicros = 0
  /** Of the command at hand. */
  #rowsDone = 0

  constructor(slow: SlowRows) {
    this.#slow = slow
  }

  /** A page begins. Functions among its bound values have their own budget. */
  start(): void {
    this.rows = this.#slow.first
    this.#begunMicros = 0
    this.#rowsDone = 0
    this.#slow.functions.scripts?.begin()
  }

  /** Before a row is worked on. */
  row(): void {
    const { functions } = this.#slow
    if (this.#begunMicros === 0) this.#begunMicros = functions.nowMicros()
    this.#rowsDone++
    functions.scripts?.begin()
  }

  /** The command has taken so long that its remaining rows should be left to the next. */
  get isOverdue(): boolean {
    return this.#elapsedMicros() > LONG_MICROS
  }

  /** The command is done. Final functions of aggregates, which may follow, have their own budget. */
  next(): void {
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
