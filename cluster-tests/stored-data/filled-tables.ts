// The content of the archive ad4e9042-filled:
//
//   ks.readings  has a TTL, time windows and Zstandard, so its SSTables have version 4
//   ks.hours     is filled by ks.open_hours, which stores nothing
//   ks.peaks     is filled by ks.open_peaks, which stores entries
//   ks.by_value  was built as files, like the index on `value`
//
// Each device has one closed bucket and one open bucket. The snapshot `kept` and `backup` precede LAST_READING, which is
// only in the commit logs. Node 1 was stopped, and node 2 killed. Node 2 has the flat layout of a node on a volume.

const TTL_SECONDS = 10 * 365 * 86_400
const BUCKETS = "(device text, hour timestamp, total bigint, PRIMARY KEY (device, hour))"

export const reading = (device: string, ageHours: number, value: number): string =>
  `INSERT INTO ks.readings (device, ts, value) VALUES ('${device}', current_timestamp() - ${ageHours}h, ${value})`

const filling = (table: string, total: string, options = ""): string =>
  `CREATE MATERIALIZED VIEW ks.open_${table} AS
     SELECT device, date_trunc('hour', ts) AS hour, ${total} AS total FROM ks.readings GROUP BY 1, 2
     WITH semantics = 'sql' AND fills = {'table': '${table}', 'until': '12h'} ${options}`

export const WAIT_FOR_READING_VIEWS = ["open_hours", "open_peaks", "by_value"].map((name) => `WAIT FOR VIEW ks.${name}`)

export const FILLED_TABLES = [
  "CREATE KEYSPACE ks WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 2}",
  `CREATE TABLE ks.readings (device text, ts timestamp, value int, PRIMARY KEY (device, ts))
     WITH default_time_to_live = ${TTL_SECONDS} AND compression = {'class': 'ZstdCompressor'}
     AND compaction = {'class': 'TimeWindowCompactionStrategy'}`,
  `CREATE TABLE ks.hours ${BUCKETS}`,
  `CREATE TABLE ks.peaks ${BUCKETS}`,
  reading("oven", 30, 1),
  reading("oven", 3, 2),
  reading("kiln", 30, 3),
  reading("kiln", 3, 4),
  filling("hours", "sum(value)"),
  filling("peaks", "max(value)::bigint", "AND aggregation = 'entries'"),
  `CREATE MATERIALIZED VIEW ks.by_value AS SELECT * FROM ks.readings
     WHERE value IS NOT NULL AND device IS NOT NULL AND ts IS NOT NULL PRIMARY KEY (value, device, ts)`,
  "CREATE INDEX ON ks.readings (value)",
  ...WAIT_FOR_READING_VIEWS,
]

export const LAST_READING = reading("stove", 2, 5)

/** The sorted rows of each query, with or without LAST_READING. */
export function filledResults(hasLastReading: boolean): [query: string, rows: string[]][] {
  const rows = ["kiln 3", "kiln 4", "oven 1", "oven 2", ...(hasLastReading ? ["stove 5"] : [])]
  return Object.entries({
    "SELECT device, value FROM ks.readings": rows,
    "SELECT device, value FROM ks.by_value": rows,
    "SELECT device, total FROM ks.hours": rows,
    "SELECT device, total FROM ks.peaks": rows,
    "SELECT device FROM ks.readings WHERE value = 3": ["kiln"],
  })
}
