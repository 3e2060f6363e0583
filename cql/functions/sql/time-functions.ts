// PostgreSQL's functions on times and intervals, in UTC.
import type { CqlType } from "../../../data/types/cql-type.ts"
import type { DurationValue } from "../../../data/types/operations.ts"
import { typeName } from "../../../data/types/type-name.ts"
import { asBuffer } from "../../../data/support/bytes.ts"
import type { Buffer } from "../../../runtime/pure.ts"
import { InvalidRequestError } from "../../errors.ts"
import { daysFromDate, daysInMonth } from "../../values/civil-days.ts"
import { encodeDecimal, encodeFloating, numericName, parseDecimal, rescale } from "../../values/numbers.ts"
import { civilDate, splitDays } from "../../values/value-text.ts"
import * as calendar from "../calendar.ts"
import type { Field } from "../calendar.ts"
import { FIELDS, TIME_FIELDS, cachingLast, timeParameter, unitIn } from "../date-functions.ts"
import { type ScalarFunction, native } from "../function.ts"
import { encodeDays, instantMs } from "../interval-operations.ts"
import { NANOSECONDS_PER_DAY, addIntervals, encodeInterval, intervalLength, intervalOfLength } from "../intervals.ts"
import { decodeDuration, encodeMs } from "../time-functions.ts"
import {
  type Call,
  INT,
  TEXT,
  type ViewFunction,
  checking,
  integerOf,
  numberParameter,
  strict,
} from "../view-function-call.ts"
import { sqlError } from "./errors.ts"
import { doubleOf } from "./numeric.ts"

const TIMESTAMP = native("timestamp")
const DATE = native("date")
const DURATION = native("duration")
const NANOSECONDS_PER_MS = 1_000_000n
const MS_PER_DAY = 86_400_000
const NO_TIME: DurationValue = { months: 0, days: 0, nanoseconds: 0n }
/** The years 1 to 9999, which every driver can decode. */
const [MIN_MS, MAX_MS] = [-62_135_596_800_000, 253_402_300_799_999]

const secondsOf = (nanoseconds: bigint): number => Number(nanoseconds) / 1e9
export const INTERVAL_FIELDS: Readonly<Record<string, (value: DurationValue) => number>> = {
  year: ({ months }) => Math.trunc(months / 12) + 0,
  month: ({ months }) => (months % 12) + 0,
  day: ({ days }) => days,
  hour: ({ nanoseconds }) => Number(nanoseconds / 3_600_000_000_000n),
  minute: ({ nanoseconds }) => Number((nanoseconds / 60_000_000_000n) % 60n),
  second: ({ nanoseconds }) => secondsOf(nanoseconds % 60_000_000_000n),
  millisecond: ({ nanoseconds }) => Number(nanoseconds % 60_000_000_000n) / 1e6,
  microsecond: ({ nanoseconds }) => Number((nanoseconds % 60_000_000_000n) / 1000n),
  epoch: ({ months, days, nanoseconds }) =>
    (Math.trunc(months / 12) * 365.25 + (months % 12) * 30 + days) * 86_400 + secondsOf(nanoseconds),
}

const periodOf =
  (years: number): Field =>
  (instant) =>
    Math.sign(calendar.year(instant)) * Math.ceil(Math.abs(calendar.year(instant)) / years)
const SQL_TIME_FIELDS: Readonly<Record<string, Field>> = {
  ...TIME_FIELDS,
  microsecond: ({ restMs }) => (restMs % 60_000) * 1000,
}
const SQL_FIELDS: Readonly<Record<string, Field>> = {
  ...FIELDS,
  ...SQL_TIME_FIELDS,
  decade: ({ days }) => Math.floor(civilDate(days).year / 10),
  century: periodOf(100),
  millennium: periodOf(1000),
}
/** The scale of EXTRACT for the fields that have fractions. */
const SCALES: Readonly<Record<string, number>> = { second: 6, millisecond: 3, epoch: 6 }

