// The clients of the time series workload (run.ts): they write readings, let time pass, and compare with the model.
import { dueFloorMs } from "../../../coordinator/views/fills/next-records.ts"
import { filledTableOf, fillingViews } from "../../../data/views/fills.ts"
import type { NodeParts } from "../../../node/wiring/wire-node.ts"
import type { RequestLog } from "../../../simulation/lasting/request-log.ts"
import type { Machine } from "../../../simulation/operator/fleet.ts"
import { timeText } from "../../../simulation/operator/world.ts"
import type { Site } from "../../recovery/generated/site.ts"
import { START_MS } from "../fill-session.ts"
import {
  DAY_MS,
  HOUR_MS,
  type Interval,
  type Level,
  Model,
  type Totals,
  isCovered,
  startOf,
  summed,
  timeIn,
} from "./model.ts"
import { type Layout, TTL_HOURS, drawLayout } from "./schemas.ts"

export const DEVICES = 4
/** No reading expires before its bucket has this age, which is above every `until`, or sooner after its write. */
const MIN_LIFE_MS = 12 * HOUR_MS
/** The clocks run at their normal speed for this long before and after a stop. */
const STOP_MS = [6000, 1500] as const

/** A refresh of a time range (recompute.ts). */
export interface Recomputed {
  /** Changes the model's rows. `groups` are those of the level's source, and `actual` is what its table has. */
  apply(level: Level, groups: Totals, actual: Totals, listed: readonly Interval[]): void
}

export class Series {
  readonly site: Site
  readonly layout: Layout
  readonly model: Model
  /** Records the attempts of `cql` while a fault lasts. */
  log: RequestLog | null = null

  constructor(site: Site) {
    this.site = site
    this.layout = drawLayout(site)
    this.model = new Model(site.pick([2, 3, 6]))
  }

  get nowMs(): number {
    return Math.floor(this.site.clock.nowMicros() / 1000)
  }

  /** Repeats a statement until it succeeds, on nodes without a fault. */
  cql(text: string): Promise<number[][]> {
    const { site } = this
    const isSound = (machine: Machine): boolean =>
      machine.clockErrorMs === 0 && !machine.isCutOff && !site.harmed.has(machine)
    const attempt = () => {
      const request = site.cql(text, "quorum", site.pick(site.fleet.serving.filter(isSound)))
      return this.log?.timed(text, request) ?? request
    }
    return site.persist(text, attempt, 7) as Promise<number[][]>
  }

  /** Writes, corrects or deletes readings that are current, late, too late or early. Some get a short TTL. */
  async write(agesHours = [0, 0, 1, 2, 5, 30, -2, -35]): Promise<void> {
    const { site, model } = this
    const device = site.random.below(DEVICES)
    const [ageMs, value] = [site.pick(agesHours) * site.random.below(HOUR_MS), 1 + site.random.below(999)]
    const recent = [...model.stored.readings.keys()].filter((key) => key.startsWith(`${device} `)).slice(-6)
    const timeMs = recent.length > 0 && site.oneIn(3) ? timeIn(site.pick(recent)) : this.nowMs - ageMs
    const using = `USING TIMESTAMP ${site.clock.nowMicros()}`
    if (!site.oneIn(5)) {
      const shortMs = Math.max(0, timeMs - this.nowMs) + MIN_LIFE_MS + site.random.below(6 * HOUR_MS)
      const seconds = site.oneIn(6) ? Math.ceil(shortMs / 1000) : null
      model.expires(timeMs, this.nowMs + 1000 * (seconds ?? 3600 * TTL_HOURS))
      return this.change(
        `INSERT INTO ks.readings (device, ts, value) VALUES (${device}, ${timeMs}, ${value}) ${using}` +
          (seconds === null ? "" : ` AND TTL ${seconds}`),
        (readings) => readings.set(`${device} ${timeMs}`, value),
      )
    }
    const [where, fromMs, toMs] = site.pick([
      [`AND ts = ${timeMs}`, timeMs, timeMs],
      [`AND ts >= ${timeMs - HOUR_MS} AND ts <= ${timeMs}`, timeMs - HOUR_MS, timeMs],
      ["", 0, Infinity],
    ] as const)
    await this.change(`DELETE FROM ks.readings ${using} WHERE device = ${device} ${where}`, (readings) => {
      for (const key of readings.keys())
        if (key.startsWith(`${device} `) && fromMs <= timeIn(key) && timeIn(key) <= toMs) readings.delete(key)
    })
  }

  async change(text: string, edit: (readings: Totals) => void): Promise<void> {
    const sentMs = this.nowMs
    this.site.note(text.replaceAll(/\b\d{13}\b/g, (ms) => `[${timeText(Number(ms) - START_MS)}]`))
    await this.cql(text)
    this.model.change(edit, sentMs, this.nowMs)
  }

  /** Ends at least a minute from any full hour. The buckets that have readings open and close at normal speed. */
  async pass(hours: number): Promise<void> {
    const endMs = startOf(this.nowMs, HOUR_MS) + hours * HOUR_MS + 60_000 + this.site.random.below(HOUR_MS - 600_000)
    for (let stopMs; (stopMs = this.model.nextEventMs(this.nowMs)) < endMs;) {
      await this.jumpTo(stopMs - STOP_MS[0])
      await this.site.clock.sleep(Math.max(0, stopMs + STOP_MS[1] - this.nowMs))
    }
    await this.jumpTo(endMs)
    await this.site.clock.sleep(1500)
  }

