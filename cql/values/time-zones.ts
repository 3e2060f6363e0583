// Named time zones in timestamp literals: IANA names such as Europe/Berlin, and common abbreviations. The rules come
// from Node.js. As in Java, an abbreviation stands for a zone rather than an offset, so "PST" in July means daylight
// saving time.

/** The abbreviations with one commonly understood meaning. Ambiguous ones such as IST and BST are excluded. */
const ABBREVIATIONS: ReadonlyMap<string, string> = new Map([
  ["AEDT", "Australia/Sydney"],
  ["AEST", "Australia/Sydney"],
  ["AKDT", "America/Anchorage"],
  ["AKST", "America/Anchorage"],
  ["CDT", "America/Chicago"],
  ["CEST", "Europe/Paris"],
  ["CET", "Europe/Paris"],
  ["CST", "America/Chicago"],
  ["EDT", "America/New_York"],
  ["EEST", "Europe/Helsinki"],
  ["EET", "Europe/Helsinki"],
  ["EST", "America/New_York"],
  ["EST5EDT", "America/New_York"],
  ["HST", "Pacific/Honolulu"],
  ["JST", "Asia/Tokyo"],
  ["MDT", "America/Denver"],
  ["MSK", "Europe/Moscow"],
  ["MST", "America/Denver"],
  ["PDT", "America/Los_Angeles"],
  ["PST", "America/Los_Angeles"],
  ["WEST", "Europe/Lisbon"],
  ["WET", "Europe/Lisbon"],
])
/** Names that IANA has withdrawn. The literals of stored views may have them. */
const WITHDRAWN_NAMES: ReadonlyMap<string, string> = new Map([
  ["Canada/East-Saskatchewan", "America/Regina"],
  ["US/Pacific-New", "America/Los_Angeles"],
])
const PLACE = /^(?!Etc\/)[A-Z][A-Za-z_]+(?:\/[A-Z][A-Za-z_-]+)+$/

/** The calendar and its weekdays repeat every 400 years, and so does the last rule of every zone. */
const CYCLE_MS = 146_097n * 86_400_000n
/** Temporal's dates end in the year 275760. A later time is resolved in the cycle that begins here, in 10370. */
const LAST_CYCLE_MS = 21n * CYCLE_MS

/** Returns the instant in an IANA time zone, or null if the zone is unknown. */
export function inZone(zone: string, utcMs: number): Temporal.ZonedDateTime | null {
  const instant = Temporal.Instant.fromEpochMilliseconds(utcMs)
  try {
    const zoned = instant.toZonedDateTimeISO(zone)
    // Temporal also extracts a zone from a time, such as T10Z.
    return zoned.timeZoneId.toLowerCase() === zone.toLowerCase() ? zoned : null
  } catch (error) {
    if (error instanceof RangeError) return null
    throw error
  }
}

/**
 * Converts a local time in the zone to UTC, or returns null if the zone is unknown. `localMs` is the local time,
 * encoded as if it were UTC. A repeated time is its first occurrence, and a skipped one has the offset before the gap.
 */
export function utcFromLocal(name: string, localMs: bigint): bigint | null {
  const zone = ABBREVIATIONS.get(name) ?? WITHDRAWN_NAMES.get(name) ?? (PLACE.test(name) ? name : null)
  if (zone === null || inZone(zone, 0) === null) return null
  const nearMs = localMs < LAST_CYCLE_MS ? localMs : LAST_CYCLE_MS + (localMs % CYCLE_MS)
  const local = new Temporal.ZonedDateTime(nearMs * 1_000_000n, "UTC").toPlainDateTime()
  return BigInt(local.toZonedDateTime(zone).epochMilliseconds) + localMs - nearMs
}
