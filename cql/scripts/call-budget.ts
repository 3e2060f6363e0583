// The time budget that the UDF calls of one row or one write share, and the meter that enforces it.
//
// UDFs run in QuickJS, a JavaScript interpreter (sandbox.ts). This engine calls `refuel` after every FUEL_PER_CHECK
// units of work (fuel), whether it is running a body, a built-in function or the regular expression matcher
// (runtime/real/wasm-meter.ts). `refuel` throws once the budget is exhausted, either in elapsed time or in fuel.
// Counting fuel makes the limit deterministic in the simulator, whose clock does not advance during a call.
import { ScriptError } from "./script-host.ts"

/** About 0.1 ms of work. */
const FUEL_PER_CHECK = 50_000
/** Somewhat more than a fast machine manages, so that with a real clock the time limit is reached first. */
const FUEL_PER_MS = 3_000_000

export interface BudgetDeps {
  readonly nowMicros: () => number
  /**
   * Calls `fn` at the end of this event loop iteration. The budget is reset then, so that time used earlier is not
   * charged to unrelated calls. If absent, each call has its own budget.
   */
  readonly atTurnEnd?: (fn: () => void) => void
}

/** Thrown when the engine was interrupted in the middle of its work. The engine must then be discarded. */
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
  /** The time and fuel that earlier calls of the same row or write have used. */
  #spentMicros = 0
  #spentFuel = 0
  /** The start time and fuel count of the running work, both adjusted to include what earlier calls used. */
  #begunMicros = 0
  #fuel = 0
  /** Stays set until the next run, so that no code can catch the error and continue. */
  #stopped: EngineStopped | null = null
  #isResetScheduled = false
  readonly #resetAtTurnEnd = (): void => {
    this.#isResetScheduled = false
    this.reset()
  }

  constructor(deps: BudgetDeps) {
    this.#deps = deps
  }

  /** Starts a new budget, for the calls of another row or request. */
  reset(): void {
    this.#spentMicros = 0
    this.#spentFuel = 0
  }

  /** Runs a call, and charges it to the budget if it returns. Throws EngineStopped, or what `work` throws. */
  call<T>(limitMs: number, work: () => T): T {
    const { atTurnEnd, nowMicros } = this.#deps
    if (atTurnEnd === undefined) this.reset()
    else if (!this.#isResetScheduled) {
      this.#isResetScheduled = true
      atTurnEnd(this.#resetAtTurnEnd)
    }
    this.#begunMicros = nowMicros() - this.#spentMicros
    this.#fuel = this.#spentFuel
    const result = this.#run(limitMs, work)
    this.#spentMicros = nowMicros() - this.#begunMicros
    this.#spentFuel = this.#fuel
    return result
  }

  /** Runs work under its own time limit, without charging it to the budget. */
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
      // Cleanup in a stopped engine can throw other errors, which would hide the real cause.
      // oxlint-disable-next-line typescript/no-unnecessary-condition -- `work` may set it.
      throw this.#stopped ?? error
    }
    // oxlint-disable-next-line typescript/no-unnecessary-condition -- `work` may set it.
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

  /**
   * Stops the engine when it runs out of memory. A body must not be able to catch this error, because it could then
   * measure how much memory other calls have left.
   */
  readonly outOfMemory = (): void => {
    this.#stopped ??= new EngineStopped("memory", "InternalError: out of memory")
  }
}
