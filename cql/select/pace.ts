// How many rows a SELECT reads at once when each may take long: those that call user-defined functions, or look at every text
// with an analyzer. Between two commands others are served, so a command is to take some milliseconds. It begins with few rows
// and asks for more as long as they come fast. A command whose rows turn slow is cut short, and a page whose functions
// are slow for very many rows fails.
import { FunctionFailureError } from "../errors.ts"
import type { FunctionContext } from "../functions/context.ts"

/** What makes rows slow, and how many of them are tried first. */
export interface SlowRows {
  readonly functions: FunctionContext
  readonly first: number
}

export interface CalledFunction {
  readonly keyspace: string
  readonly name: string
}

const SHORT_MICROS = 5_000
const LONG_MICROS = 20_000
const GROWTH = 4
/** A page may take so many function timeouts (10 s by default), and ALLOWED_MICROS_PER_ROW more for each row. */
const TIMEOUTS_PER_PAGE = 50
const ALLOWED_MICROS_PER_ROW = 1000

export class Pace {
  /** Of the next command at most. */
  rows = 1
  readonly #slow: SlowRows
  readonly #called: CalledFunction | undefined
  #begunMicros = 0
  /** Of the command at hand. */
  #rowsDone = 0
  /** Of the page: the time of its finished commands, less the allowance of their rows. */
  #excessMicros = 0

  /** `called`: the statement's first user-defined function, if it has any. */
  constructor(slow: SlowRows, called?: CalledFunction) {
    this.#called = called
    this.#slow = slow
  }

  /** A page begins. Functions among its bound values have their own budget. */
  start(): void {
    this.rows = this.#slow.first
    this.#begunMicros = 0
    this.#rowsDone = 0
    this.#excessMicros = 0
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
    this.#excessMicros += micros - done * ALLOWED_MICROS_PER_ROW
    if (micros < SHORT_MICROS) this.rows *= GROWTH
    else if (micros > LONG_MICROS) this.rows = Math.max(1, Math.floor((done * SHORT_MICROS) / micros))
    this.#slow.functions.scripts?.begin()
  }

  /** Before another command. Throws FunctionFailureError when the page has used up its time. */
  checkDeadline(): void {
    const called = this.#called
    const { scripts } = this.#slow.functions
    if (called === undefined || scripts === undefined) return
    const limitMs = TIMEOUTS_PER_PAGE * scripts.limits.failTimeoutMs
    if (this.#excessMicros <= limitMs * 1000) return
    const message = `User defined functions ran longer than ${limitMs}ms for one page; select fewer rows at a time`
    throw new FunctionFailureError(called.keyspace, called.name, [], message)
  }

  #elapsedMicros(): number {
    return this.#begunMicros === 0 ? 0 : this.#slow.functions.nowMicros() - this.#begunMicros
  }
}
