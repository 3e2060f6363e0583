// Arithmetic on timestamps and durations. Months and days follow the calendar (UTC, proleptic Gregorian), and the rest
// of a duration is added as milliseconds. Timestamps have 64 bits, too many for a double, so they are BigInts except in
// calendar calculations, which count days.
import type { DurationValue } from "../../data/types/operations.ts"
import { InvalidRequestError } from "../errors.ts"
import { daysFromDate, daysInMonth } from "../values/civil-days.ts"
import { civilDate, durationText, splitDays } from "../values/value-text.ts"

const MS_PER_DAY = 86_400_000n
const NANOSECONDS_PER_MS = 1_000_000n
const NANOSECONDS_PER_DAY = 86_400_000_000_000n
/** The calendar repeats after 400 years. */
const MONTHS_OF_CYCLE = 4800

/**
 * Adds a duration to a timestamp, or subtracts it if `sign` is -1. If the resulting month is too short for the day of
 * the month, its last day is used.
 */
export function addDuration(ms: bigint, { months, days, nanoseconds }: DurationValue, sign: 1 | -1): bigint {
  return addMonths(ms, sign * months) + BigInt(sign) * (BigInt(days) * MS_PER_DAY + nanoseconds / NANOSECONDS_PER_MS)
}

function addMonths(ms: bigint, months: number): bigint {
  if (months === 0) return ms
  const { days, restMs } = splitDays(ms)
  const date = civilDate(days)
  const count = date.year * 12 + date.month - 1 + months
  const year = Math.floor(count / 12)
  const month = count - year * 12 + 1
  return (
    BigInt(daysFromDate(year, month, Math.min(date.day, daysInMonth(year, month))) ?? 0) * MS_PER_DAY + BigInt(restMs)
  )
}

/** Returns the latest time of the form `from` + n × `duration` that is not after `ms`. Throws InvalidRequestError. */
export function floorTime(ms: bigint, duration: DurationValue, from: bigint): bigint {
  if (from > ms) throw new InvalidRequestError("The floor function starting time is greater than the provided time")
  rejectNegative(duration)
  const { months, days, nanoseconds } = duration
  const step = BigInt(days) * MS_PER_DAY + nanoseconds / NANOSECONDS_PER_MS
  if (months === 0) return step === 0n ? ms : ms - ((ms - from) % step)
  const at = civilDate(splitDays(ms).days)
  const start = civilDate(splitDays(from).days)
  let count = Math.trunc(((at.year - start.year) * 12 + at.month - start.month) / months)
  let whole = addMonths(from, count * months)
  const back = (steps: number): bigint => addMonths(whole, -steps * months) + BigInt(count - steps) * step
  // Cassandra goes back one duration at a time, and once a short month has clamped the day of the month, the day stays
  // clamped. Take single steps too, for as long as clamping can still occur.
  for (let left = start.day > 28 ? MONTHS_OF_CYCLE : 0; left > 0 && step > 0n && back(0) > ms; left--, count--)
    whole = addMonths(whole, -months)
  // Find the remaining steps by binary search, since there may be billions of them.
  let [low, high] = [0, step === 0n ? 0 : count]
  while (low < high) {
    const middle = Math.floor((low + high) / 2)
    if (back(middle) > ms) low = middle + 1
    else high = middle
  }
  const floor = back(low)
  return floor > from ? floor : from
}

/** Like `floorTime` from 1970, but n is negative for an earlier time. Throws InvalidRequestError. */
export function floorAnyTime(ms: bigint, duration: DurationValue): bigint {
  if (ms >= 0n) return floorTime(ms, duration, 0n)
  rejectNegative(duration)
  const { months, days, nanoseconds } = duration
  const step = BigInt(days) * MS_PER_DAY + nanoseconds / NANOSECONDS_PER_MS
  if (months === 0) return step === 0n ? ms : ms - (((ms % step) + step) % step)
  const back = (steps: number): bigint => addMonths(0n, -steps * months) - BigInt(steps) * step
  const { year, month } = civilDate(splitDays(ms).days)
  // The months alone reach the time in `high` steps.
  let [low, high] = [1, Math.ceil(((1970 - year) * 12 + 1 - month) / months)]
  while (low < high) {
    const middle = Math.floor((low + high) / 2)
    if (back(middle) > ms) low = middle + 1
    else high = middle
  }
  return back(low)
}

/** Rounds a time of day, in nanoseconds, down to a multiple of `duration`. Throws InvalidRequestError. */
export function floorTimeOfDay(nanoseconds: bigint, duration: DurationValue): bigint {
  rejectNegative(duration)
  if (duration.months !== 0 || duration.days !== 0 || duration.nanoseconds > NANOSECONDS_PER_DAY) {
    throw new InvalidRequestError("For time values, the floor can only be computed for durations smaller that a day")
  }
  return duration.nanoseconds === 0n ? nanoseconds : nanoseconds - (nanoseconds % duration.nanoseconds)
}

/** Throws InvalidRequestError unless the duration is a whole number of days, as floor() on a date requires. */
export function checkDayPrecision(duration: DurationValue): void {
  if (duration.nanoseconds % NANOSECONDS_PER_DAY === 0n) return
  throw new InvalidRequestError(
    `The floor on date values cannot be computed for the ${durationText(duration)} duration as precision is below 1 day`,
  )
}

/**
 * Throws InvalidRequestError unless the duration is a whole number of milliseconds, as floor() on a timestamp requires.
 */
export function checkMillisecondPrecision(duration: DurationValue): void {
  if (duration.nanoseconds % NANOSECONDS_PER_MS === 0n) return
  throw new InvalidRequestError(
    `The floor cannot be computed for the ${durationText(duration)} duration as precision is below 1 millisecond`,
  )
}

function rejectNegative({ months, days, nanoseconds }: DurationValue): void {
  if (months < 0 || days < 0 || nanoseconds < 0n)
    throw new InvalidRequestError("Negative durations are not supported by the floor function")
}
