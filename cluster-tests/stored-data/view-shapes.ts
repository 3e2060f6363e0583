// The content of the archives COMMIT-shapes: views of every shape that the release supports, over the tables of
// sql-views.ts and one more. Each archive also holds the rows that its release returned, in the file ROWS_FILE.
import { SQL_FLUSHED_WRITES, SQL_LATER_WRITES, SQL_TABLES } from "./sql-views.ts"

/** The sorted results of SELECT JSON *, by the name of the view. */
export type ShapeRows = Readonly<Record<string, readonly string[]>>

export const ROWS_FILE = "rows.json"

export const SHAPE_TABLES = [
  ...SQL_TABLES,
  `CREATE TABLE ks.visits (shop int, seq int, at timestamp, guest text, spent decimal, marks frozen<list<int>>,
    votes map<text, int>, PRIMARY KEY (shop, seq)) WITH CLUSTERING ORDER BY (seq DESC)`,
]

const VISIT = "INSERT INTO ks.visits (shop, seq, at, guest, spent, marks, votes) VALUES"

export const SHAPE_WRITES = [
  ...SQL_FLUSHED_WRITES,
  "INSERT INTO ks.orders (id, shop, product, quantity) VALUES (3, 8, 9, 2)",
  `${VISIT} (7, 1, 1000, 'ada', 1.5, [2, 1, 2], {'tea': 1, 'jam': 2})`,
  `${VISIT} (7, 2, 3000, 'bob', 2.25, [3], {'tea': 4})`,
  `${VISIT} (8, 1, 4000, 'ada', 7, [], null)`,
  `${VISIT} (8, 2, 9000, 'cy', null, [1], {'jam': 3})`,
]

/** The test writes these after it has opened the archive. */
export const SHAPE_LATER_WRITES = [
  ...SQL_LATER_WRITES,
  "UPDATE ks.products SET category = 'jam' WHERE id = 3",
  "INSERT INTO ks.stock (id, units) VALUES (3, 5)",
  `${VISIT} (7, 3, 5000, 'cy', 9.5, [4, 4], {'tea': 2})`,
  "DELETE FROM ks.visits WHERE shop = 7 AND seq = 1",
]

const SOLD = "FROM ks.orders AS o JOIN ks.products AS p ON o.product = p.id"
const KEYED = "shop IS NOT NULL AND seq IS NOT NULL"
const TOTALS = "(SELECT shop, sum(quantity) AS total FROM ks.orders GROUP BY shop)"
const MOVES = "(SELECT product, -quantity AS units FROM ks.orders UNION ALL SELECT id, units FROM ks.stock)"
const SQL = "WITH semantics = 'sql'"