/** The functions that CQL lacks, which views have under both semantics. */
export const ADDED_TIME_FUNCTIONS: ReadonlyMap<string, ViewFunction> = new Map<string, ViewFunction>([
  ["age", age],
  ["date_bin", dateBin],
  ["date", toDate],
  ["timezone", timezone],
  [
    "make_date",
    (call) => strict(call, [INT, INT, INT], DATE, (year, month, day) => encodeDays(daysOfFields(year, month, day))),
  ],
  ["make_interval", makeInterval],
  [
    "justify_hours",
    (call) => justify(call, (value) => intervalOfLength(intervalLength({ ...value, months: 0 }), value.months)),
  ],
  ["justify_interval", (call) => justify(call, inWholeMonths)],
])

/** Defines date_part. With `isExact` it is EXTRACT under the semantics 'sql', which returns a numeric. */
export function datePart(
  call: Call,
  isExact: boolean,
  intervalFields = INTERVAL_FIELDS,
  unitOf = (name: string): string => name,
): ScalarFunction {
  const isInterval = typeName(call.args[1]?.type ?? TIMESTAMP) === "duration"
  const { type, instantOf } = isInterval ? { type: DURATION, instantOf: null } : timeParameter(call, 1, true)
  const readerOf = cachingLast((name): ((value: Buffer) => Buffer) => {
    const written = unitOf(name)
    const fields = typeName(type) === "time" ? SQL_TIME_FIELDS : SQL_FIELDS
    const field =
      instantOf === null
        ? over(decodeDuration, unitIn(intervalFields, written, call))
        : over(instantOf, unitIn(fields, written, call))
    if (!isExact) return (value) => encodeFloating("double", field(value))
    const scale = typeName(type) === "date" ? 0 : (SCALES[written.toLowerCase().replace(/s$/, "")] ?? 0)
    // A timestamp has whole milliseconds, and a double could not hold more digits of its epoch.
    const digits = isInterval ? scale : Math.min(scale, 3)
    return (value) => encodeDecimal({ unscaled: rescale(parseDecimal(field(value).toFixed(digits)), scale), scale })
  })
  const result = native(isExact ? "decimal" : "double")
  return checking(
    0,
    readerOf,
    strict(call, [TEXT, type], result, (unit, value) => readerOf(unit)(value)),
  )
}

/** Defines to_timestamp for seconds since 1970. Returns null if the argument is no number. */
export function timestampOfSeconds(call: Call): ScalarFunction | null {
  const name = call.args.length === 1 ? numericName(call.args[0]?.type ?? TIMESTAMP) : null
  if (name === null) return null
  return strict(call, [native(name)], TIMESTAMP, (seconds) => {
    const ms = Math.round(doubleOf(name, seconds) * 1000)
    if (ms >= MIN_MS && ms <= MAX_MS) return encodeMs(BigInt(ms))
    throw sqlError("datetime_field_overflow", "timestamp out of range")
  })
}

function over<T>(decode: (value: Buffer) => T, field: (decoded: T) => number): (value: Buffer) => number {
  return (value) => field(decode(value))
}

export function instantParameter({ args }: Call, index: number): [CqlType, (value: Buffer) => bigint] {
  const given = args[index]?.type ?? TIMESTAMP
  const type = instantMs(given) === null ? TIMESTAMP : given
  return [type, instantMs(type) as (value: Buffer) => bigint]
}

/** age(a, b) subtracts the fields of the calendar, and borrows the days of the earlier month. */
function age(call: Call): ScalarFunction {
  const [[firstType, first], [secondType, second]] = [instantParameter(call, 0), instantParameter(call, 1)]
  return strict(call, [firstType, secondType], DURATION, (a, b) => {
    const isNegative = first(a) < second(b)
    const [from, to] = (isNegative ? [first(a), second(b)] : [second(b), first(a)]).map(splitDays) as [
      calendar.Instant,
      calendar.Instant,
    ]
    const [start, end] = [civilDate(from.days), civilDate(to.days)]
    const ms = to.restMs - from.restMs
    const days = end.day - start.day - Number(ms < 0)
    const length = {
      months: 12 * (end.year - start.year) + end.month - start.month - Number(days < 0),
      days: days < 0 ? days + daysInMonth(start.year, start.month) : days,
      nanoseconds: BigInt(ms < 0 ? ms + MS_PER_DAY : ms) * NANOSECONDS_PER_MS,
    }
    return encodeInterval(addIntervals(NO_TIME, length, isNegative ? -1 : 1))
  })
}

