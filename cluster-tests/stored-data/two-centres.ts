// The content of the archive 73487bfe-centres, which write-three-nodes.ts creates. Nodes 1 and 2 are in datacenter1, and
// node 3 is in datacenter2.
//
// Node 3 was killed before LATE_READINGS, which exceed the limit of the view backlog. Node 1 has therefore parked its view
// updates for node 3 in the commit log, and has turned the oldest of them into dirty ranges. The refreshed views were last
// refreshed before LATE_READINGS.
import type { Results } from "./three-nodes.ts"

export const CENTRES_ARCHIVE = "73487bfe-centres"

/** More than three commit log segments in all, which compress well. */
const PADDING = "x".repeat(20_000)
const EARLY_IDS = [1, 2, 3, 4]
const LATE_IDS = Array.from({ length: 170 }, (_, at) => 100 + at)
const ALL_IDS = [...EARLY_IDS, ...LATE_IDS]

export function dataCenterOf(node: number): string {
  return node <= 2 ? "datacenter1" : "datacenter2"
}

function insert(id: number, note: string): string {
  return `INSERT INTO ks.readings (id, site, amount, note) VALUES (${id}, ${id % 2}, 10, '${note}')`
}

export const CENTRES_SCHEMA = [
  "CREATE KEYSPACE ks WITH replication = {'class': 'NetworkTopologyStrategy', 'datacenter1': 2, 'datacenter2': 1}",
  "CREATE TABLE ks.readings (id int PRIMARY KEY, site int, amount int, note text)",
  `CREATE MATERIALIZED VIEW ks.by_site AS SELECT * FROM ks.readings WHERE site IS NOT NULL AND id IS NOT NULL
    PRIMARY KEY (site, id)`,
  "CREATE MATERIALIZED VIEW ks.per_site AS SELECT site, count(*) AS n FROM ks.readings GROUP BY site",
  "CREATE MATERIALIZED VIEW ks.sizes AS SELECT n, count(*) AS sites FROM ks.per_site GROUP BY n",
  `CREATE MATERIALIZED VIEW ks.on_demand AS SELECT site, sum(amount) AS total FROM ks.readings GROUP BY site
    WITH refresh = 'on_demand'`,
  `CREATE MATERIALIZED VIEW ks.yearly AS SELECT site, count(*) AS n, max(id) AS last FROM ks.readings GROUP BY site
    WITH refresh = {'every': '365d'}`,
  "CREATE KEYSPACE home WITH replication = {'class': 'NetworkTopologyStrategy', 'datacenter1': 2}",
  "CREATE TABLE home.t (k int PRIMARY KEY, size text)",
  "CREATE MATERIALIZED VIEW home.by_size AS SELECT CAST(size AS int) AS size, k FROM home.t PRIMARY KEY (size, k)",
  "WAIT FOR ALL VIEWS IN KEYSPACE ks",
  "WAIT FOR ALL VIEWS IN KEYSPACE home",
]

export const EARLY_READINGS = [
  ...EARLY_IDS.map((id) => insert(id, "early")),
  "REFRESH MATERIALIZED VIEW ks.on_demand",
  "REFRESH MATERIALIZED VIEW ks.yearly",
  // The view omits the second row, whose key it cannot compute.
  "INSERT INTO home.t (k, size) VALUES (1, '7')",
  "INSERT INTO home.t (k, size) VALUES (2, 'n/a')",
  "WAIT FOR ALL VIEWS IN KEYSPACE ks",
]
export const LATE_READINGS = LATE_IDS.map((id) => insert(id, PADDING))

export const CENTRES_RESULTS: Results = {
  "SELECT id FROM ks.readings": ALL_IDS.map(String).sort(),
  "SELECT site, id FROM ks.by_site": ALL_IDS.map((id) => `${id % 2} ${id}`).sort(),
  "SELECT site, cast(n AS int) FROM ks.per_site": ["0 87", "1 87"],
  "SELECT cast(n AS int), cast(sites AS int) FROM ks.sizes": ["87 2"],
  "SELECT site, cast(total AS int) FROM ks.on_demand": ["0 20", "1 20"],
  "SELECT site, last FROM ks.yearly": ["0 4", "1 3"],
  "SELECT k, size FROM home.t": ["1 7", "2 n/a"],
}

/** The results once both refreshed views have been refreshed again. */
export const REFRESHED_RESULTS: Results = {
  "SELECT site, cast(total AS int) FROM ks.on_demand": ["0 870", "1 870"],
  "SELECT site, last FROM ks.yearly": ["0 268", "1 269"],
}
