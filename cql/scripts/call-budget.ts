// The time that the function calls of one row or one write may take together, and the meter that enforces it.
//
// The engine asks for fuel after every FUEL_PER_CHECK units of work, wherever it is: in a body, in a built-in function
// or in the regular expression matcher (runtime/real/wasm-meter.ts). `refuel` throws when the budget is used up by the
// clock or by the count of units. The count makes the limit deterministic in the simulator, whose clock stands still
// meanwhile.
import { ScriptError } from "./script-host.ts"

/** About 0.1 ms of work. */
const FUEL_PER_CHECK = 50_000
/** Somewhat more than fast machines manage, so that the clock decides where there is one. */
const FUEL_PER_MS = 3_000_000

export interface BudgetDeps {
  readonly nowMicros: () => number
  /** Calls `fn` once the running code has returned. If absent, each call has its own budget. */
  readonly atTurnEnd?: (fn: () => void) => void
}

/** The engine was stopped in the middle of its work, and must be discarded. */
export class EngineStopped extends ScriptError {
  readonly reason: "time" | "memory"

  constructor(reason: "time" | "memory", message: string) {
    super(message)
    this.reason = reason
  }
}

export class CallBudget {
  readonly #deps: BudgetDeps
  #limitMs = Infinity
  /** Spent by earlier calls of the same row or write. */
  #spentMicros = 0
  #spentFuel = 0
  /** Of the running work, including what earlier calls spent. */
  #begunMicros = 0
  #fuel = 0
  /** Stays set until the next run, so that no code can catch the error and continue. */
  #stopped: EngineStopped | null = null
  #endsWithTurn = false
  readonly #turnEnds = (): void => {
    this.#endsWithTurn = false
    this.reset()
  }

  constructor(deps: BudgetDeps) {
    this.#deps = deps
  }

  /** The calls that follow belong to another row or request. */
  reset(): void {
    this.#spentMicros = 0
    this.#spentFuel = 0
  }

  /** Runs a call, and charges it to the budget if it returns. Throws EngineStopped, or what `work` throws. */
  call<T>(limitMs: number, work: () => T): T {
    const { atTurnEnd, nowMicros } = this.#deps
    if (atTurnEnd === undefined) this.reset()
    else if (!this.#endsWithTurn) {
      this.#endsWithTurn = true
      atTurnEnd(this.#turnEnds)
    }
    this.#begunMicros = nowMicros() - this.#spentMicros
    this.#fuel = this.#spentFuel
    const result = this.#run(limitMs, work)
    this.#spentMicros = nowMicros() - this.#begunMicros
    this.#spentFuel = this.#fuel
    return result
  }

  /** Runs work that has a limit of its own and is not charged to any call. */
  separately<T>(limitMs: number, work: () => T): T {
    this.#begunMicros = this.#deps.nowMicros()
    this.#fuel = 0
    return this.#run(limitMs, work)
  }

  #run<T>(limitMs: number, work: () => T): T {
    this.#limitMs = limitMs
    this.#stopped = null
    let result: T
    try {
      result = work()
    } catch (error) {
      // Cleaning up in a stopped engine can fail in other ways, which hide the cause.
      throw this.#stopped ?? error
    }
    if (this.#stopped !== null) throw this.#stopped
    return result
  }

  /** Returns the units of work until the next check. Throws EngineStopped. */
  readonly refuel = (): number => {
    this.#fuel += FUEL_PER_CHECK
    const limitMs = this.#limitMs
    const isOver = this.#fuel > limitMs * FUEL_PER_MS || this.#deps.nowMicros() - this.#begunMicros > limitMs * 1000
    if (isOver) this.#stopped ??= new EngineStopped("time", `ran longer than ${limitMs}ms`)
    if (this.#stopped !== null) throw this.#stopped
    return FUEL_PER_CHECK
  }

  /** A body that caught this error could tell how much memory other calls have left. */
  readonly outOfMemory = (): void => {
    this.#stopped ??= new EngineStopped("memory", "InternalError: out of memory")
  }
}
