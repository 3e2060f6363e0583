// Parses dates, times and timestamps in the proleptic Gregorian calendar. The result never depends on the system's
// clock or time zone. A zone is an offset, Z, UTC, GMT or a name (time-zones.ts), and defaults to UTC.
import { daysFromDate, daysInMonth } from "./civil-days.ts"
import { utcFromLocal } from "./time-zones.ts"

const MS_PER_DAY = 86_400_000

/** A year has four digits, or more if it has a sign. A negative year may also have just four. */
const DATE = /^(\d{4}|\+\d{5,9}|-(?!0000-)\d{4,9})-(\d{2})-(\d{2})$/

/** Parses a date such as `2026-01-31` into days since 1970. Returns null if it is invalid. */
export function parseDate(text: string): number | null {
  const match = DATE.exec(text)
  return match === null ? null : daysFromDate(Number(match[1]), Number(match[2]), Number(match[3]))
}

const TIMESTAMP =
  /^(\d{1,6})-(\d{1,2})-(\d{1,2})(?:[T ](\d{1,2}):(\d{1,2})(?::(\d{1,2})(?:\.(\d{1,9}))?)?)?(?:\s*(Z|UTC|GMT|[+-]\d{2}(?::?\d{2})?)|\s+([A-Z][\w/-]+))?$/
const DATE_WITH_ZONE = /^\d{4}-\d{2}-\d{2}\D/
/**
 * Parses `2026-01-31 12:30:15.123+0100` and its shorter forms into milliseconds since 1970. Returns null if the text is
 * invalid. As in Cassandra, a day up to 31 that the month does not have is clamped to its last day, and midnight may be
 * written as 24:00. Only a date without a time or zone may have a signed year, or lie before the year 1.
 */
export function parseTimestamp(text: string): bigint | null {
  const date = DATE.exec(text.trim())
  if (date !== null) {
    const days = clampedDays(Number(date[1]), Number(date[2]), Number(date[3]))
    return days === null ? null : BigInt(days) * BigInt(MS_PER_DAY)
  }
  const match = TIMESTAMP.exec(text.trim())
  if (match === null || Number(match[1]) === 0) return null
  if (match[4] === undefined && !DATE_WITH_ZONE.test(text.trim())) return null
  const days = clampedDays(Number(match[1]), Number(match[2]), Number(match[3]))
  const hours = Number(match[4] ?? 0)
  const minutes = Number(match[5] ?? 0)
  const seconds = Number(match[6] ?? 0)
  const offset = zoneOffsetMinutes(match[8])
  const ms = Number((match[7] ?? "").padEnd(3, "0").slice(0, 3))
  const isEndOfDay = hours === 24 && minutes === 0 && seconds === 0 && ms === 0
  if (days === null || (hours > 23 && !isEndOfDay) || minutes > 59 || seconds > 59 || offset === null) return null
  const utcMs = BigInt(days) * BigInt(MS_PER_DAY) + BigInt(((hours * 60 + minutes - offset) * 60 + seconds) * 1000 + ms)
  return match[9] === undefined ? utcMs : utcFromLocal(match[9], utcMs)
}

function clampedDays(year: number, month: number, day: number): number | null {
  return day > 31 ? null : daysFromDate(year, month, Math.min(day, daysInMonth(year, month)))
}

function zoneOffsetMinutes(zone: string | undefined): number | null {
  if (zone === undefined || !/^[+-]/.test(zone)) return 0
  const digits = zone.slice(1).replace(":", "")
  const hours = Number(digits.slice(0, 2))
  const minutes = Number(digits.slice(2) || 0)
  if (hours > 18 || minutes > 59) return null
  return (zone.startsWith("-") ? -1 : 1) * (hours * 60 + minutes)
}

const TIME = /^(\d{1,2}):(\d{1,2}):(\d{1,2})(?:\.(\d{1,9}))?$/

/** Parses a time such as `12:30:15.123456789` into nanoseconds since midnight. Returns null if it is invalid. */
export function parseTimeOfDay(text: string): bigint | null {
  const match = TIME.exec(text.trim())
  if (match === null) return null
  const [hours, minutes, seconds] = [Number(match[1]), Number(match[2]), Number(match[3])]
  if (hours > 23 || minutes > 59 || seconds > 59) return null
  return BigInt((hours * 60 + minutes) * 60 + seconds) * 1_000_000_000n + BigInt((match[4] ?? "").padEnd(9, "0"))
}
