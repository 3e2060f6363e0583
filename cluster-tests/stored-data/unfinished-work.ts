// The content of the archive e67343f4-unfinished:
//
//   ks.per_shop   has a null key
//   ks.best       has a stage and an index
//   ks.large      has a replacement, whose job is paused
//   thin.loaded   was truncated, and only node 1 has imported its snapshot since
//   ks.damaged    has a marked range on node 2, which has lost the deletion of row 2
//
// The snapshot `kept` and the backup precede the damage and LAST_ORDER. Node 1 was stopped, and node 2 killed.

const SQL = "WITH semantics = 'sql'"
const ORDER = "INSERT INTO ks.orders (id, shop, amount) VALUES"

export const LOADED_KEYS = [0, 1, 2, 3, 4, 5, 6, 7, 8, 9]

export const FINISHED_WORK = [
  "CREATE KEYSPACE ks WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 2}",
  "CREATE KEYSPACE thin WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}",
  "CREATE TABLE ks.orders (id int PRIMARY KEY, shop int, amount int)",
  "CREATE TABLE ks.damaged (k int PRIMARY KEY)",
  "CREATE TABLE thin.loaded (k int PRIMARY KEY)",
  `CREATE MATERIALIZED VIEW ks.per_shop AS SELECT shop, sum(amount) AS total FROM ks.orders GROUP BY shop ${SQL}`,
  `CREATE MATERIALIZED VIEW ks.best AS SELECT shop, total FROM ks.per_shop ORDER BY total DESC LIMIT 2 ${SQL}`,
  "CREATE INDEX best_by_shop ON ks.best (shop)",
  `CREATE MATERIALIZED VIEW ks.large AS SELECT id FROM ks.orders WHERE amount > 10 ${SQL}`,
  ...["1, 7, 10", "2, 7, 20", "3, null, 40", "4, 8, 5"].map((values) => `${ORDER} (${values})`),
  ...[1, 2].map((k) => `INSERT INTO ks.damaged (k) VALUES (${k})`),
  ...LOADED_KEYS.map((k) => `INSERT INTO thin.loaded (k) VALUES (${k})`),
]

export const REPLACEMENT = `CREATE OR REPLACE MATERIALIZED VIEW ks.large AS
  SELECT id FROM ks.orders WHERE amount > 20 ${SQL}`

export const LAST_ORDER = `${ORDER} (5, 8, 50)`

export const WAIT_FOR_ORDER_VIEWS = ["WAIT FOR VIEW ks.best", "WAIT FOR VIEW ks.large"]

/** The sorted rows of each query before and after LAST_ORDER, once the replacement has ended. */
export const ORDER_RESULTS: Readonly<Record<string, Readonly<Record<"before" | "after", readonly string[]>>>> = {
  "SELECT shop, total FROM ks.per_shop": { before: ["7 30", "8 5", "null 40"], after: ["7 30", "8 55", "null 40"] },
  "SELECT shop, total FROM ks.best": { before: ["7 30", "null 40"], after: ["8 55", "null 40"] },
  "SELECT total FROM ks.best WHERE shop IN (7, 8)": { before: ["30"], after: ["55"] },
  "SELECT id FROM ks.large": { before: ["3"], after: ["3", "5"] },
}
