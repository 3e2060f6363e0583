// Durations as SQL's intervals. The months, days and time of an interval may differ in sign, which those of a duration
// may not, so the result of a whole expression passes through `withOneSign`.
import type { DurationValue } from "../../data/types/operations.ts"
import { DURATION } from "../../data/types/times.ts"
import type { Buffer } from "../../runtime/pure.ts"
import { sqlError } from "./sql/errors.ts"
import { roundHalfEven } from "./sql/numeric.ts"
import { decodeDuration } from "./time-functions.ts"

export const NANOSECONDS_PER_DAY = 86_400_000_000_000n
const DAYS_PER_MONTH = 30
const SECONDS_PER_DAY = 86_400

export function encodeInterval(value: DurationValue): Buffer {
  const { months, days, nanoseconds } = value
  if (months !== (months | 0) || days !== (days | 0) || BigInt.asIntN(64, nanoseconds) !== nanoseconds) throw overflow()
  return DURATION.encode(value)
}

/** Returns the interval of this length, in whole days and a remainder. */
export function intervalOfLength(nanoseconds: bigint, months = 0): DurationValue {
  return { months, days: Number(nanoseconds / NANOSECONDS_PER_DAY), nanoseconds: nanoseconds % NANOSECONDS_PER_DAY }
}

/** Returns the length by which intervals are ordered, in which a month has 30 days. */
export function intervalLength({ months, days, nanoseconds }: DurationValue): bigint {
  return BigInt(months * DAYS_PER_MONTH + days) * NANOSECONDS_PER_DAY + nanoseconds
}

export function compareIntervals(a: Buffer, b: Buffer): number {
  return Math.sign(Number(intervalLength(decodeDuration(a)) - intervalLength(decodeDuration(b))))
}

export function addIntervals(a: DurationValue, b: DurationValue, sign: 1 | -1): DurationValue {
  return {
    months: a.months + sign * b.months,
    days: a.days + sign * b.days,
    nanoseconds: a.nanoseconds + BigInt(sign) * b.nanoseconds,
  }
}

/** Multiplies or divides each part, to a microsecond. Fractions of months become days, and those of days become time. */
export function scaleInterval(value: DurationValue, scale: (part: number) => number): DurationValue {
  const toMicroseconds = (seconds: number): number => roundHalfEven(seconds * 1e6) / 1e6
  const [months, days] = [scale(value.months), scale(value.days)]
  const daysOfMonths = toMicroseconds((months % 1) * DAYS_PER_MONTH)
  const seconds = toMicroseconds(((days % 1) + daysOfMonths - Math.trunc(daysOfMonths)) * SECONDS_PER_DAY)
  const microseconds = roundHalfEven(scale(Number(value.nanoseconds) / 1000) + (seconds % SECONDS_PER_DAY) * 1e6)
  if (!Number.isFinite(microseconds)) throw overflow()
  return {
    months: Math.trunc(months),
    days: Math.trunc(days) + Math.trunc(daysOfMonths) + Math.trunc(seconds / SECONDS_PER_DAY),
    nanoseconds: BigInt(microseconds) * 1000n,
  }
}

/** Converts an interval to a valid duration of the same length, by exchanging days for time, and months if necessary. */
export function withOneSign(bytes: Buffer): Buffer {
  if (bytes.length === 0 || DURATION.validate(bytes, 0, bytes.length) === null) return bytes
  const value = decodeDuration(bytes)
  const rest = intervalLength({ ...value, months: 0 })
  const keepsMonths = BigInt(value.months) * rest >= 0n
  return encodeInterval(keepsMonths ? intervalOfLength(rest, value.months) : intervalOfLength(intervalLength(value)))
}

function overflow(): Error {
  return sqlError("datetime_field_overflow", "interval out of range")
}
