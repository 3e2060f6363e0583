// Divides time into the periods within which a clock term changes at most once. They end at midnight in UTC, and
// wherever a conversion of the clock to another time zone changes its date or its offset.
import { compileOverClock } from "../../../cql/expressions/clock-expression.ts"
import { isEvaluationFailure } from "../../../cql/expressions/failing-expressions.ts"
import type { Selectable } from "../../../cql/language/ast-terms.ts"
import { readsClock } from "../../../cql/language/clock-calls.ts"
import { columnsIn, expressionCql, nodesIn, parseExpression } from "../../../cql/terms/expression-tree.ts"
import type { TableSchema } from "../../../data/schema.ts"

export const DAY_MS = 86_400_000
/** Changes are sought up to the end of the second day after today. The stage's daily scan finds the later ones. */
const DAYS = 3
/** No zone changes its offset twice within this time. */
const STEP_MS = 3_600_000

export class ClockPeriods {
  /** Each gives a text that is constant within a period. */
  readonly #phases: readonly ((ms: number) => string)[]
  #today = NaN
  #starts: readonly number[] = []

  constructor(terms: readonly string[], table: TableSchema) {
    const conversions = terms.flatMap((text) => nodesIn(parseExpression(text))).flatMap(conversionIn)
    this.#phases = [...new Set(conversions)].map((text) => {
      const valueAt = compileOverClock(text, table, [])([])
      return (ms) => {
        try {
          return String(valueAt(ms))
        } catch (error) {
          // The term fails too, and its rows store the error.
          if (isEvaluationFailure(error)) return ""
          throw error
        }
      }
    })
  }

  /** Returns the starts of the periods after the first one of the day, in ascending order. */
  startsOn(nowMs: number): readonly number[] {
    const today = Math.floor(nowMs / DAY_MS)
    if (today === this.#today) return this.#starts
    const phaseAt = (ms: number): string => [Math.floor(ms / DAY_MS), ...this.#phases.map((phase) => phase(ms))].join()
    const starts: number[] = []
    for (let ms = today * DAY_MS; ms < (today + DAYS) * DAY_MS;) {
      const phase = phaseAt(ms)
      const differs = (other: number): boolean => phaseAt(other) !== phase
      if (differs(ms + STEP_MS)) starts.push((ms = firstDifferentMs(differs, ms, ms + STEP_MS)))
      else ms += STEP_MS
    }
    this.#today = today
    return (this.#starts = starts)
  }
}

/** REQUIRES: `differs` is false at `fromMs`, and turns true once, no later than at `toMs`. */
export function firstDifferentMs(differs: (ms: number) => boolean, fromMs: number, toMs: number): number {
  let [sameMs, otherMs] = [fromMs, toMs]
  while (otherMs - sameMs > 1) {
    const middleMs = Math.floor((sameMs + otherMs) / 2)
    if (differs(middleMs)) otherMs = middleMs
    else sameMs = middleMs
  }
  return otherMs
}

/** If the node converts the clock, returns an expression for the date and the offset of the result. */
function conversionIn(node: Selectable): string[] {
  if (node.kind !== "function" || !readsClock(node) || columnsIn(node).length > 0) return []
  const [first, second, third] = node.arguments.map(expressionCql)
  const { name } = node.name
  const [zone, time] =
    name === "timezone" ? [first, second] : name === "date_trunc" ? [third, `CAST(${second} AS timestamptz)`] : []
  const converted = `timezone(${zone}, ${time})`
  return zone === undefined ? [] : [`concat(CAST(${converted} AS date), ' ', CAST(${converted} - (${time}) AS text))`]
}