/** The queries that each release added, by the name of the view. */
const ADDED: Readonly<Record<string, Readonly<Record<string, string>>>> = {
  "9a3a0e9": {
    reordered: `SELECT * FROM ks.visits WHERE ${KEYED} PRIMARY KEY (seq, shop)`,
    by_guest: `SELECT guest, shop, seq, votes FROM ks.visits WHERE ${KEYED} AND guest IS NOT NULL
      PRIMARY KEY ((guest, shop), seq) WITH CLUSTERING ORDER BY (seq DESC)`,
    restricted: "SELECT shop, seq FROM ks.visits WHERE shop = 7 AND seq > 1 PRIMARY KEY (shop, seq)",
  },
  "2aff1fc": {
    wide_key: "SELECT * FROM ks.orders WHERE quantity > 1 PRIMARY KEY (shop, product, id)",
    computed: `SELECT upper(guest) AS name, shop, seq, spent * 2 AS twice FROM ks.visits WHERE twice > 3
      PRIMARY KEY (name, shop, seq)`,
    on_view: "SELECT name, shop, seq FROM ks.computed WHERE seq > 1 PRIMARY KEY (shop, name, seq)",
    groups_of_view: "SELECT name, count(*), max(twice) FROM ks.computed GROUP BY name",
    totals: "SELECT shop, sum(quantity) AS total, avg(quantity) FROM ks.orders GROUP BY shop",
    large_groups: "SELECT shop, product, count(*) AS n FROM ks.orders GROUP BY shop, product HAVING sum(quantity) > 2",
    whole: "SELECT count(*), min(quantity), sum(quantity * 2) AS twice FROM ks.orders",
    sold: `SELECT o.id, p.category, o.quantity * p.price AS due ${SOLD} PRIMARY KEY (o.product, o.id)`,
    sold_dear: `SELECT o.id, p.price ${SOLD} WHERE p.price > 10 PRIMARY KEY (o.product, o.id)`,
    stocked: `SELECT o.id, s.units FROM ks.orders AS o LEFT JOIN ks.stock AS s ON o.product = s.id
      PRIMARY KEY (o.product, o.id)`,
    neighbours: `SELECT a.id AS first, b.id AS second FROM ks.orders AS a JOIN ks.orders AS b ON a.shop = b.shop
      PRIMARY KEY (a.shop, a.id, b.id)`,
  },
  "94ba2146": {
    read_condition: "SELECT guest, coalesce(spent, 0) AS paid FROM ks.visits WHERE spent IS NULL OR seq = 1",
    flattened: "SELECT twice FROM (SELECT quantity * 2 AS twice FROM ks.orders) WHERE twice > 4",
    by_value: "SELECT spent, count(*) AS n FROM ks.visits GROUP BY spent WITH synchronous_updates = true",
    pairs: "SELECT DISTINCT shop, product FROM ks.orders",
    variety: `SELECT shop, count(DISTINCT guest) AS guests, count(DISTINCT seq) FILTER (WHERE spent > 2) AS large,
      max_by(guest, spent) AS best, stddev(seq) AS spread FROM ks.visits GROUP BY shop`,
    latest: "SELECT DISTINCT ON (guest) guest, spent FROM ks.visits ORDER BY guest, at DESC",
    places: `SELECT id, dense_rank() OVER (PARTITION BY shop ORDER BY quantity DESC) AS place FROM ks.orders
      QUALIFY place <= 2`,
    highest: "SELECT id, quantity FROM ks.orders ORDER BY quantity DESC LIMIT 2 OFFSET 1",
    three_tables: `SELECT o.id, p.price, s.units ${SOLD} AND o.quantity < p.price
      LEFT JOIN ks.stock s ON s.id = o.product`,
    one_to_many: "SELECT p.id, o.id AS number FROM ks.products p LEFT JOIN ks.orders o ON o.product = p.id",
    computed_join: "SELECT o.id, v.guest FROM ks.orders o JOIN ks.visits v ON o.id % 2 + 7 = v.shop",
    join_groups: `SELECT p.id, p.category, sum(o.quantity) AS total FROM ks.products p
      JOIN ks.orders o ON o.product = p.id GROUP BY p.id`,
    join_ranking: `SELECT DISTINCT ON (p.id) p.id, o.quantity FROM ks.products p JOIN ks.orders o ON o.product = p.id
      ORDER BY p.id, o.quantity DESC`,
    feed: "SELECT id, category AS label FROM ks.products UNION ALL SELECT shop, guest FROM ks.visits",
    on_union: "SELECT label, count(*) AS n FROM ks.feed GROUP BY label",
    union_groups: `SELECT product, sum(units) AS balance FROM ${MOVES} GROUP BY product`,
    union_ranking: `SELECT product, units FROM ${MOVES} ORDER BY units LIMIT 2`,
    per_tag: "SELECT tag, count(*) AS n FROM ks.orders, UNNEST(tags) AS tag GROUP BY tag",
    by_vote: "SELECT item, points, guest FROM ks.visits, UNNEST(votes) AS e(item, points)",
    by_mark: "SELECT mark, guest FROM ks.visits, UNNEST(marks) AS mark",
    numbered: "SELECT mark, n FROM ks.visits, UNNEST(marks) WITH ORDINALITY AS e(mark, n)",
    windows: "SELECT window_start, count(*) AS n FROM hop(ks.visits, at, 2s, 4s) GROUP BY window_start",
    on_groups: "SELECT total, shop FROM ks.totals PRIMARY KEY (total, shop)",
    on_stage: "SELECT count(*) AS n, max(total) AS best FROM ks.on_groups",
    on_join: "SELECT category, sum(due) AS due FROM ks.sold GROUP BY category",
    on_ranking: "SELECT place, count(*) AS n FROM ks.places GROUP BY place",
    groups_first: `SELECT p.category, sum(o.quantity * p.price) AS total, avg(o.quantity) AS mean,
      stddev(o.quantity) AS spread ${SOLD} GROUP BY p.category`,
    join_first: `SELECT p.category, count(DISTINCT o.shop) AS shops ${SOLD} GROUP BY p.category`,
    two_keys: `SELECT p.category, v.guest ${SOLD} JOIN ks.visits v ON v.shop = o.shop`,
    joined_subquery: `SELECT v.guest, t.total FROM ks.visits v JOIN ${TOTALS} t ON t.shop = v.shop`,
    ranked_groups: "SELECT guest, sum(spent) AS total FROM ks.visits GROUP BY guest ORDER BY total DESC LIMIT 2",
    ranked_join: `SELECT o.id, p.price ${SOLD} ORDER BY p.price DESC LIMIT 2`,
    nested_groups: `WITH t AS ${TOTALS} SELECT total % 2 AS odd, count(*) AS n FROM t GROUP BY odd`,
  },
  "2a2e6b22": {
    null_groups: `SELECT spent, count(*) AS n, avg(seq) AS mean FROM ks.visits GROUP BY spent ${SQL}`,
    null_ranking: `SELECT DISTINCT ON (shop) shop, guest, spent FROM ks.visits ORDER BY shop, spent DESC ${SQL}`,
    sql_values: `SELECT guest || '!' AS greeting, round(spent / 3, 2) AS third, at + interval '1 day' AS due
      FROM ks.visits ${SQL}`,
    sql_join_groups: `SELECT p.category, sum(o.quantity * p.price) AS total ${SOLD} GROUP BY p.category ${SQL}`,
    full_join: `SELECT o.id, p.category FROM ks.orders o FULL JOIN ks.products p ON o.product = p.id ${SQL}`,
    right_join: "SELECT p.id, s.units FROM ks.stock s RIGHT JOIN ks.products p ON s.id = p.id",
    cross_join: "SELECT p.id, s.units FROM ks.products p CROSS JOIN ks.stock s",
    unsold: `SELECT p.id FROM ks.products p WHERE NOT EXISTS (SELECT 1 FROM ks.orders o WHERE o.product = p.id) ${SQL}`,
    in_stock: "SELECT id FROM ks.orders WHERE product IN (SELECT id FROM ks.stock)",
    scalar: `SELECT p.id, (SELECT count(*) FROM ks.orders o WHERE o.product = p.id) AS n FROM ks.products p ${SQL}`,
    either: `SELECT product FROM ks.orders UNION SELECT id FROM ks.products ${SQL}`,
    unstocked: "SELECT id FROM ks.products EXCEPT SELECT id FROM ks.stock",
    running: `SELECT shop, seq, sum(spent) OVER w AS so_far, lag(guest) OVER w AS previous FROM ks.visits
      WINDOW w AS (PARTITION BY shop ORDER BY seq) ${SQL}`,
    on_window: `SELECT previous, max(so_far) AS most FROM ks.running GROUP BY previous ${SQL}`,
    sorted_values: `SELECT shop, percentile_cont(0.5) WITHIN GROUP (ORDER BY seq) AS median,
      string_agg(guest, ',' ORDER BY at) AS guests, bool_or(spent > 5) AS has_large FROM ks.visits GROUP BY shop ${SQL}`,
    sorted: "SELECT id, quantity FROM ks.orders ORDER BY quantity DESC",
    joined_tags: `SELECT tag, p.category ${SOLD}, UNNEST(o.tags) AS tag`,
    recent: "SELECT shop, count(*) AS n FROM ks.visits WHERE at > now() - interval '30000 days' GROUP BY shop",
  },
  e67343f4: {
    bare_key: `SELECT spent, shop, seq FROM ks.visits PRIMARY KEY (spent, shop, seq) ${SQL}`,
    proven_key: `SELECT o.id, p.category ${SOLD} PRIMARY KEY (id) ${SQL}`,
    subtotals: `SELECT shop, product, sum(quantity) AS total FROM ks.orders GROUP BY ROLLUP (shop, product) ${SQL}`,
    documents: `SELECT shop, seq, jsonb_build_object('guest', guest) AS document FROM ks.visits ${SQL}`,
    letters: `SELECT part, seq FROM ks.visits, UNNEST(string_to_array(guest, 'd')) AS part ${SQL}`,
    first_marks: `SELECT marks[(1)] AS first, count(*) AS n FROM ks.visits GROUP BY 1 ${SQL}`,
  },
  d7e03db3: {
    kept_totals: `SELECT shop, count(*) AS n, avg(quantity) AS mean FROM ks.orders GROUP BY shop
      ${SQL} AND aggregation = 'totals'`,
    joined_totals: `SELECT p.category, sum(o.quantity) AS total ${SOLD} GROUP BY p.category
      ${SQL} AND aggregation = 'totals'`,
    unspent: `SELECT shop, seq FROM ks.visits WHERE spent IS NULL ${SQL}`,
  },
  ad4e9042: {
    unsold_ids: `SELECT id FROM ks.products WHERE id NOT IN (SELECT product FROM ks.orders) ${SQL}`,
    before_creation: `SELECT shop, seq FROM ks.visits WHERE at < 'now' ${SQL}`,
  },
  e9f755d5: {
    binned: `SELECT shop, date_bin(interval '2 seconds', at, timestamp '1970-01-01') AS bin, count(*) AS n
      FROM ks.visits GROUP BY 1, 2 ${SQL}`,
    epoch_buckets: `SELECT shop, seq / 2 * 2 AS bucket, sum(spent) AS total FROM ks.visits GROUP BY 1, 2 ${SQL}`,
  },
  "73487bfe": {
    rekeyed: "SELECT * FROM ks.visits WHERE guest IS NOT NULL PRIMARY KEY (guest, shop, seq)",
    capitals: "SELECT upper(guest) AS name, count(*) AS n FROM ks.visits WHERE guest ~ '^[a-c]' GROUP BY 1",
  },
}

export const SHAPE_RELEASES = Object.keys(ADDED)

/** The names and queries of the views in a release's archive. */
export function shapesOf(release: string): [name: string, query: string][] {
  const releases = SHAPE_RELEASES.slice(0, SHAPE_RELEASES.indexOf(release) + 1)
  return releases.flatMap((each) => Object.entries(ADDED[each]!))
}

export function shapesAddedBy(release: string): string[] {
  return Object.keys(ADDED[release]!)
}
