// The history of a time zone in the form that views store, so that every replica computes the same times whatever the
// version of its time zone database.
//
//   offset (" " delay " " offset)*
//
// All are seconds in base 36. An offset is east of UTC. A delay leads from the previous change, or from 1970, to the next.
// Changes are listed up to END_YEAR. Each later year repeats the last listed one that has the same calendar.
import { partitionPoint } from "../../../data/support/arrays.ts"
import { daysFromDate, daysInMonth } from "../../values/civil-days.ts"
import { inZone } from "../../values/time-zones.ts"
import { civilDate, splitDays } from "../../values/value-text.ts"

const MS_PER_DAY = 86_400_000
const FIRST_YEAR = 1840
const END_YEAR = 2068

export class Zone {
  readonly #changesMs: number[] = []
  readonly #offsetsMs: number[] = []

  constructor(rules: string) {
    for (const [at, digits] of rules.split(" ").entries()) {
      const ms = 1000 * Number.parseInt(digits, 36)
      if (at % 2 === 0) this.#offsetsMs.push(ms)
      else this.#changesMs.push((this.#changesMs.at(-1) ?? 0) + ms)
    }
  }

  static fixed(offsetSeconds: number): Zone {
    return new Zone(offsetSeconds.toString(36))
  }

  /** The instants at which the offset changes, up to END_YEAR. */
  get changesMs(): readonly number[] {
    return this.#changesMs
  }

  toLocal(utcMs: bigint): bigint {
    return utcMs + BigInt(this.#offsetAt(inListedYear(utcMs)))
  }

  /** As in PostgreSQL, a time that is skipped or repeated is read as the later of its two possible instants. */
  toUtc(localMs: bigint): bigint {
    const ms = inListedYear(localMs)
    const [before, after] = [this.#offsetAt(ms - MS_PER_DAY), this.#offsetAt(ms + MS_PER_DAY)]
    return localMs - BigInt(this.#offsetAt(ms - after) === after ? after : before)
  }

  #offsetAt(ms: number): number {
    return this.#offsetsMs[partitionPoint(this.#changesMs, (change) => change <= ms)] as number
  }
}

/** Reads a zone's rules from Node.js. Returns null for an unknown name. */
export function readZoneRules(name: string): string | null {
  const first = inZone(name, firstDayOf(FIRST_YEAR) * MS_PER_DAY)
  if (first === null) return null
  const endMs = firstDayOf(END_YEAR) * MS_PER_DAY
  const seconds = [first.offsetNanoseconds / 1e9]
  let change = first.getTimeZoneTransition("next")
  for (let lastMs = 0; change !== null && change.epochMilliseconds < endMs;) {
    seconds.push((change.epochMilliseconds - lastMs) / 1000, change.offsetNanoseconds / 1e9)
    lastMs = change.epochMilliseconds
    change = change.getTimeZoneTransition("next")
  }
  return seconds.map((each) => each.toString(36)).join(" ")
}

function inListedYear(ms: bigint): number {
  const { days, restMs } = splitDays(ms)
  const { year } = civilDate(days)
  if (year < END_YEAR) return Number(ms)
  let listed = END_YEAR - 1
  while ((firstDayOf(year) - firstDayOf(listed)) % 7 !== 0 || daysInMonth(year, 2) !== daysInMonth(listed, 2)) listed--
  return (days - firstDayOf(year) + firstDayOf(listed)) * MS_PER_DAY + restMs
}

function firstDayOf(year: number): number {
  return daysFromDate(year, 1, 1) as number
}
