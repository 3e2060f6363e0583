// Recomputes a time range in the time series workload (run.ts), after readings that came too late and beside a fault.
import type { Machine } from "../../../simulation/operator/fleet.ts"
import { timeText } from "../../../simulation/operator/world.ts"
import { resize, restart } from "../../recovery/generated/processes.ts"
import type { Site } from "../../recovery/generated/site.ts"
import { START_MS } from "../fill-session.ts"
import { changeDevice } from "./devices.ts"
import { DAY_MS, HOUR_MS, type Interval, type Level, type Totals, isCovered, startOf, summed, timeIn } from "./model.ts"
import { TTL_HOURS } from "./schemas.ts"
import type { Recomputed, Series } from "./series.ts"

/** The TTL of the readings, less a tenth. */
const REACH_MS = 43.2 * HOUR_MS
/** A bucket is intact for at least this part of the age at which its first reading expires. */
const INTACT_FRACTION = 5 / 6
const LENGTH_MS = { hours: HOUR_MS, days: DAY_MS }

/** Each runs the job, and ends with the fault healed. */
export const JOB_FAULTS: Readonly<Record<string, (site: Site, job: () => Promise<void>) => Promise<unknown>>> = {
  "no fault": (_, job) => job(),
  "a node stays down": (site, job) => restart(site, site.anyNode(), "kill", job),
  "the leader dies and stays down": async (site, job) => {
    const running = job()
    await Promise.all([running, aMoment(site).then(() => restart(site, leaderOf(site), "kill", () => running))])
  },
  "the leader restarts": (site, job) =>
    Promise.all([job(), aMoment(site).then(() => restart(site, leaderOf(site), "kill"))]),
  "the leader is cut off": async (site, job) => {
    const [running, leader] = [job(), leaderOf(site)]
    await Promise.all([running, aMoment(site).then(() => site.fleet.setCutOff(leader, true))])
    site.fleet.setCutOff(leader, false)
  },
  "the leader's clock is wrong": async (site, job) => {
    const leader = leaderOf(site)
    site.fleet.setClockError(leader, site.pick([-1, 1]) * site.pick([5 * HOUR_MS, 3 * DAY_MS]))
    await site.clock.sleep(5000)
    await job()
    site.fleet.setClockError(leader, 0)
  },
  "ranges move": (site, job) => Promise.all([resize(site), job()]),
}

export async function recompute(series: Series, fault: string): Promise<void> {
  const { site } = series
  for (let left = 1 + site.random.below(6); left > 0; left--) await series.write([8, 15, 40, 70, 200])
  await changeDevice(series)
  await series.check()
  const fromMs = startOf(series.nowMs, HOUR_MS) - site.pick([8, 20, 42, 60, 400]) * HOUR_MS
  const range = [fromMs, fromMs + site.pick([5, 30, 500, 500]) * HOUR_MS] as const
  const startedMs = series.nowMs
  const rate = fault === "no fault" ? "" : site.pick(["", "AND RATE 1", "AND RATE 5"])
  const text = `REFRESH MATERIALIZED VIEW ks.open_hours WHERE hour >= ${range[0]} AND hour < ${range[1]} USING TIMEOUT 10s ${rate}`
  site.note(`  ${fault}: recomputing from ${timeText(range[0] - START_MS)} to ${timeText(range[1] - START_MS)} ${rate}`)
  await JOB_FAULTS[fault]!(site, async () => {
    await series.cql(text)
    const isOver = (): boolean => site.fleet.snapshot.viewJobs.jobs.every(({ state }) => state !== "running")
    if (!(await site.until(isOver))) site.fail("a refresh does not end")
  })
  const refresh = new Refresh(series, range, startedMs)
  refresh.checkListings(await series.check(refresh))
}

/** What the manual says that a finished refresh has done. */
class Refresh implements Recomputed {
  readonly #series: Series
  /** The closed buckets that it has covered. */
  readonly #closed: Record<Level, Interval>
  /** The first bucket that was intact when it began, and when it had ended. */
  readonly #intactFromMs: Record<Level, readonly [number, number]>
  readonly #endedMs: number

