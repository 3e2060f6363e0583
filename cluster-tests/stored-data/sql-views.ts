// The content of the archive level4-views: one view of each kind that release 0.3.0 added.

export const SQL_TABLES = [
  "CREATE KEYSPACE ks WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 2}",
  "CREATE TABLE ks.orders (id int PRIMARY KEY, shop int, product int, quantity int, tags set<text>)",
  "CREATE TABLE ks.products (id int PRIMARY KEY, category text, price int)",
  "CREATE TABLE ks.stock (id int PRIMARY KEY, units int)",
]

const ORDER = "INSERT INTO ks.orders (id, shop, product, quantity, tags) VALUES"
const PRODUCT = "INSERT INTO ks.products (id, category, price) VALUES"

/** These are in the SSTables of both nodes. */
export const SQL_FLUSHED_WRITES = [
  `${PRODUCT} (1, 'tea', 10)`,
  `${PRODUCT} (2, 'jam', 20)`,
  `${PRODUCT} (3, 'tea', 30)`,
  "INSERT INTO ks.stock (id, units) VALUES (1, 50)",
  `${ORDER} (1, 7, 1, 1, {'a', 'b'})`,
  `${ORDER} (2, 7, 1, 5, {'b'})`,
  `${ORDER} (4, 8, 3, 9, {'d'})`,
]

/** These are only in the commit log and the hints of node 1. */
export const SQL_LOGGED_WRITES = [`${ORDER} (3, 8, 2, 2, {'c'})`, "DELETE FROM ks.orders WHERE id = 4"]

/** The test writes these after it has opened the archive. */
export const SQL_LATER_WRITES = [
  "DELETE FROM ks.orders WHERE id = 2",
  `${ORDER} (5, 8, 3, 6, {'a'})`,
  "UPDATE ks.products SET price = 11 WHERE id = 1",
]

interface StoredView {
  readonly name: string
  readonly query: string
  readonly columns: string
  /** The sorted rows in the archive, and after the later writes. */
  readonly stored: readonly string[]
  readonly later: readonly string[]
}

const JOIN = "FROM ks.orders o JOIN ks.products p ON o.product = p.id"

export const SQL_VIEWS: readonly StoredView[] = [
  {
    name: "sizes",
    query: `SELECT CASE WHEN quantity > 4 THEN 'large' ELSE 'small' END AS size, id FROM ks.orders
      WHERE quantity IS NOT NULL AND (shop = 7 OR quantity > 2) PRIMARY KEY (size, id)`,
    columns: "size, id",
    stored: ["large 2", "small 1"],
    later: ["large 5", "small 1"],
  },
  {
    name: "largest",
    query: `SELECT * FROM (SELECT shop, id, quantity, rank() OVER (PARTITION BY shop ORDER BY quantity DESC) AS n
      FROM ks.orders) WHERE n <= 1`,
    columns: "shop, id, n",
    stored: ["7 2 1", "8 3 1"],
    later: ["7 1 1", "8 5 1"],
  },
  {
    name: "by_tag",
    query: "SELECT tag, id FROM ks.orders, UNNEST(tags) AS tag",
    columns: "tag, id",
    stored: ["a 1", "b 1", "b 2", "c 3"],
    later: ["a 1", "a 5", "b 1", "c 3"],
  },
  {
    name: "variety",
    query: "SELECT shop, count(DISTINCT product) AS n, count(*) AS orders FROM ks.orders GROUP BY shop",
    columns: "shop, n, orders",
    stored: ["7 1 2", "8 1 1"],
    later: ["7 1 1", "8 2 2"],
  },
  {
    name: "priced",
    query: `SELECT o.product, o.id, o.quantity * p.price AS due, s.units ${JOIN}
      LEFT JOIN ks.stock s ON s.id = o.product`,
    columns: "id, due, units",
    stored: ["1 10 50", "2 50 50", "3 40 null"],
    later: ["1 11 50", "3 40 null", "5 180 null"],
  },
  {
    name: "demand",
    query: "SELECT p.id, count(o.id) AS n FROM ks.products p LEFT JOIN ks.orders o ON o.product = p.id GROUP BY p.id",
    columns: "id, n",
    stored: ["1 2", "2 1", "3 0"],
    later: ["1 1", "2 1", "3 1"],
  },
  {
    name: "movements",
    query: "SELECT id, 'out' AS kind, quantity FROM ks.orders UNION ALL SELECT id, 'in', units FROM ks.stock",
    columns: "kind, id, quantity",
    stored: ["in 1 50", "out 1 1", "out 2 5", "out 3 2"],
    later: ["in 1 50", "out 1 1", "out 3 2", "out 5 6"],
  },
  {
    name: "totals",
    query: "SELECT shop, sum(quantity) AS total FROM ks.orders GROUP BY shop",
    columns: "shop, total",
    stored: ["7 6", "8 2"],
    later: ["7 1", "8 8"],
  },
  {
    name: "by_total",
    query: "SELECT total, shop FROM ks.totals PRIMARY KEY (total, shop)",
    columns: "total, shop",
    stored: ["2 8", "6 7"],
    later: ["1 7", "8 8"],
  },
  {
    name: "revenue",
    query: `SELECT p.category, sum(o.quantity * p.price) AS total, avg(o.quantity) AS mean ${JOIN}
      GROUP BY p.category`,
    columns: "category, total, mean",
    stored: ["jam 40 2", "tea 60 3"],
    later: ["jam 40 2", "tea 191 3"],
  },
]
