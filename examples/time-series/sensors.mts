// The application: ordinary cassandra-driver code for any cluster that has the tables of schema.cql.
import { type Client, types } from "cassandra-driver"

/** A reading, or the average of the hour or day that starts at `time`. */
export interface Point {
  readonly time: Date
  readonly value: number
}

const LATEST = "SELECT ts AS time, value FROM sensors.readings WHERE device = :device LIMIT 1"

const SILENT = `
  PREVIEW SELECT device FROM sensors.devices d WHERE NOT EXISTS (
    SELECT 1 FROM sensors.readings r WHERE r.device = d.device AND r.ts > now() - :silence::interval)
  ORDER BY device`

// The view also supplies the previous hour, because the table gets that row only shortly after the hour ends.
const HOURLY = `
  SELECT hour AS time, total / samples AS value FROM sensors.hours
    WHERE device = :device AND hour >= :since AND hour < date_trunc('hour', now()) - 1h
  UNION ALL
  SELECT hour, total / samples FROM sensors.open_hours
    WHERE device = :device AND hour >= :since AND hour >= date_trunc('hour', now()) - 1h
  ORDER BY time`

const DAILY = "SELECT day AS time, total / samples AS value FROM sensors.days WHERE device = :device AND day >= :since"

const BACKFILL = "REFRESH MATERIALIZED VIEW sensors.open_hours WHERE hour >= :since AND hour < :until"

export class Sensors {
  readonly #client: Client

  constructor(client: Client) {
    this.#client = client
  }

  async register(device: string): Promise<void> {
    await this.#query("INSERT INTO sensors.devices (device) VALUES (:device)", { device })
  }

  /** Stores a reading. A retry overwrites the same row, so the reading is counted once. */
  async record(device: string, { time, value }: Point): Promise<void> {
    const insert = "INSERT INTO sensors.readings (device, ts, value) VALUES (:device, :time, :value)"
    await this.#query(insert, { device, time, value })
  }

  /** Computes the closed hours that start in this time, and their days. Resolves with the number of new rows. */
  async backfill(since: Date, until: Date): Promise<number> {
    const [job] = await this.#query<{ state: string; added: types.Long }>(BACKFILL, { since, until })
    if (job?.state !== "done") throw new Error(`The backfill is ${job?.state}: see system_views.view_jobs`)
    await this.#query("WAIT FOR VIEW sensors.open_days", {})
    return job.added.toNumber()
  }

  /** Returns the newest reading, or undefined if all have expired. */
  async latest(device: string): Promise<Point | undefined> {
    const [point] = await this.#query<Point>(LATEST, { device })
    return point
  }

  /** Returns the registered devices that have no reading in the last `minutes`, which must be within the TTL. */
  async silent(minutes: number): Promise<string[]> {
    const rows = await this.#query<{ device: string }>(SILENT, { silence: types.Duration.fromString(`${minutes}m`) })
    return rows.map(({ device }) => device)
  }

  /** Returns the average of each hour that has readings, including the current one. */
  hourly(device: string, since: Date): Promise<Point[]> {
    return this.#query(HOURLY, { device, since })
  }

  /** Returns the average of each day in UTC that has ended. */
  daily(device: string, since: Date): Promise<Point[]> {
    return this.#query(DAILY, { device, since })
  }

  /** Runs a prepared statement and reads all its pages. `Row` must match the select list. */
  async #query<Row>(query: string, parameters: Record<string, unknown>): Promise<Row[]> {
    const options = { prepare: true, isIdempotent: true, consistency: types.consistencies.quorum }
    const rows: Row[] = []
    for await (const row of await this.#client.execute(query, parameters, options)) rows.push(row as Row)
    return rows
  }
}