  constructor(series: Series, [fromMs, toMs]: Interval, startedMs: number) {
    const { model, nowMs } = series
    const { hours, days } = model.stored.intactFromMs
    this.#series = series
    this.#endedMs = nowMs
    this.#closed = {
      hours: [fromMs, Math.min(toMs, model.hoursClosedBeforeMs(startedMs))],
      days: [startOf(fromMs, DAY_MS), Math.min(toMs, model.daysClosedBeforeMs(startedMs))],
    }
    this.#intactFromMs = {
      hours: [Math.max(hours, startedMs - REACH_MS), Math.max(hours, nowMs - REACH_MS)],
      days: [days, days],
    }
    for (const level of ["hours", "days"] as const) {
      const ghosts = this.#ghosts(level)
      for (const timeMs of this.#buckets(level))
        if (!this.#isIntact(level, timeMs) || ghosts.has(timeMs))
          model.excused[level].push([timeMs, timeMs + LENGTH_MS[level]])
    }
  }

  apply(level: Level, groups: Totals, actual: Totals, listed: readonly Interval[]): void {
    const rows = this.#series.model.stored[level]
    const [earlyMs] = this.#intactFromMs[level]
    for (const [key, total] of groups) {
      const [timeMs, found] = [timeIn(key), actual.get(key)]
      if (!isCovered(timeMs, [this.#closed[level]])) continue
      if (this.#isIntact(level, timeMs) || (timeMs >= earlyMs && found === total)) rows.set(key, total)
      // The model does not know which of the readings have expired.
      else if (!rows.has(key) && found !== undefined && found <= total && isCovered(timeMs, listed))
        rows.set(key, found)
    }
  }

  /** An intact bucket is listed if it has a row without a group. It may also stay listed for lost readings, or for its hours. */
  checkListings(listed: Record<Level, readonly Interval[]>): void {
    const { site, model } = this.#series
    for (const level of ["hours", "days"] as const) {
      const ghosts = this.#ghosts(level)
      for (const timeMs of this.#buckets(level).filter((each) => this.#isIntact(level, each))) {
        const [bucket, isListed] = [`${timeText(timeMs - START_MS)} of ks.${level}`, isCovered(timeMs, listed[level])]
        const isInherited = level === "days" && listed.hours.some(([from, to]) => from < timeMs + DAY_MS && timeMs < to)
        const mayStay = isInherited || ghosts.has(timeMs) || isCovered(timeMs, model.losses[level])
        if (isListed && !mayStay) site.fail(`${bucket} is still listed after a refresh`)
        if (!isListed && ghosts.has(timeMs)) site.fail(`${bucket} has a row without a group, but is not listed`)
      }
    }
  }

  /** Whether the bucket was certainly intact until the job had ended. */
  #isIntact(level: Level, timeMs: number): boolean {
    const expiryMs = level === "hours" ? this.#series.model.expiries.get(timeMs) : undefined
    const lifeMs = (expiryMs ?? Infinity) - timeMs
    const isShort = lifeMs < TTL_HOURS * HOUR_MS && this.#endedMs - timeMs >= INTACT_FRACTION * lifeMs
    return timeMs >= this.#intactFromMs[level][1] && !isShort
  }

  /** Returns the buckets that have a row without a group. */
  #ghosts(level: Level): Set<number> {
    const { model } = this.#series
    const groups = level === "hours" ? model.groups() : summed(model.stored.hours, DAY_MS)
    return new Set([...model.stored[level].keys()].filter((key) => !groups.has(key)).map(timeIn))
  }

  #buckets(level: Level): number[] {
    const [[fromMs, toMs], lengthMs] = [this.#closed[level], LENGTH_MS[level]]
    return Array.from({ length: Math.ceil((toMs - fromMs) / lengthMs) }, (_, at) => fromMs + at * lengthMs)
  }
}

function aMoment(site: Site): Promise<void> {
  return site.clock.sleep(site.pick([5, 300, 2000, 7000]) * (0.5 + site.random.below(100) / 100))
}

function leaderOf(site: Site): Machine {
  return site.fleet.serving.find((machine) => site.fleet.partsOf(machine).metadata.isLeader) ?? site.anyNode()
}
