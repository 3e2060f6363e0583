// PostgreSQL's to_date and to_timestamp with a template. Spaces are skipped, a separator matches any other or none, and a
// number has a fixed width only if another number follows it directly.
import { InvalidRequestError } from "../../errors.ts"
import { daysFromDate, daysInMonth } from "../../values/civil-days.ts"
import { isoWeekday } from "../calendar.ts"
import { MONTHS, WEEKDAYS } from "../date-format.ts"
import { sqlError } from "../sql/errors.ts"
import { romanNumeral } from "./template.ts"
import { JULIAN_1970, TIME_PATTERNS, type TimeItem, timeItems } from "./time-output.ts"

type Fields = Partial<Record<string, number>>

/** The patterns that match one of several words, each with the field that takes the word's position, from 1. */
const WORDS: Readonly<Record<string, readonly [field: string, words: readonly string[]]>> = {
  MONTH: ["MM", MONTHS],
  MON: ["MM", MONTHS.map((name) => name.slice(0, 3))],
  RM: ["MM", MONTHS.map((_, at) => romanNumeral(at + 1))],
  DAY: ["ID", WEEKDAYS],
  DY: ["ID", WEEKDAYS.map((name) => name.slice(0, 3))],
  ...Object.fromEntries(
    [
      ["AM", "PM"],
      ["A.M.", "P.M."],
      ["AD", "BC"],
      ["A.D.", "B.C."],
    ].flatMap((words, at) => words.map((word) => [word, [at < 2 ? "AM" : "AD", words]])),
  ),
}
const UNSUPPORTED = ["TZ", "OF", "CC", "Y,YYY"]
const SEPARATOR = /^[^\p{L}\d]/u

/** Throws InvalidRequestError. */
export function scannedItems(template: string): TimeItem[] {
  const items = timeItems(template)
  const found = /^fx/i.test(template) ? "FX" : items.find(({ pattern }) => UNSUPPORTED.includes(pattern ?? ""))?.text
  if (found !== undefined) throw new InvalidRequestError(`The pattern ${found} is supported only in to_char`)
  return items
}

/** Returns the day since 1970, and the milliseconds from its start in UTC. Throws FunctionFailureError. */
export function scanTime(items: readonly TimeItem[], text: string): { days: number; ms: number } {
  const fields: Fields = {}
  let rest = text
  for (const [at, item] of items.entries()) {
    const next = items[at + 1]
    const hadSpace = /^\s/.test(rest)
    rest = rest.trimStart()
    if (rest === "") break
    if (item.pattern !== null) rest = rest.slice(scanField(item, next, rest, fields) + (item.suffix?.length ?? 0))
    else if (!SEPARATOR.test(item.text)) rest = hadSpace && !rest.startsWith(item.text) ? rest : rest.replace(/^./u, "")
    else if (next?.pattern !== "TZH" || !/^[+-]\d/.test(rest)) rest = rest.replace(SEPARATOR, "")
  }
  return { days: daysOf(fields), ms: millisecondsOf(fields) }
}

/** Returns the number of characters that it has read into `fields`. */
function scanField(item: TimeItem, next: TimeItem | undefined, text: string, fields: Fields): number {
  const pattern = item.pattern as string
  const [field, words] = WORDS[pattern] ?? []
  if (field !== undefined && words !== undefined) {
    const matching = words.filter((each) => text.slice(0, each.length).toLowerCase() === each.toLowerCase())
    const word = matching.sort((a, b) => b.length - a.length)[0] ?? failOn(item)
    fields[field] = words.indexOf(word) + 1
    return word.length
  }
  const isFollowed = next !== undefined && (next.pattern === null ? /\d/.test(next.text) : !(next.pattern in WORDS))
  const width = isFollowed && item.isPadded && item.suffix === null ? (TIME_PATTERNS[pattern]?.[0] as number) : null
  const digits = /^[+-]?\d+/.exec(text.slice(0, width ?? 20))?.[0] ?? failOn(item)
  if (digits.length < (width ?? 0)) failOn(item)
  const value = Number(digits)
  if (/^(?:MS|US|FF.)$/.test(pattern)) fields["MS"] = Number(digits.padEnd(3, "0").slice(0, 3))
  else if (/^(?:I|I?Y+)$/.test(pattern))
    fields["YYYY"] = pattern.length < 4 && digits.length < 4 ? nearYear(value) : value
  else fields[pattern.replace(/^HH$/, "HH12").replace("SSSSS", "SSSS")] = value
  return digits.length
}

/** Completes a short year to the one that is closest to 2020. */
function nearYear(year: number): number {
  return year + (year < 70 ? 2000 : year < 100 ? 1900 : year < 520 ? 2000 : 1000)
}

function daysOf({ YYYY = 0, AD, MM, DD, DDD, WW, W, IW, ID, IDDD, J }: Fields): number {
  if (J !== undefined) return inRange(J, 0, 109_203_527) - JULIAN_1970
  const signed = inRange(AD === 2 ? -YYYY : YYYY, -4713, 294_276)
  const year = signed < 0 ? signed + 1 : signed
  const start = daysFromDate(year, 1, 1) as number
  if ((IW ?? IDDD) !== undefined) {
    // 4 January is always in the first week.
    const monday = start + 4 - isoWeekday({ days: start + 3, restMs: 0 })
    return monday + inRange(IDDD ?? 7 * ((IW as number) - 1) + (ID ?? 1), 1, 371) - 1
  }
  const ofYear = WW === undefined ? DDD : 7 * WW - 6
  if (ofYear !== undefined && (MM === undefined || DD === undefined))
    return start + inRange(ofYear, 1, 337 + daysInMonth(year, 2)) - 1
  return daysFromDate(year, MM || 1, W === undefined ? DD || 1 : 7 * W - 6) ?? failOnRange()
}

function millisecondsOf({ HH24, HH12, AM, MI = 0, SS = 0, SSSS = 0, MS = 0, TZH = 0, TZM = 0 }: Fields): number {
  const hour =
    (HH12 ?? AM) === undefined
      ? inRange(HH24 ?? 0, 0, 23)
      : (inRange(HH12 ?? HH24 ?? 0, 1, 12) % 12) + (AM === 2 ? 12 : 0)
  const offsetMinutes = 60 * inRange(TZH, -15, 15) + (1 / TZH < 0 ? -1 : 1) * inRange(TZM, 0, 59)
  const seconds = 3600 * hour + 60 * inRange(MI, 0, 59) + inRange(SS, 0, 59) || inRange(SSSS, 0, 86_399)
  return 1000 * (seconds - 60 * offsetMinutes) + inRange(MS, 0, 999)
}

function inRange(value: number, low: number, high: number): number {
  return value >= low && value <= high ? value : failOnRange()
}

function failOnRange(): never {
  throw sqlError("datetime_field_overflow", "date/time field value out of range")
}

function failOn({ pattern }: TimeItem): never {
  throw sqlError("invalid_text_representation", `invalid value for ${pattern}`)
}