  /** A jump pauses the whole cluster, so the empty buckets that close in it may be listed. */
  async jumpTo(timeMs: number): Promise<void> {
    const { fleet, clock } = this.site
    const hasClosed = (): boolean =>
      fillingViews(fleet.snapshot.schema).every((view) => {
        const record = fleet.snapshot.fills[filledTableOf(fleet.snapshot.schema, view).id]
        return record !== undefined && record.floorMs >= dueFloorMs(view, record, this.nowMs)
      })
    const reachable = fleet.serving.filter(({ isCutOff }) => !isCutOff).map((machine) => fleet.partsOf(machine))
    const knowsWhoIsDown = ({ self, heartbeats }: NodeParts): boolean =>
      [...fleet.snapshot.nodes.keys()].filter((node) => node !== self && heartbeats.isAlive(node)).length <
      reachable.length
    // A jump times out the updates in progress, which take seconds on a bad link.
    await clock.sleep(this.site.harmed.size > 0 ? 10_000 : 100)
    await this.site.until(() => reachable.every(knowsWhoIsDown), 30_000)
    // A jump would time out a closing that is in progress.
    await this.site.until(hasClosed, 2 * fleet.serving.length > fleet.machines.length ? 30_000 : 0)
    if (timeMs <= this.nowMs) return
    this.model.excuse(this.nowMs, timeMs)
    fleet.cluster.simulation.scheduler.jump(1000 * (timeMs - this.nowMs))
  }

  async waitForViews(): Promise<void> {
    await this.cql(`WAIT FOR VIEW ks.open_days${this.site.harmed.size > 0 ? " USING CONSISTENCY QUORUM" : ""}`)
  }

  /**
   * Resolves with the listings. `refresh` has run since the previous check. REQUIRES: no bucket closes within the next
   * minute.
   */
  async check(refresh?: Recomputed): Promise<Record<Level, Interval[]>> {
    const { model, nowMs } = this
    const { stored } = model
    this.site.note("check")
    await this.waitForViews()
    const [hours, days] = [await this.#totals("hours", "hour"), await this.#totals("days", "day")]
    const listedHours = await this.#listed("hours", HOUR_MS)
    for (const [fromMs, toMs] of listedHours) model.excused.days.push([startOf(fromMs, DAY_MS), toMs])
    const listedDays = await this.#listed("days", DAY_MS)
    const [closedHoursMs, closedDaysMs] = [model.hoursClosedBeforeMs(nowMs), model.daysClosedBeforeMs(nowMs)]
    const isFree = (timeMs: number, fromMs: number, listed: Interval[]): boolean =>
      timeMs >= fromMs && isCovered(timeMs, listed)
    for (const timeMs of model.lost)
      if (!isCovered(timeMs, listedHours))
        this.site.fail(`${timeText(timeMs - START_MS)} has lost readings, but is not listed`)
    refresh?.apply("hours", model.groups(), hours, listedHours)
    this.#compare("hours", hours, stored.hours, startOf(nowMs, HOUR_MS), (key) => {
      if (stored.frozen.has(key)) return false
      const isDoubted = stored.doubts.has(key) && stored.doubts.get(key) === hours.get(key)
      return isDoubted || isFree(timeIn(key), stored.checkedHoursMs, listedHours)
    })
    for (const [key, total] of summed(stored.hours, DAY_MS))
      if (timeIn(key) >= stored.checkedDaysMs) stored.days.set(key, total)
    refresh?.apply("days", summed(stored.hours, DAY_MS), days, listedDays)
    this.#compare("days", days, stored.days, startOf(nowMs, DAY_MS), (key) =>
      isFree(timeIn(key), stored.checkedDaysMs, listedDays),
    )
    for (const [fromMs, toMs] of listedHours)
      for (let dayMs = startOf(fromMs, DAY_MS); dayMs < toMs; dayMs += DAY_MS)
        if (!isCovered(dayMs, listedDays))
          this.site.fail(`${timeText(dayMs - START_MS)} has listed hours, but is not listed`)
    stored.days = new Map([...stored.days].filter(([key]) => timeIn(key) < closedDaysMs))
    Object.assign(stored, { checkedHoursMs: closedHoursMs, checkedDaysMs: closedDaysMs, doubts: new Map() })
    return { hours: listedHours, days: listedDays }
  }

  /** Takes the rows that `mayDiffer` into the model. */
  #compare(table: string, actual: Totals, wanted: Totals, endedMs: number, mayDiffer: (key: string) => boolean): void {
    for (const key of new Set([...actual.keys(), ...wanted.keys()])) {
      const [found, expected] = [actual.get(key), timeIn(key) < endedMs ? wanted.get(key) : undefined]
      if (found === expected) continue
      const row = `device ${key.split(" ")[0]} at ${timeText(timeIn(key) - START_MS)}`
      if (!mayDiffer(key)) this.site.fail(`ks.${table} has ${found} instead of ${expected} for ${row}`)
      if (found === undefined) wanted.delete(key)
      else wanted.set(key, found)
    }
  }

  async #totals(table: string, bucket: string): Promise<Totals> {
    const rows = await this.cql(`SELECT device, ${bucket}, total FROM ks.${table}`)
    return new Map(rows.map(([device, timeMs, total]) => [`${device} ${timeMs}`, total!]))
  }

  async #listed(table: Level, lengthMs: number): Promise<Interval[]> {
    const listed = (await this.cql(
      `SELECT starts_at, ends_at FROM system_views.listed_intervals WHERE keyspace_name = 'ks' AND table_name = '${table}'`,
    )) as unknown as Interval[]
    for (const [fromMs, toMs] of listed)
      for (let timeMs = fromMs; timeMs < toMs; timeMs += lengthMs)
        if (!isCovered(timeMs, this.model.excused[table]))
          this.site.fail(`${timeText(timeMs - START_MS)} of ks.${table} is listed without a fault`)
    return listed
  }
}
