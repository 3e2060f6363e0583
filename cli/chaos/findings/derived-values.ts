// Decides whether an application computes the values of a column from the values that it has read.
//
// Updates without a rival show the usual steps, such as -1. When another write came in between, a computed value is a
// usual step from what was read. A sequence number or a measurement is instead a usual step from the value that it
// replaces, and an unrelated value is close to neither.
import { type ColumnValue, amountOf, difference, sizeOf } from "./values.ts"

export interface Rewrite {
  readonly read: ColumnValue
  readonly replaced: ColumnValue
  readonly written: ColumnValue
  /** Whether the first attempt at this write was sent after the first attempt at the replaced one. */
  readonly isSentLater: boolean
}

interface Step {
  readonly fromRead: number
  readonly fromReplaced: number
  readonly isSentLater: boolean
}

type Measure = (value: ColumnValue) => number

const MAX_USUAL_STEPS = 200
const MIN_FIXED_FRACTION = 0.8
const MIN_VARYING_STEPS = 12
const MIN_WANDERING_STEPS = 40
const MIN_UNORDERED_FRACTION = 0.1
const MAX_CLOCK_JITTER = Math.log10(1.07)
const MAX_CLOCK_DRIFT = Math.log10(1.015)

/** Each element of `series` holds the updates of one row, in order. */
export function areDerived(series: readonly (readonly Rewrite[])[]): boolean {
  // Two clients that set the same constant lose nothing.
  if (new Set(series.flat().map(({ written }) => written.text)).size < 2) return false
  const isNumber = ({ written }: Rewrite): boolean => /^[\d.e+-]+$/i.test(written.text)
  return followReads(series, amountOf) || (!series.flat().every(isNumber) && followReads(series, sizeOf))
}

function followReads(series: readonly (readonly Rewrite[])[], measure: Measure): boolean {
  const steps = series
    .flat()
    .filter(({ read }) => read.timestamp !== -Infinity)
    .map(({ read, replaced, written, isSentLater }) => ({
      isSentLater,
      fromRead: difference(measure(written), measure(read)),
      fromReplaced: difference(measure(written), measure(replaced)),
    }))
    .filter(({ fromRead, fromReplaced }) => !Number.isNaN(fromRead + fromReplaced))
  const usual = steps
    .filter(({ fromRead, fromReplaced }) => fromRead === fromReplaced)
    .map(({ fromRead }) => fromRead)
    .slice(-MAX_USUAL_STEPS)
  if (2 * usual.filter((step) => step !== 0).length <= usual.length) return false
  const oddness = (step: number): number => mean(usual.map((each) => Math.sqrt(Math.abs(each - step))))
  const votes = steps
    .map(({ fromRead, fromReplaced }) => Math.sign(oddness(fromReplaced) - oddness(fromRead)))
    .filter((vote) => vote !== 0)
  // The lead of the votes for the read, in standard deviations of a fair coin.
  const lead = mean(votes) * Math.sqrt(votes.length)
  if (areMostlyEqual(steps.map(({ fromRead }) => fromRead))) return lead > 0
  const all = series.flat().map(({ written }) => written)
  if (steps.length < MIN_VARYING_STEPS || isSequence(all.map(measure)) || isClock(all, measure)) return false
  // Unrelated values fall as often as they rise, and do not wander further than one step.
  const direction = mean(steps.map(({ fromRead }) => Math.sign(fromRead)))
  const contended = steps.filter(({ fromRead, fromReplaced }) => fromRead !== fromReplaced)
  if (areInSendingOrder(contended, direction)) return false
  if (Math.abs(direction) > 0.9) {
    const goesBack = contended.some(({ fromReplaced }) => fromReplaced * direction <= 0)
    return goesBack && (lead > 0 || followReadsOnAverage(contended, mean(usual)))
  }
  const wanders = mean(steps.map(({ fromRead }) => Math.abs(fromRead))) < 0.6 * spreadOf(series, measure)
  return steps.length >= MIN_WANDERING_STEPS && wanders && lead > 1.5
}

/** When amounts vary widely, their mean says more than the votes of single steps. */
function followReadsOnAverage(steps: readonly Step[], usualStep: number): boolean {
  const error = (values: number[]): number => Math.abs(mean(values) - usualStep)
  return error(steps.map(({ fromRead }) => fromRead)) < error(steps.map(({ fromReplaced }) => fromReplaced))
}

/** A total that the application keeps itself, such as an offset, goes back only when a write is delayed or retried. */
function areInSendingOrder(steps: readonly Step[], direction: number): boolean {
  const unordered = steps.filter(
    ({ fromReplaced, isSentLater }) => fromReplaced * (isSentLater ? direction : -direction) <= 0,
  )
  return unordered.length <= MIN_UNORDERED_FRACTION * steps.length
}

/** Numbers from one shared sequence are evenly spaced and never equal, in whatever order they are written. */
function isSequence(values: readonly number[]): boolean {
  const sorted = values.toSorted((a, b) => a - b)
  const gaps = sorted.slice(1).map((value, index) => difference(value, sorted[index] as number))
  return !gaps.includes(0) && areMostlyEqual(gaps)
}

/** A clock, such as an uptime, advances by a power of ten for each microsecond of the write timestamps. */
function isClock(values: readonly ColumnValue[], measure: Measure): boolean {
  const sorted = values.toSorted((a, b) => a.timestamp - b.timestamp)
  const half = sorted.length >> 1
  const exponents = sorted.slice(half).map((later, index) => {
    const earlier = sorted[index] as ColumnValue
    return Math.log10((measure(later) - measure(earlier)) / (later.timestamp - earlier.timestamp))
  })
  const errors = exponents.map((exponent) => exponent - Math.round(exponent))
  return mean(errors.map(Math.abs)) < MAX_CLOCK_JITTER && Math.abs(mean(errors)) < MAX_CLOCK_DRIFT
}

function areMostlyEqual(values: readonly number[]): boolean {
  return [...Map.groupBy(values, Number).values()].some(({ length }) => length >= MIN_FIXED_FRACTION * values.length)
}

/** Returns the mean distance between values of one row that were written far apart. */
function spreadOf(series: readonly (readonly Rewrite[])[], measure: Measure): number {
  return mean(
    series.flatMap((updates) => {
      const values = updates.map(({ written }) => measure(written)).filter(Number.isFinite)
      const half = values.length >> 1
      // Two offsets, because writers that take turns would otherwise be compared only with each other.
      return values.flatMap((value, index) =>
        values.slice(index + half, index + half + 2).map((later) => Math.abs(later - value)),
      )
    }),
  )
}

function mean(values: readonly number[]): number {
  return values.reduce((sum, value) => sum + value, 0) / values.length
}