function dateBin(call: Call): ScalarFunction {
  const [[timeType, timeOf], [originType, originOf]] = [instantParameter(call, 1), instantParameter(call, 2)]
  const strideOf = (bytes: Buffer): bigint => {
    const stride = decodeDuration(bytes)
    const length = intervalLength(stride)
    if (stride.months === 0 && length > 0n && length % NANOSECONDS_PER_MS === 0n) return length / NANOSECONDS_PER_MS
    throw sqlError(
      length <= 0n ? "datetime_field_overflow" : "invalid_parameter_value",
      "the stride of date_bin must be a positive number of milliseconds, without months or years",
    )
  }
  const found = strict(call, [DURATION, timeType, originType], TIMESTAMP, (length, time, origin) => {
    const stride = strideOf(length)
    return encodeMs(timeOf(time) - ((((timeOf(time) - originOf(origin)) % stride) + stride) % stride))
  })
  return checking(0, strideOf, found)
}

function toDate(call: Call): ScalarFunction {
  const [type, msOf] = instantParameter(call, 0)
  return strict(call, [type], DATE, (time) => encodeDays(splitDays(msOf(time)).days))
}

/** `time AT TIME ZONE zone`. */
function timezone(call: Call): ScalarFunction {
  const [type, msOf] = instantParameter(call, 1)
  const check = (zone: Buffer): void => {
    if (/^(?:(?:etc\/)?(?:utc|gmt)|z)$/i.test(zone.toString())) return
    throw new InvalidRequestError(
      "AT TIME ZONE supports only 'UTC' in this view: for other zones, use CREATE OR REPLACE",
    )
  }
  const found = strict(call, [TEXT, type], TIMESTAMP, (zone, time) => {
    check(zone)
    return encodeMs(msOf(time))
  })
  return checking(0, check, found)
}

export function daysOfFields(...fields: Buffer[]): number {
  const [year, month, day] = fields.map(integerOf) as [number, number, number]
  const days = year === 0 ? null : daysFromDate(year < 0 ? year + 1 : year, month, day)
  if (days !== null) return days
  throw sqlError("datetime_field_overflow", "date field value out of range")
}

/** make_interval(years, months, weeks, days, hours, mins, secs). Omitted arguments are 0. */
function makeInterval(call: Call): ScalarFunction {
  const names = call.args.slice(0, 7).map((_, at) => numberParameter(call, at, "int"))
  const execute: ScalarFunction["execute"] = (values) => {
    if (values.some((value) => value === null || value.length === 0)) return null
    const [years = 0, months = 0, weeks = 0, days = 0, hours = 0, minutes = 0, seconds = 0] = names.map((name, at) =>
      doubleOf(name, asBuffer(values[at] as Uint8Array)),
    )
    const microseconds = Math.round((hours * 3600 + minutes * 60 + seconds) * 1e6)
    if (!Number.isFinite(microseconds)) throw sqlError("datetime_field_overflow", "interval out of range")
    return encodeInterval({
      months: 12 * years + months,
      days: 7 * weeks + days,
      nanoseconds: BigInt(microseconds) * 1000n,
    })
  }
  return {
    kind: "scalar",
    name: call.name,
    argumentTypes: names.map(native),
    returnType: DURATION,
    deterministic: true,
    execute,
  }
}

function justify(call: Call, rearrange: (value: DurationValue) => DurationValue): ScalarFunction {
  return strict(call, [DURATION], DURATION, (value) => encodeInterval(rearrange(decodeDuration(value))))
}

function inWholeMonths(value: DurationValue): DurationValue {
  const [length, month] = [intervalLength(value), 30n * NANOSECONDS_PER_DAY]
  return intervalOfLength(length % month, Number(length / month))
}
