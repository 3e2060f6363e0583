// The fields of a point in time, in UTC and the proleptic Gregorian calendar.
import { daysFromDate } from "../values/civil-days.ts"
import { civilDate } from "../values/value-text.ts"

export interface Instant {
  /** Days since 1970-01-01. */
  readonly days: number
  /** Milliseconds since midnight. */
  readonly restMs: number
}

export type Field = (instant: Instant) => number

export const year: Field = ({ days }) => withoutYearZero(civilDate(days).year)
export const month: Field = ({ days }) => civilDate(days).month
export const quarter: Field = (instant) => Math.ceil(month(instant) / 3)
export const day: Field = ({ days }) => civilDate(days).day
export const dayOfYear: Field = ({ days }) => days - startOfMonths(days, 12) + 1
export const hour: Field = ({ restMs }) => Math.floor(restMs / 3_600_000)
export const minute: Field = ({ restMs }) => Math.floor(restMs / 60_000) % 60
export const second: Field = ({ restMs }) => Math.floor(restMs / 1000) % 60
/** Monday is 1 and Sunday is 7. Day 0 was a Thursday. */
export const isoWeekday: Field = ({ days }) => (((days % 7) + 10) % 7) + 1
export const isoYear: Field = (instant) => year(thursdayOf(instant))
export const isoWeek: Field = (instant) => Math.ceil(dayOfYear(thursdayOf(instant)) / 7)

/** Returns the first day of the month (1), quarter (3) or year (12) that contains the day. */
export function startOfMonths(days: number, months: number): number {
  const date = civilDate(days)
  return daysFromDate(date.year, date.month - ((date.month - 1) % months), 1) as number
}

/** An ISO 8601 week belongs to the year of its Thursday. */
function thursdayOf(instant: Instant): Instant {
  return { days: instant.days + 4 - isoWeekday(instant), restMs: 0 }
}

/** As in PostgreSQL, 1 BC is the year -1. */
function withoutYearZero(astronomical: number): number {
  return astronomical > 0 ? astronomical : astronomical - 1
}
