// Helpers for tests of views that fill tables: readings that live for two days, and their hourly totals.
import { CONSISTENCY } from "../../cql/errors.ts"
import { SIMULATION_START_MICROS } from "../../runtime/simulated/scheduler.ts"
import type { ClusterOptions } from "../../simulation/cluster/cluster.ts"
import type { ClientResult } from "../../simulation/cluster/simulated-client.ts"
import { type Values, ViewSession } from "../simulated/view-session.ts"

export const HOUR_MS = 3_600_000
/** The simulation starts at midnight. */
export const START_MS = SIMULATION_START_MICROS / 1000
export const AT_QUORUM = { consistency: CONSISTENCY.quorum }

export const READINGS =
  "CREATE TABLE k.readings (device text, ts timestamp, value int, PRIMARY KEY (device, ts)) WITH default_time_to_live = 172800"
export const HOURS =
  "CREATE TABLE k.hours (device text, hour timestamp, total bigint, PRIMARY KEY (device, hour)) WITH default_time_to_live = 31536000"
export const DAYS = "CREATE TABLE k.days (device text, day timestamp, total bigint, PRIMARY KEY (device, day))"
export const DAILY =
  "SELECT device, date_trunc('day', hour) AS day, sum(total)::bigint AS total FROM k.hours GROUP BY 1, 2"
export const HOURLY = "SELECT device, date_trunc('hour', ts) AS hour, sum(value) AS total FROM k.readings GROUP BY 1, 2"

/** Returns the time of an hour since the start, which may be negative or have a fraction. */
export function at(hours: number): number {
  return START_MS + Math.round(hours * HOUR_MS)
}

export function hoursOf(time: unknown): number {
  return (Number(time) - START_MS) / HOUR_MS
}

export class FillSession extends ViewSession {
  /** Starts three nodes with the tables k.readings and k.hours. */
  static async open(options: Partial<ClusterOptions> = {}): Promise<FillSession> {
    const { cluster } = await ViewSession.start(
      0,
      { warned: () => undefined, ...options },
      Math.min(3, options.nodes ?? 3),
    )
    const session = new FillSession(cluster)
    await session.run(READINGS)
    await session.run(HOURS)
    return session
  }

  /** Creates k.open_hours, whose buckets close at the age of six hours. */
  async fillHours(options = "", query = HOURLY): Promise<void> {
    await this.run(
      `CREATE OR REPLACE MATERIALIZED VIEW k.open_hours AS ${query}
         WITH fills = {'table': 'hours', 'until': '6h'} ${options}`,
    )
    await this.wait()
  }

  /** Creates k.days and k.open_days, whose buckets close at the age of 36 hours. */
  async fillDays(options = ""): Promise<void> {
    await this.run(DAYS)
    await this.run(
      `CREATE MATERIALIZED VIEW k.open_days AS ${DAILY} WITH fills = {'table': 'days', 'until': '36h'} ${options}`,
    )
    await this.wait("open_days")
  }

  wait(view = "open_hours"): Promise<ClientResult> {
    return this.run(`WAIT FOR VIEW k.${view}`, this.cluster.running.length < 3 ? AT_QUORUM : {})
  }

  write(device: string, hours: number, value: number, using = ""): Promise<ClientResult> {
    const text = `INSERT INTO k.readings (device, ts, value) VALUES ('${device}', ${at(hours)}, ${value}) ${using}`
    return this.run(text, AT_QUORUM)
  }

  /** Recomputes a range of k.open_hours, and returns what the job did. `condition` may be followed by other clauses. */
  async refresh(condition: string, node?: number): Promise<Values> {
    const text = `REFRESH MATERIALIZED VIEW k.open_hours WHERE ${condition}`
    const [{ state, added, corrected, left_alone } = {}] = await this.rows(text, {}, node)
    return { ...(state !== "done" && { state }), added, corrected, left_alone }
  }

  /** Moves the clocks to an hour since the start, in jumps of at most `stepHours`. */
  async passTo(hours: number, stepHours = 1): Promise<void> {
    const { scheduler, clock } = this.cluster.simulation
    for (let leftMs; (leftMs = at(hours) - clock.nowMicros() / 1000) > 0;) {
      await this.cluster.sleep(300)
      scheduler.jump(1000 * Math.min(leftMs, stepHours * HOUR_MS))
      await this.cluster.sleep(2500)
    }
  }

  /** Returns sorted lines "device hour total", where the hour counts from the start. */
  async totals(table = "hours", bucket = "hour"): Promise<string[]> {
    const rows = await this.rows(`SELECT device, ${bucket}, total FROM k.${table}`, AT_QUORUM)
    return rows.map((row) => `${row["device"]} ${hoursOf(row[bucket])} ${row["total"]}`).toSorted()
  }

  /** Returns lines "from to cause", in hours since the start. */
  async listed(table = "hours"): Promise<string[]> {
    const rows = await this.rows(
      `SELECT * FROM system_views.listed_intervals WHERE keyspace_name = 'k' AND table_name = '${table}'`,
    )
    return rows.map((row) => `${hoursOf(row["starts_at"])} ${hoursOf(row["ends_at"])} ${row["cause"]}`)
  }

  statusOf(view = "open_hours"): Promise<Values> {
    return this.one(`SELECT * FROM system_views.view_status WHERE keyspace_name = 'k' AND view_name = '${view}'`)
  }

  /** Returns the message of the statement's error. */
  refusal(text: string): Promise<string> {
    return this.run(text).then(
      () => "accepted",
      (error: Error) => error.message,
    )
  }
}
