// The content of the archive 2aff1fc-views. Its views were derived under that release's rules for IS NOT NULL and for
// equal values, so this file lists what they return before and after they are rebuilt.

const VIEW = "CREATE MATERIALIZED VIEW"

export const OUTDATED_SCHEMA = [
  "CREATE KEYSPACE ks WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 2}",
  "CREATE TABLE ks.orders (id int PRIMARY KEY, shop int, price decimal, shipped int, tags set<int>)",
  "CREATE TABLE ks.tiers (tier int PRIMARY KEY, price decimal)",
  "CREATE TABLE ks.lots (price decimal, lot int, v int, PRIMARY KEY (price, lot))",
  `${VIEW} ks.plain AS SELECT id, shop FROM ks.orders WHERE shop IS NOT NULL AND id IS NOT NULL AND shipped IS NOT NULL
    PRIMARY KEY (shop, id)`,
  `${VIEW} ks.per_shop AS SELECT shop, count(*) AS n FROM ks.orders GROUP BY shop`,
  `${VIEW} ks.tagged AS SELECT shop, count(*) AS n FROM ks.orders WHERE tags IS NOT NULL GROUP BY shop`,
  `${VIEW} ks.sent AS SELECT * FROM ks.orders WHERE shop > 0 AND shipped IS NOT NULL PRIMARY KEY (shop, id)
    WITH query_rewrite = true`,
  `${VIEW} ks.sent_ids AS SELECT id, shop FROM ks.sent PRIMARY KEY (id, shop)`,
  `${VIEW} ks.sent_per_shop AS SELECT shop, count(*) AS n FROM ks.orders WHERE shipped IS NOT NULL GROUP BY shop
    WITH refresh = 'on_demand'`,
  `${VIEW} ks.later AS SELECT price, count(*) AS n FROM ks.orders GROUP BY price WITH build = 'deferred'`,
  `${VIEW} ks.per_price AS SELECT price, count(*) AS n FROM ks.orders GROUP BY price WITH synchronous_updates = true`,
  `${VIEW} ks.per_lot AS SELECT price, count(*) AS n, sum(v * 2) AS twice FROM ks.lots GROUP BY price`,
  `${VIEW} ks.matched AS SELECT o.price, id, tier FROM ks.orders o JOIN ks.tiers t ON o.price = t.price
    PRIMARY KEY (price, id, tier)`,
]

export const OUTDATED_ROWS = [
  "INSERT INTO ks.orders (id, shop, price, shipped) VALUES (1, 7, 1.5, 1)",
  "INSERT INTO ks.orders (id, shop, price) VALUES (2, 7, 1.50)",
  "INSERT INTO ks.orders (id, shop, price, shipped) VALUES (3, 8, 2, 1)",
  "INSERT INTO ks.tiers (tier, price) VALUES (9, 1.50)",
  "INSERT INTO ks.lots (price, lot, v) VALUES (1.5, 1, 1)",
  "INSERT INTO ks.lots (price, lot, v) VALUES (1.50, 1, 2)",
  "REFRESH MATERIALIZED VIEW ks.sent_per_shop",
]

interface ExpectedRows {
  readonly before: readonly string[]
  readonly after: readonly string[]
}

/** The sorted rows of each query, before and after the rebuild. */
export const OUTDATED_RESULTS: Readonly<Record<string, ExpectedRows>> = {
  "SELECT id FROM ks.plain": { before: ["1", "2", "3"], after: ["1", "2", "3"] },
  "SELECT shop, cast(n AS int) FROM ks.per_shop": { before: ["7 2", "8 1"], after: ["7 2", "8 1"] },
  "SELECT shop, cast(n AS int) FROM ks.tagged": { before: ["7 2", "8 1"], after: [] },
  "SELECT id FROM ks.sent": { before: ["1", "2", "3"], after: ["1", "3"] },
  "SELECT id FROM ks.sent_ids": { before: ["1", "2", "3"], after: ["1", "3"] },
  // A refreshed view keeps its rows until its next refresh.
  "SELECT shop, cast(n AS int) FROM ks.sent_per_shop": { before: ["7 2", "8 1"], after: ["7 2", "8 1"] },
  "SELECT cast(n AS int) FROM ks.per_price": { before: ["1", "1", "1"], after: ["1", "2"] },
  "SELECT cast(n AS int), twice FROM ks.per_lot": { before: ["1 2", "1 4"], after: ["2 6"] },
  "SELECT id, tier FROM ks.matched": { before: ["2 9"], after: ["1 9", "2 9"] },
  // This query is rewritten to use the view `sent` only while that view still holds the orders that are not shipped.
  "SELECT id FROM ks.orders WHERE shop = 7 ALLOW FILTERING": { before: ["1", "2"], after: ["1", "2"] },
}

/** The same after a refresh of ks.sent_per_shop, or after a restore. */
export const REFRESHED_RESULTS: typeof OUTDATED_RESULTS = {
  ...OUTDATED_RESULTS,
  "SELECT shop, cast(n AS int) FROM ks.sent_per_shop": { before: ["7 2", "8 1"], after: ["7 1", "8 1"] },
}

/** The views that the upgrade does not rebuild. */
export const UNAFFECTED_VIEWS = ["plain", "sent_per_shop"]
