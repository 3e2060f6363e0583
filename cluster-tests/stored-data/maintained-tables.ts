// The content of the archive d7e03db3-maintained:
//
//   ks.leveled, …  one table for each compaction strategy, which was compacted, written again and repaired
//   ks.per_shop    keeps totals of ks.orders
//   ks.best        has a stage, whose claims are on disk
//   ks.damaged     has a marked range on node 2, which has lost the deletion of row 2
//
// Each of ORDER_TABLES has an expired row that shadows an older value. The snapshot `kept` and `backup` precede
// the damage, and `damaged-backup` follows it. EXPIRING_ORDER is only in the commit logs. Node 1 was stopped, and node 2
// killed.

export const STRATEGIES: Readonly<Record<string, string>> = {
  size_tiered: "SizeTieredCompactionStrategy",
  leveled: "LeveledCompactionStrategy",
  time_window: "TimeWindowCompactionStrategy",
  unified: "UnifiedCompactionStrategy",
}
export const ORDER_TABLES = ["orders", ...Object.keys(STRATEGIES)]

const COLUMNS = "(id int PRIMARY KEY, shop int, amount int)"
const PER_SHOP = "SELECT shop, sum(amount) AS total FROM ks.orders GROUP BY shop"
const insert = (table: string, values: string): string =>
  `INSERT INTO ks.${table} (id, shop, amount) VALUES (${values})`

export const WAIT_FOR_SHOP_VIEWS = ["WAIT FOR VIEW ks.per_shop", "WAIT FOR VIEW ks.best"]

export const MAINTAINED_SCHEMA = [
  "CREATE KEYSPACE ks WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 2}",
  `CREATE TABLE ks.orders ${COLUMNS}`,
  ...Object.entries(STRATEGIES).map(
    ([table, strategy]) => `CREATE TABLE ks.${table} ${COLUMNS} WITH compaction = {'class': '${strategy}'}`,
  ),
  "CREATE TABLE ks.damaged (k int PRIMARY KEY)",
  `CREATE MATERIALIZED VIEW ks.per_shop AS ${PER_SHOP} WITH semantics = 'sql' AND aggregation = 'totals'`,
  `CREATE MATERIALIZED VIEW ks.best AS ${PER_SHOP} ORDER BY total DESC LIMIT 1 WITH semantics = 'sql'`,
]

export const COMPACTED_WRITES = [
  ...ORDER_TABLES.flatMap((table) =>
    ["1, 7, 10", "2, 7, 20", "3, 8, 5", "4, 8, 100", "5, 8, 200"].map((values) => insert(table, values)),
  ),
  ...[1, 2].map((k) => `INSERT INTO ks.damaged (k) VALUES (${k})`),
]

export const SHADOWING_WRITES = ORDER_TABLES.flatMap((table) => [
  `DELETE FROM ks.${table} WHERE id = 4`,
  `${insert(table, "5, 8, 400")} USING TTL 5`,
])

export const ORDER_TTL_SECONDS = 3600
export const EXPIRING_ORDER = `${insert("orders", "6, 8, 50")} USING TTL ${ORDER_TTL_SECONDS}`

/** The sorted rows of each query, with or without EXPIRING_ORDER. */
export function maintainedResults(hasExpiringOrder: boolean): [query: string, rows: string[]][] {
  const rows = ["1 10", "2 20", "3 5"]
  return Object.entries({
    ...Object.fromEntries(Object.keys(STRATEGIES).map((table) => [`SELECT id, amount FROM ks.${table}`, rows])),
    "SELECT id, amount FROM ks.orders": hasExpiringOrder ? [...rows, "6 50"] : rows,
    "SELECT shop, total FROM ks.per_shop": ["7 30", hasExpiringOrder ? "8 55" : "8 5"],
    "SELECT shop, total FROM ks.best": [hasExpiringOrder ? "8 55" : "7 30"],
  })
}
