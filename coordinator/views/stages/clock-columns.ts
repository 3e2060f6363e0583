// The part of a stage that reads the clock (`ViewClock`): it drops and extends the rows of the source as of one time, and
// finds the time at which each row will next change.
import { type AsOf, compileOverClock } from "../../../cql/select/clock-expression.ts"
import { isTrue } from "../../../cql/select/sql-logic.ts"
import type { TableSchema } from "../../../data/schema.ts"
import { shownTable } from "../../../data/shown-table.ts"
import type { Buffer } from "../../../runtime/pure.ts"

export const DAY_MS = 86_400_000
/** Changes are sought up to the end of the second day after today. The stage's daily scan finds the later ones. */
const DAYS_AHEAD = 2

type Values = readonly (Buffer | null)[]

export class ClockColumns {
  /** The names of the added columns. */
  readonly names: readonly string[]
  readonly #conditions: readonly ((row: Values) => AsOf)[]
  readonly #columns: readonly ((row: Values) => AsOf)[]

  /** `names` are those of the values in the source's rows. */
  constructor(source: TableSchema, names: readonly string[]) {
    const { conditions = [], columns = [] } = source.view?.clock ?? {}
    this.names = columns.map(({ name }) => name)
    this.#conditions = conditions.map((text) => compileOverClock(text, shownTable(source), names))
    this.#columns = columns.map(({ text }) => compileOverClock(text, shownTable(source), names))
  }

  /** Returns the row followed by the added columns, or null if it fails a condition. */
  apply(row: Values, nowMs: number): Values | null {
    if (!this.#conditions.every((condition) => isTrue(condition(row)(nowMs)))) return null
    return this.#columns.length === 0 ? row : [...row, ...this.#columns.map((column) => column(row)(nowMs))]
  }

  /** Returns the first time after `nowMs` at which `apply` may give another result, or Infinity if it is days away. */
  nextChangeMs(row: Values, nowMs: number): number {
    let nextMs = Infinity
    for (const term of this.#conditions) nextMs = Math.min(nextMs, firstChangeMs(term(row), nowMs))
    for (const term of this.#columns) nextMs = Math.min(nextMs, firstChangeMs(term(row), nowMs))
    return nextMs
  }
}

/** REQUIRES: the value changes at most once within a day in UTC. It may also change at midnight. */
function firstChangeMs(valueAt: AsOf, nowMs: number): number {
  const current = valueAt(nowMs)
  const differs = (ms: number): boolean => {
    const value = valueAt(ms)
    return value === null || current === null ? value !== current : !value.equals(current)
  }
  for (let day = 0, sameMs = nowMs; day <= DAYS_AHEAD; day++) {
    let otherMs = (Math.floor(nowMs / DAY_MS) + day + 1) * DAY_MS - 1
    if (differs(otherMs)) {
      while (otherMs - sameMs > 1) {
        const middleMs = Math.floor((sameMs + otherMs) / 2)
        if (differs(middleMs)) otherMs = middleMs
        else sameMs = middleMs
      }
      return otherMs
    }
    sameMs = otherMs + 1
    if (differs(sameMs)) return sameMs
  }
  return Infinity
}
