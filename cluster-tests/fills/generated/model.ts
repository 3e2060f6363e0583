// What the filled tables of the time series workload (run.ts) must hold. It knows only the manual's rules: a bucket has the
// changes that were acknowledged before the warnings begin, and none that were sent after it closed.
import { DAYS_UNTIL_HOURS } from "./schemas.ts"

export const HOUR_MS = 3_600_000
export const DAY_MS = 24 * HOUR_MS
/** A change this close to the closing may or may not count. */
export const DOUBT_MS = 10_000

/** By "device time". */
export type Totals = Map<string, number>
export type Level = "hours" | "days"
export type Interval = readonly [fromMs: number, toMs: number]

export function startOf(timeMs: number, lengthMs: number): number {
  return timeMs - (timeMs % lengthMs)
}

export function timeIn(key: string): number {
  return Number(key.split(" ")[1])
}

/** Leaves out the devices for which `groupOf` returns undefined. */
export function summed(
  values: Totals,
  lengthMs: number,
  groupOf = (device: number): number | undefined => device,
): Totals {
  const totals: Totals = new Map()
  for (const [key, value] of values) {
    const first = groupOf(Number(key.split(" ")[0]))
    if (first === undefined) continue
    const group = `${first} ${startOf(timeIn(key), lengthMs)}`
    totals.set(group, (totals.get(group) ?? 0) + value)
  }
  return totals
}

export function isCovered(timeMs: number, intervals: readonly Interval[]): boolean {
  return intervals.some(([fromMs, toMs]) => fromMs <= timeMs && timeMs < toMs)
}

/** The part of the model that a backup keeps. */
export interface Stored {
  /** No reading expires here. Those that a restore or a TRUNCATE removes are remembered in `Model.lost`. */
  readings: Totals
  /** The site of each device that has a row, or null if the view has no join. */
  sites: Map<number, number> | null
  /** The hours that stay as they are, because their readings were truncated. */
  frozen: Set<string>
  /** The first hour and the first day whose sources have not been truncated, and have lost no joined row, since it began. */
  intactFromMs: { hours: number; days: number }
  hours: Totals
  /** The total that an hour had before a change that may not count. */
  doubts: Map<string, number | undefined>
  /** The days before `checkedDaysMs`. */
  days: Totals
  /** Earlier buckets were seen closed. Even a listed one must stay as it was then. */
  checkedHoursMs: number
  checkedDaysMs: number
}

export class Model {
  stored: Stored = {
    readings: new Map(),
    sites: null,
    frozen: new Set(),
    intactFromMs: { hours: 0, days: 0 },
    hours: new Map(),
    doubts: new Map(),
    days: new Map(),
    checkedHoursMs: 0,
    checkedDaysMs: 0,
  }
  /** The buckets that a fault allows to be listed. */
  readonly excused = { hours: [] as Interval[], days: [] as Interval[] }
  /** The buckets that must be listed for good, because they lack acknowledged readings that no user has deleted. */
  readonly lost = new Set<number>()
  /** The buckets in which readings may have been lost, and which no refresh clears. */
  readonly losses = { hours: [] as Interval[], days: [] as Interval[] }
  /** By hour, the earliest expiry of any reading that was written for it. No reading expires in an open bucket. */
  readonly expiries = new Map<number, number>()
  untilHours: number
  /** Each change of `until`. */
  readonly #changes: { readonly atMs: number; readonly hours: number }[]
  readonly #written = new Set<number>()

  constructor(untilHours: number) {
    this.untilHours = untilHours
    this.#changes = [{ atMs: 0, hours: untilHours }]
  }

