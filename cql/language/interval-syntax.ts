// Translates PostgreSQL's spellings of an interval into those of CQL's durations: '1 day 2 hours', '1.5h', '3 days ago',
// '1 day 02:30:00', '1-6' for years and months, 'P1DT2H', and a number of seconds.

/** CQL's units in the order in which it wants them, each with PostgreSQL's names. */
const UNITS = {
  y: /^(?:y|yrs?|years?)$/,
  mo: /^(?:mo|mons?|months?)$/,
  w: /^(?:w|weeks?)$/,
  d: /^(?:d|days?)$/,
  h: /^(?:h|hrs?|hours?)$/,
  m: /^(?:m|mins?|minutes?)$/,
  s: /^(?:s|secs?|seconds?)$/,
  ms: /^(?:ms|msecs?|milliseconds?)$/,
  us: /^(?:us|usecs?|microseconds?)$/,
} as const
type Unit = keyof typeof UNITS
type Field = readonly [count: number, unit: Unit]

/** The unit that takes the fraction of each unit, and how many of them make a whole. */
const SMALLER: Readonly<Partial<Record<Unit, Field>>> = {
  y: [12, "mo"],
  mo: [30, "d"],
  w: [7, "d"],
  d: [24, "h"],
  h: [60, "m"],
  m: [60, "s"],
  s: [1000, "ms"],
  ms: [1000, "us"],
}

const MAX_LENGTH = 256
const FIELD = /\s*([+-]?)\s*(?:(\d+):(\d+)(?::(\d+(?:\.\d*)?))?|(\d+)-(\d+)|(\d+(?:\.\d*)?|\.\d+)\s*([a-z]*)),?/gy
const ISO_8601 = /^p((?:-?[\d.]+[ymwd])*)(?:t((?:-?[\d.]+[hms])+))?$/

export function isIntervalUnit(word: string): boolean {
  return word.length > 2 && unitOf(word) !== undefined
}

/**
 * Rewrites '1:30.5', which means minutes and seconds, as '0:1:30.5'. `intervalParts` alone reads it as hours, minutes and
 * a fraction of a second, and the keys of stored views depend on that.
 */
export function withExplicitHours(text: string): string {
  return text.replace(/(?<![\d:])\d+:\d+\./, "0:$&")
}

/**
 * Returns the positive and the negative fields of an interval as two unsigned durations, each null if there are none. At
 * least one is not null. Returns null if the text is no interval.
 */
export function intervalParts(text: string): [added: string | null, subtracted: string | null] | null {
  const [, body = "", ago] = /^@?(.*?)( ago)?$/s.exec(text.length > MAX_LENGTH ? "" : text.trim().toLowerCase()) ?? []
  const iso = ISO_8601.exec(body)
  const fields = fieldsOf(iso === null ? body : (iso[1] ?? "").replace("m", "mo") + (iso[2] ?? ""))
  if (fields === null) return null
  const counts = new Map<Unit, number>()
  for (const [count, unit] of fields) add(counts, ago === undefined ? count : -count, unit)
  const textOf = (isWanted: (count: number) => boolean): string | null =>
    (Object.keys(UNITS) as Unit[])
      .filter((unit) => isWanted(counts.get(unit) ?? NaN))
      .map((unit) => BigInt(Math.abs(counts.get(unit) as number)) + unit)
      .join("") || null
  const subtracted = textOf((count) => count < 0)
  return [textOf((count) => count > 0 || (count === 0 && subtracted === null)), subtracted]
}

function fieldsOf(text: string): Field[] | null {
  const matches = [...text.matchAll(FIELD)]
  if (text === "" || matches.map(([whole]) => whole).join("") !== text) return null
  const fields: Field[] = []
  for (const [at, [, sign, hours, minutes, seconds, years, months, count, word]] of matches.entries()) {
    // A number without a unit means days before a time of day, and seconds at the end.
    const implied = at === matches.length - 1 ? "s" : matches[at + 1]?.[2] === undefined ? undefined : "d"
    const unit = word === "" ? implied : unitOf(word ?? "s")
    if (unit === undefined) return null
    const written = { h: hours, m: minutes, s: seconds, y: years, mo: months, ...(count && { [unit]: count }) }
    for (const [name, digits] of Object.entries(written))
      if (digits !== undefined) fields.push([Number(sign + digits), name as Unit])
  }
  return fields
}

function unitOf(word: string): Unit | undefined {
  return (Object.keys(UNITS) as Unit[]).find((unit) => UNITS[unit].test(word))
}

function add(counts: Map<Unit, number>, count: number, unit: Unit): void {
  const [size, smaller] = SMALLER[unit] ?? [0, unit]
  const whole = size === 0 ? Math.round(count) : Math.trunc(count)
  counts.set(unit, (counts.get(unit) ?? 0) + whole)
  // The fraction of a year becomes whole months. Otherwise the rounding only removes the error of binary fractions.
  const rest = Number(((count - whole) * size).toFixed(unit === "y" ? 0 : 9))
  if (rest !== 0) add(counts, rest, smaller)
}
