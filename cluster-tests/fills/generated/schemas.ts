// The tables and views of the time series workload (run.ts). Each layout of the hours has the same columns.
import type { Site } from "../../recovery/generated/site.ts"

const WINDOWS =
  "{'class': 'TimeWindowCompactionStrategy', 'compaction_window_unit': 'HOURS', 'compaction_window_size': 6}"
const TRUNCATED = "date_trunc('hour', ts)"

export const DAYS_UNTIL_HOURS = 36
export const TTL_HOURS = 48

export interface Layout {
  /** The statements that create the keyspace, the tables and any view beneath the hours. */
  readonly statements: readonly string[]
  /** Returns the definition of the view that fills the hours, in one of its equivalent forms. */
  hoursView(untilHours: number): string
  readonly daysView: string
  /** Whether the readings are summed by the site that ks.devices has for their device. The hours call it `device`. */
  readonly isJoined: boolean
}

export function drawLayout(site: Site): Layout {
  const order = (column: string): string => `CLUSTERING ORDER BY (${column} ${site.pick(["ASC", "DESC"])})`
  const [kind, hoursOrder] = [
    site.pick(["device", "device", "hour", "staged", "joined", "joined"] as const),
    order("hour"),
  ]
  const key = kind === "hour" ? "PRIMARY KEY (hour, device)" : "PRIMARY KEY (device, hour)"
  const ordered = kind === "hour" ? "" : `AND ${hoursOrder}`
  const aggregation = (): string => (site.oneIn(3) ? "AND aggregation = 'entries'" : "")
  const query = (): string =>
    kind === "staged"
      ? "date_trunc('hour', minute) AS hour, CAST(sum(total) AS bigint) AS total FROM ks.minutes"
      : `${site.oneIn(4) ? "date_bin(1h, ts, '2020-01-01')" : TRUNCATED} AS hour, sum(value) AS total FROM ks.readings`
  const select =
    kind === "staged" || site.oneIn(2) ? query() : `${TRUNCATED} AS hour, sum(value) AS total FROM ks.readings`
  const joined = `d.site AS device, date_trunc('hour', r.ts) AS hour, sum(r.value) AS total
    FROM ks.readings AS r JOIN ks.devices AS d ON d.id = r.device WHERE d.site IS NOT NULL`
  return {
    isJoined: kind === "joined",
    statements: [
      "CREATE KEYSPACE ks WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 3}",
      `CREATE TABLE ks.readings (device int, ts timestamp, value int, PRIMARY KEY (device, ts))
         WITH default_time_to_live = ${3600 * TTL_HOURS} AND gc_grace_seconds = ${site.pick([3600, 10_800, 864_000])}
         AND ${order("ts")} ${site.oneIn(2) ? `AND compaction = ${WINDOWS}` : ""}`,
      `CREATE TABLE ks.hours (device int, hour timestamp, total bigint, ${key})
         WITH default_time_to_live = 31536000 ${ordered}`,
      "CREATE TABLE ks.days (device int, day timestamp, total bigint, PRIMARY KEY (device, day))",
      ...(kind === "joined" ? ["CREATE TABLE ks.devices (id int PRIMARY KEY, site int)"] : []),
      ...(kind === "staged"
        ? [
            `CREATE MATERIALIZED VIEW ks.minutes AS SELECT device, date_trunc('minute', ts) AS minute, sum(value) AS total
               FROM ks.readings GROUP BY 1, 2`,
          ]
        : []),
    ],
    hoursView: (untilHours) =>
      `MATERIALIZED VIEW ks.open_hours AS SELECT ${kind === "joined" ? joined : `device, ${select}`} GROUP BY 1, 2 ${key}
         WITH fills = {'table': 'hours', 'until': '${untilHours}h'} ${ordered} ${aggregation()}`,
    daysView: `MATERIALIZED VIEW ks.open_days AS
      SELECT device, date_trunc('day', hour) AS day, CAST(sum(total) AS bigint) AS total FROM ks.hours GROUP BY 1, 2
      WITH fills = {'table': 'days', 'until': '${DAYS_UNTIL_HOURS}h'} ${aggregation()}`,
  }
}