  /** A shorter `until` applies to all open buckets, and a longer one to those that start later. */
  closesAtMs(timeMs: number): number {
    const startMs = startOf(timeMs, HOUR_MS)
    return this.#changes.reduce((closesMs, { atMs, hours }) => {
      const wantedMs = Math.max(atMs, startMs + hours * HOUR_MS)
      return atMs < startMs ? wantedMs : Math.min(closesMs, wantedMs)
    }, Infinity)
  }

  hoursClosedBeforeMs(nowMs: number): number {
    let startMs = startOf(nowMs, HOUR_MS)
    while (this.closesAtMs(startMs - HOUR_MS) > nowMs) startMs -= HOUR_MS
    return startMs
  }

  daysClosedBeforeMs(nowMs: number): number {
    return startOf(nowMs - DAYS_UNTIL_HOURS * HOUR_MS, DAY_MS) + DAY_MS
  }

  setUntil(hours: number, nowMs: number): void {
    this.#changes.push({ atMs: nowMs, hours })
    this.untilHours = hours
  }

  /** Returns what the view would have if no reading expired. */
  groups(): Totals {
    const { readings, sites } = this.stored
    return summed(readings, HOUR_MS, (device) => (sites === null ? device : sites.get(device)))
  }

  expires(timeMs: number, atMs: number): void {
    const hourMs = startOf(timeMs, HOUR_MS)
    this.expiries.set(hourMs, Math.min(this.expiries.get(hourMs) ?? Infinity, atMs))
  }

  /** Takes a change of the readings or sites that happened between two times. */
  change(edit: (readings: Totals) => void, sentMs: number, acknowledgedMs: number): void {
    const { readings, hours, doubts, frozen } = this.stored
    edit(readings)
    const totals = this.groups()
    for (const key of new Set([...totals.keys(), ...hours.keys()])) {
      const [closesMs, total] = [this.closesAtMs(timeIn(key)), totals.get(key)]
      this.#written.add(timeIn(key))
      if (closesMs <= sentMs || frozen.has(key) || total === hours.get(key)) continue
      if (closesMs - DOUBT_MS <= acknowledgedMs) doubts.set(key, hours.get(key))
      if (total === undefined) hours.delete(key)
      else hours.set(key, total)
    }
  }

  /**
   * Takes the loss of the acknowledged readings that `remaining` lacks, in the buckets from `fromMs` to the present one.
   * The manual promises nothing for a late change after a backup, or for a reading from the future.
   */
  lose(remaining: Totals, fromMs: number, nowMs: number): void {
    const [firstMs, endMs] = [startOf(fromMs, HOUR_MS), startOf(nowMs, HOUR_MS) + HOUR_MS]
    const { readings } = this.stored
    for (const key of new Set([...readings.keys(), ...remaining.keys()]))
      if (readings.get(key) !== remaining.get(key) && firstMs <= timeIn(key) && timeIn(key) < endMs)
        this.lost.add(startOf(timeIn(key), HOUR_MS))
    this.#noteLoss("hours", [firstMs, endMs])
    this.#noteLoss("days", [startOf(firstMs, DAY_MS), endMs])
  }

  /** REQUIRES: `stored` equals the tables. */
  truncateReadings(nowMs: number): void {
    const { readings, hours, frozen, intactFromMs } = this.stored
    this.lose(new Map(), this.hoursClosedBeforeMs(nowMs), nowMs)
    for (const key of hours.keys()) if (timeIn(key) < startOf(nowMs, HOUR_MS)) frozen.add(key)
    intactFromMs.hours = startOf(nowMs, HOUR_MS) + HOUR_MS
    this.change(() => readings.clear(), nowMs, nowMs)
  }

  truncateHours(nowMs: number): void {
    const endMs = startOf(nowMs, DAY_MS) + DAY_MS
    this.#noteLoss("days", [this.daysClosedBeforeMs(nowMs), endMs])
    this.stored.frozen.clear()
    this.stored.intactFromMs.days = endMs
  }

  #noteLoss(table: Level, interval: Interval): void {
    this.losses[table].push(interval)
    this.excused[table].push(interval)
  }

  /** Allows the listing of the buckets that closed between two times. */
  excuse(fromMs: number, toMs: number): void {
    this.excused.hours.push([this.hoursClosedBeforeMs(fromMs), this.hoursClosedBeforeMs(toMs)])
    this.excused.days.push([this.daysClosedBeforeMs(fromMs), this.daysClosedBeforeMs(toMs)])
  }

  /** Returns the next time at which a bucket that has ever had a reading opens or closes. */
  nextEventMs(nowMs: number): number {
    const times = [...this.#written].flatMap((hourMs) => {
      const dayMs = startOf(hourMs, DAY_MS)
      return [hourMs + HOUR_MS, this.closesAtMs(hourMs), dayMs + DAY_MS, dayMs + DAYS_UNTIL_HOURS * HOUR_MS]
    })
    return Math.min(...times.filter((timeMs) => timeMs > nowMs))
  }
}
