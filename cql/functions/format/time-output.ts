// PostgreSQL's to_char for timestamps, dates and intervals, with English names.
import { InvalidRequestError } from "../../errors.ts"
import type { Instant } from "../calendar.ts"
import { MONTHS, WEEKDAYS } from "../date-format.ts"
import { type TemplateItem, inCaseOf, ordinalSuffix, romanNumeral, templateSplitter } from "./template.ts"
import * as calendar from "../calendar.ts"

/** The fields of an interval can be negative, and its hours can exceed a day. */
export interface TimeFields {
  readonly year: number
  readonly month: number
  readonly day: number
  readonly microseconds: bigint
  /** Null for an interval. */
  readonly instant: Instant | null
}

export interface TimeItem extends TemplateItem {
  /** False after the prefix FM. */
  readonly isPadded: boolean
  /** TH or th, if it follows. */
  readonly suffix: string | null
}

type Read<T> = (time: TimeFields) => T

const ofCalendar =
  <T>(field: (instant: Instant) => T): Read<T> =>
  ({ instant }) => {
    if (instant === null)
      throw new InvalidRequestError("The format of an interval cannot have patterns that need a calendar date")
    return field(instant)
  }
const clock =
  (unit: number, count = Infinity): Read<number> =>
  ({ microseconds }) =>
    Number(microseconds / BigInt(unit)) % count
const hours = clock(3600e6)
const hour12: Read<number> = (time) => hours(time) % 12 || 12
const weekday = ofCalendar(calendar.isoWeekday)
const isoYear = ofCalendar((instant) => Math.abs(calendar.isoYear(instant)))
const year: Read<number> = (time) => (time.instant === null ? time.year : Math.abs(time.year))
const dayOfYear: Read<number> = (time) =>
  time.instant === null ? 360 * time.year + 30 * time.month + time.day : calendar.dayOfYear(time.instant)
const monthName: Read<string> = (time) => MONTHS[ofCalendar(calendar.month)(time) - 1] as string
const dayName: Read<string> = (time) => WEEKDAYS[weekday(time) - 1] as string
const meridiem: Read<string> = (time) => (hours(time) % 24 >= 12 ? "PM" : "AM")
const era: Read<string> = (time) => (ofCalendar(calendar.year)(time) < 0 ? "BC" : "AD")
const dotted =
  (read: Read<string>): Read<string> =>
  (time) =>
    read(time).replaceAll(/./g, "$&.")

/** Each pattern's width and value. */
export const TIME_PATTERNS: Readonly<Record<string, readonly [number, Read<number | string>]>> = {
  YYYY: [4, year],
  YYY: [3, (time) => year(time) % 1000],
  YY: [2, (time) => year(time) % 100],
  Y: [1, (time) => year(time) % 10],
  "Y,YYY": [0, (time) => String(year(time)).padStart(4, "0").replace(/...$/, ",$&")],
  IYYY: [4, isoYear],
  IYY: [3, (time) => isoYear(time) % 1000],
  IY: [2, (time) => isoYear(time) % 100],
  I: [1, (time) => isoYear(time) % 10],
  CC: [
    2,
    (time) =>
      time.instant === null ? Math.trunc(time.year / 100) : Math.sign(time.year) * Math.ceil(year(time) / 100),
  ],
  Q: [1, ofCalendar(calendar.quarter)],
  MM: [2, ({ month }) => month],
  MONTH: [9, monthName],
  MON: [3, (time) => monthName(time).slice(0, 3)],
  RM: [4, (time) => romanNumeral(ofCalendar(calendar.month)(time))],
  WW: [2, (time) => Math.trunc((dayOfYear(time) - 1) / 7) + 1],
  W: [1, ({ day }) => Math.trunc((day - 1) / 7) + 1],
  IW: [2, ofCalendar(calendar.isoWeek)],
  DDD: [3, dayOfYear],
  DD: [2, ({ day }) => day],
  D: [1, (time) => (weekday(time) % 7) + 1],
  IDDD: [3, (time) => 7 * (ofCalendar(calendar.isoWeek)(time) - 1) + weekday(time)],
  ID: [1, weekday],
  J: [1, ofCalendar(({ days }) => days + JULIAN_1970)],
  DAY: [9, dayName],
  DY: [3, (time) => dayName(time).slice(0, 3)],
  HH24: [2, hours],
  HH12: [2, hour12],
  HH: [2, hour12],
  MI: [2, clock(60e6, 60)],
  SS: [2, clock(1e6, 60)],
  SSSS: [1, clock(1e6)],
  SSSSS: [1, clock(1e6)],
  MS: fraction(3),
  US: fraction(6),
  ...Object.fromEntries([1, 2, 3, 4, 5, 6].map((digits) => [`FF${digits}`, fraction(digits)])),
  AM: [2, meridiem],
  PM: [2, meridiem],
  "A.M.": [4, dotted(meridiem)],
  "P.M.": [4, dotted(meridiem)],
  AD: [2, era],
  BC: [2, era],
  "A.D.": [4, dotted(era)],
  "B.C.": [4, dotted(era)],
  TZ: [0, ofCalendar(() => "UTC")],
  TZH: [3, ofCalendar(() => "+00")],
  TZM: [2, ofCalendar(() => "00")],
  OF: [3, ofCalendar(() => "+00")],
}
export const JULIAN_1970 = 2_440_588

const split = templateSplitter([...Object.keys(TIME_PATTERNS), "Month", "Mon", "Day", "Dy", "FM", "TM", "FX", "TH"])

/** Attaches the prefixes and suffixes to their patterns. Throws InvalidRequestError. */
export function timeItems(template: string): TimeItem[] {
  return split(template).flatMap(({ pattern, text }, at, all): TimeItem[] => {
    const [before, after] = [all[at - 1]?.pattern ?? "", all[at + 1]]
    if (pattern === "FM" || pattern === "TM" || pattern === "FX" || (pattern === "TH" && before in TIME_PATTERNS))
      return []
    if (pattern === null || pattern === "TH")
      return Array.from(text, (each) => ({ pattern: null, text: each, isPadded: true, suffix: null }))
    const isPadded = before !== "FM" && !(before === "TM" && ["MONTH", "DAY"].includes(pattern))
    return [{ pattern, text, isPadded, suffix: after?.pattern === "TH" ? after.text : null }]
  })
}

/** Throws InvalidRequestError if the items need a date, and the fields are those of an interval. */
export function formatTime(items: readonly TimeItem[], time: TimeFields): string {
  const textOf = ({ pattern, text, isPadded, suffix }: TimeItem): string => {
    if (pattern === null) return text
    const [full, read] = TIME_PATTERNS[pattern] as (typeof TIME_PATTERNS)[string]
    const [width, value] = [isPadded ? full : 0, read(time)]
    if (typeof value === "string") return inCaseOf(text, value).padEnd(width)
    // Only in counts of days and weeks does the sign take the place of a digit.
    const digits = padded(value, value < 0 && !/^[DW]/.test(pattern) ? width + 1 : width)
    return suffix === null ? digits : digits + inCaseOf(suffix, ordinalSuffix(digits))
  }
  return items.map(textOf).join("")
}

function fraction(digits: number): readonly [number, Read<string>] {
  const read = clock(10 ** (6 - digits), 10 ** digits)
  return [digits, (time) => padded(read(time), digits)]
}

function padded(value: number, width: number): string {
  return value < 0 ? `-${String(-value).padStart(width - 1, "0")}` : String(value).padStart(width, "0")
}
