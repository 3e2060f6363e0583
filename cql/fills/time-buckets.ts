// The boundaries of a filling view's time buckets (data/fills.ts). They are found by evaluating the view's own expression,
// so months, time zones and origins need no rules here. Times are milliseconds since 1970.
import type { Computation, Evaluator, TableSchema } from "../../data/schema.ts"
import { memoized } from "../../data/schema-changes.ts"
import type { FillingView } from "../../data/fills.ts"
import { nativeType } from "../../data/types/type-name.ts"
import { evaluatorOf } from "../expressions/computation.ts"
import { startOfMonthMs, timeValue } from "./time-values.ts"

const DAY_MS = 86_400_000
/** The years 1000 to 9999. Outside them an expression may fail, so each millisecond counts as a bucket of its own. */
const MIN_MS = startOfMonthMs(1000, 1)
const MAX_MS = startOfMonthMs(9999, 1)
const MAX_LENGTH_MS = 4000 * DAY_MS
const MAX_KNOWN_ENDS = 4096
/** The longest bucket is sought in this leap year, and in its changes of daylight saving time. */
const SAMPLE_YEAR_MS = startOfMonthMs(2024, 1)

const TIMESTAMP = nativeType("timestamp")

export class TimeBuckets {
  readonly #evaluate: Evaluator
  readonly #endsByStart = new Map<number, number>()
  /** Most times lie in the same bucket as the one before. */
  #last = { startMs: 0, endMs: 0 }

  /** `table` only provides the context of the expression. */
  constructor(table: TableSchema, start: Computation) {
    const time = { ...(table.partitionKey[0] as TableSchema["columns"][0]), id: 0, type: TIMESTAMP, reversed: false }
    // With an id it counts as a key, which never throws.
    const key = { ...start, sources: [0], id: 0 }
    this.#evaluate = evaluatorOf({ ...table, view: null, columnById: [time] }, key)
  }

  /** Whether the time lies within the years that have buckets. */
  isRegular(timeMs: number): boolean {
    return MIN_MS <= timeMs && timeMs < MAX_MS
  }

  startOf(timeMs: number): number {
    if (this.#last.startMs <= timeMs && timeMs < this.#last.endMs) return this.#last.startMs
    const startMs = this.#computeStart(timeMs)
    this.#last = { startMs, endMs: this.#endsByStart.get(startMs) ?? startMs }
    return startMs
  }

  /** Returns the end of the time's bucket, which is the start of the next. */
  endOf(timeMs: number): number {
    const startMs = this.startOf(timeMs)
    if (timeMs < this.#last.endMs) return this.#last.endMs
    if (!this.isRegular(timeMs)) return timeMs + 1
    let [low, high] = [timeMs, timeMs + MAX_LENGTH_MS]
    while (high - low > 1) {
      const middle = Math.floor((low + high) / 2)
      if (this.#computeStart(middle) > startMs) high = middle
      else low = middle
    }
    if (this.#endsByStart.size >= MAX_KNOWN_ENDS) this.#endsByStart.clear()
    this.#endsByStart.set(startMs, high)
    this.#last = { startMs, endMs: high }
    return high
  }

  /** Returns the length of the longest bucket, or null if the expression does not divide time into whole seconds. */
  lengthSeconds(): number | null {
    let longestMs = 0
    for (let timeMs = SAMPLE_YEAR_MS; timeMs < SAMPLE_YEAR_MS + 366 * DAY_MS;) {
      const [startMs, endMs] = [this.startOf(timeMs), this.endOf(timeMs)]
      if (startMs > timeMs || this.startOf(endMs) !== endMs || (endMs - startMs) % 1000 !== 0) return null
      longestMs = Math.max(longestMs, endMs - startMs)
      timeMs = Math.max(endMs, timeMs + DAY_MS - 3_600_000)
    }
    return longestMs / 1000
  }

  /** Whether each of these buckets starts where one of the others does. */
  isMadeOf(others: TimeBuckets): boolean {
    for (let timeMs = SAMPLE_YEAR_MS; timeMs < SAMPLE_YEAR_MS + 366 * DAY_MS;) {
      const endMs = this.endOf(timeMs)
      if (others.startOf(endMs) !== endMs) return false
      timeMs = Math.max(endMs, timeMs + DAY_MS - 3_599_000)
    }
    return true
  }

  #computeStart(timeMs: number): number {
    if (!this.isRegular(timeMs)) return timeMs
    const start = this.#evaluate([timeValue(timeMs, false)])
    return start?.length === 8 ? Number(start.readBigInt64BE()) : timeMs
  }
}

export const bucketsOf: (view: FillingView) => TimeBuckets = memoized(
  (view: FillingView) => new TimeBuckets(view, view.view.fills.bucket.start),
)
