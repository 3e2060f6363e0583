// The offsets and abbreviations of IANA time zones. The rules come from Node.js.
import { inZone } from "../../../cql/values/time-zones.ts"

const MS_PER_DAY = 86_400_000
const MAX_CACHED_DAYS = 50_000
/** Each locale knows only the abbreviations that are common in its region. */
const LOCALES = ["en-US", "en-GB", "en-AU", "en-IN", "en-CA", "en-ZA", "ja-JP"]

const formats = new Map<string, Intl.DateTimeFormat>()
/** The offsets at the start of each day, for the zone used last. Temporal takes microseconds for one lookup. */
let cached = { zone: "", offsets: new Map<number, number>() }

export function isTimeZone(zone: string): boolean {
  return inZone(zone, 0) !== null
}

/** Returns the zone's offset from UTC at an instant. */
export function offsetSeconds(zone: string, utcMs: number): number {
  if (zone === "UTC") return 0
  if (cached.zone !== zone || cached.offsets.size > MAX_CACHED_DAYS) cached = { zone, offsets: new Map() }
  const day = Math.floor(utcMs / MS_PER_DAY)
  const offset = offsetAtStartOf(day)
  return offset === offsetAtStartOf(day + 1) ? offset : lookUpOffset(zone, utcMs)
}

/** Returns a name such as CEST, or null if the zone has none at that instant. */
export function zoneAbbreviation(zone: string, utcMs: number): string | null {
  for (const locale of LOCALES) {
    const name = zoneName(zone, utcMs, locale)
    if (/^[A-Z]+$/.test(name)) return name
  }
  return null
}

function offsetAtStartOf(day: number): number {
  return cached.offsets.getOrInsertComputed(day, () => lookUpOffset(cached.zone, day * MS_PER_DAY))
}

function lookUpOffset(zone: string, utcMs: number): number {
  return Temporal.Instant.fromEpochMilliseconds(utcMs).toZonedDateTimeISO(zone).offsetNanoseconds / 1e9
}

function zoneName(timeZone: string, utcMs: number, locale: string): string {
  const key = `${timeZone} ${locale}`
  let format = formats.get(key)
  if (format === undefined)
    formats.set(key, (format = new Intl.DateTimeFormat(locale, { timeZone, timeZoneName: "short" })))
  return format.formatToParts(utcMs).find(({ type }) => type === "timeZoneName")?.value ?? ""
}
