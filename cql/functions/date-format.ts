// The formats of to_char(): a subset of PostgreSQL's patterns, with English names. PostgreSQL copies letters that are
// no pattern to the result. Here they are an error, so that an unsupported pattern cannot give a wrong text.
import { InvalidRequestError } from "../errors.ts"
import * as calendar from "./calendar.ts"
import type { Field, Instant } from "./calendar.ts"

export type DateFormat = (instant: Instant) => string

const MAX_FORMAT_LENGTH = 1000
export const MONTHS = "January February March April May June July August September October November December".split(" ")
export const WEEKDAYS = "Monday Tuesday Wednesday Thursday Friday Saturday Sunday".split(" ")

const hour12: Field = (instant) => calendar.hour(instant) % 12 || 12
const monthName: DateFormat = (instant) => MONTHS[calendar.month(instant) - 1] as string
const weekdayName: DateFormat = (instant) => WEEKDAYS[calendar.isoWeekday(instant) - 1] as string
const meridiem: DateFormat = (instant) => (calendar.hour(instant) < 12 ? "AM" : "PM")

/** Each pattern's width and value. A pattern precedes those that are a prefix of it. */
const PATTERNS: Readonly<Record<string, readonly [number, Field | DateFormat]>> = {
  YYYY: [4, calendar.year],
  YY: [2, (instant) => calendar.year(instant) % 100],
  IYYY: [4, calendar.isoYear],
  IW: [2, calendar.isoWeek],
  IDDD: [3, (instant) => 7 * (calendar.isoWeek(instant) - 1) + calendar.isoWeekday(instant)],
  ID: [1, calendar.isoWeekday],
  Q: [1, calendar.quarter],
  Month: [9, monthName],
  Mon: [3, monthName],
  MM: [2, calendar.month],
  Day: [9, weekdayName],
  Dy: [3, weekdayName],
  DDD: [3, calendar.dayOfYear],
  DD: [2, calendar.day],
  D: [1, (instant) => (calendar.isoWeekday(instant) % 7) + 1],
  HH24: [2, calendar.hour],
  HH12: [2, hour12],
  HH: [2, hour12],
  MI: [2, calendar.minute],
  SSSS: [1, ({ restMs }) => Math.floor(restMs / 1000)],
  SS: [2, calendar.second],
  MS: [3, ({ restMs }) => String(restMs % 1000).padStart(3, "0")],
  AM: [2, meridiem],
  PM: [2, meridiem],
}

/** Throws InvalidRequestError. */
export function compileDateFormat(format: string): DateFormat {
  if (format.length > MAX_FORMAT_LENGTH)
    throw new InvalidRequestError(`The format of to_char cannot be longer than ${MAX_FORMAT_LENGTH} characters`)
  const parts: DateFormat[] = []
  for (let rest = format; rest !== "";) {
    const [length, part] = leadingLiteral(rest) ?? leadingPattern(rest)
    parts.push(part)
    rest = rest.slice(length)
  }
  return (instant) => parts.map((part) => part(instant)).join("")
}

function leadingLiteral(format: string): [number, DateFormat] | null {
  const match = /^(?:"([^"\\]*)"|[^A-Za-z"\\]+)/.exec(format)
  return match === null ? null : [match[0].length, () => match[1] ?? match[0]]
}

function leadingPattern(format: string): [number, DateFormat] {
  const isPadded = !/^(?:FM|fm)/.test(format)
  const at = isPadded ? 0 : 2
  for (const [pattern, [width, valueOf]] of Object.entries(PATTERNS)) {
    const inCase = CASES.find((convert) => format.startsWith(convert(pattern), at))
    if (inCase === undefined) continue
    const padding = isPadded ? width : 0
    const part: DateFormat = (instant) => {
      const value = valueOf(instant)
      if (typeof value === "number") return String(Math.abs(value)).padStart(padding, "0")
      return inCase(value.slice(0, width)).padEnd(padding)
    }
    return [at + pattern.length, part]
  }
  throw new InvalidRequestError(
    `Unsupported pattern at '${format}' in the format of to_char: use ${Object.keys(PATTERNS).join(", ")}, and put other letters in double quotes`,
  )
}

/** A name is printed in the case in which its pattern is written. */
const CASES: readonly ((text: string) => string)[] = [
  (text) => text,
  (text) => text.toUpperCase(),
  (text) => text.toLowerCase(),
]
