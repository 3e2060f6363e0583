// Single statements that are split into stages.
import type { Random } from "../../../runtime/random.ts"
import { oneIn, pick, shuffled } from "../../../simulation/operator/draws.ts"
import { type Feature, type View, sameView } from "../harness/feature.ts"

const SOLD = "orders o JOIN products p ON o.product = p.id"
const STAR = `${SOLD} JOIN customers c ON o.customer = c.id`
/** In each, `o` is orders and `p` is products. */
const JOINS = [
  `${SOLD} WHERE`,
  `${SOLD} AND o.quantity > 0 WHERE`,
  `${SOLD} AND o.quantity <= p.stock WHERE`,
  "products p, orders o WHERE o.customer % 3 = p.id AND",
  "orders o JOIN products p ON o.price = p.cost WHERE",
  "orders o LEFT JOIN products p ON o.shop = p.id WHERE",
  "orders o LEFT JOIN products p ON o.shop = p.id AND o.paid WHERE",
  `${STAR} WHERE`,
  `${SOLD} LEFT JOIN customers c ON o.shop = c.id WHERE c.name IS NULL AND`,
  `${SOLD} JOIN customers c ON c.country = p.category WHERE`,
]
const TERMS = [
  "p.category",
  "lower(p.category)",
  "o.status",
  "o.paid",
  "coalesce(p.stock, 0)",
  "p.cost",
  "o.shop + p.id",
]
/** These can be computed for the orders before they are joined, also after LEFT JOIN. */
const DECOMPOSABLE = [
  "count(o.note)",
  "count(p.stock)",
  "coalesce(sum(o.amount), 0)",
  "coalesce(avg(o.amount), 0)",
  "coalesce(sum(o.quantity * p.cost), 0)",
  "coalesce(sum(o.price) FILTER (WHERE o.paid AND p.stock > 0), 0)",
  "max(o.quantity) - min(p.stock)",
  "count(DISTINCT p.stock)",
]
const AGGREGATES = [
  ...DECOMPOSABLE,
  "coalesce(sum(p.stock), 0)",
  "count(*) FILTER (WHERE o.paid IS NULL)",
  "max(o.quantity + p.stock)",
  "count(DISTINCT o.customer)",
]
const CONDITIONS = ["o.id >= 0", "(o.paid OR o.note IS NULL)", "coalesce(p.stock, 1) > 0", "(o.paid OR p.stock > 1)"]
const COUNTS = "SELECT shop, status, count(*) AS n FROM orders WHERE status IS NOT NULL GROUP BY shop, status"
const THREE_TABLES = `SELECT o.customer, o.product, o.shop, o.id, c.name, o.quantity * p.stock AS worth FROM ${STAR}`
const NESTED = [
  THREE_TABLES,
  `${THREE_TABLES} WHERE c.rate < p.stock OR o.paid`,
  `SELECT * FROM (${THREE_TABLES}) WHERE worth > 0`,
  `SELECT n, count(*) AS times FROM (${COUNTS}) GROUP BY n`,
  `SELECT s.shop, s.status, s.n * 2 AS twice FROM (${COUNTS}) s WHERE s.n > 1`,
  `SELECT c.id, s.status, s.n, c.name FROM customers c JOIN (${COUNTS}) s ON s.shop = c.id`,
  `SELECT a.shop, a.status, a.n FROM (${COUNTS}) a JOIN (SELECT shop, max(n) AS most FROM (${COUNTS}) GROUP BY shop) b ON a.shop = b.shop AND a.n >= b.most`,
  `SELECT * FROM (SELECT *, rank() OVER (PARTITION BY status ORDER BY n DESC) AS place FROM (${COUNTS})) WHERE place = 1`,
  "SELECT * FROM (SELECT o.shop, o.status, count(*) AS n, dense_rank() OVER (PARTITION BY o.shop ORDER BY count(*) DESC) AS place " +
    "FROM orders o WHERE status IS NOT NULL GROUP BY 1, 2) WHERE place <= 2",
  `SELECT category, min(best) AS least FROM (SELECT p.id, p.category, max(o.price) AS best FROM ${SOLD} GROUP BY p.id, p.category) WHERE category IS NOT NULL GROUP BY category`,
  "SELECT id, count(*) AS n FROM (SELECT id, rank() OVER (PARTITION BY shop ORDER BY quantity) AS place FROM orders " +
    "WHERE quantity IS NOT NULL) WHERE place <= 2 GROUP BY id",
  "SELECT * FROM (SELECT p.category, o.product, o.shop, o.id, o.amount, rank() OVER (PARTITION BY p.category ORDER BY o.amount DESC) AS place " +
    `FROM ${SOLD} WHERE p.category IS NOT NULL AND o.amount IS NOT NULL) WHERE place <= 2`,
  `SELECT c.id, c.name, count(*) AS n, max(p.cost) AS most FROM ${STAR} GROUP BY c.id`,
  `SELECT DISTINCT c.country, p.category FROM ${STAR} WHERE c.country IS NOT NULL AND p.category IS NOT NULL`,
  "SELECT label, count(*) AS n FROM (SELECT coalesce(status, '-') AS label FROM orders) GROUP BY label",
]

export const FEATURE: Feature = {
  name: "staged-queries",
  draw: (random, name) => [oneIn(random, 3) ? sameView(name, pick(random, NESTED)) : grouped(random, name)],
  examples: [
    sameView(
      "revenue",
      "SELECT p.category, coalesce(sum(o.quantity * p.cost), 0) AS total, coalesce(avg(o.amount), 0) AS mean " +
        `FROM ${SOLD} WHERE p.category IS NOT NULL GROUP BY p.category`,
    ),
    sameView("details", THREE_TABLES),
    sameView("busiest", "SELECT shop, count(*) AS n FROM orders GROUP BY shop ORDER BY count(*) DESC, shop LIMIT 2"),
  ],
}

function grouped(random: Random, name: string): View {
  const keepsProducts = oneIn(random, 6)
  const terms = shuffled(random, keepsProducts ? TERMS.slice(0, 2) : TERMS).slice(0, random.below(3))
  const keys = terms.map((_, at) => `k${at}`)
  const aggregates = shuffled(random, keepsProducts ? DECOMPOSABLE : AGGREGATES).slice(0, 1 + random.below(3))
  const selected = [
    ...terms.map((term, at) => `${term} AS k${at}`),
    ...aggregates.map((each, at) => `${each} AS a${at}`),
  ]
  const from = keepsProducts
    ? "products p LEFT JOIN orders o ON o.product = p.id AND o.id > 1 WHERE p.id >= 0"
    : `${pick(random, JOINS)} ${pick(random, CONDITIONS)}`
  const select = `SELECT ${selected.join(", ")}, count(*) AS n FROM ${from}`
  if (terms.length === 0) return sameView(name, select)
  const having = oneIn(random, 3) ? "HAVING n > 1 OR max(o.quantity) > 1" : ""
  const order = oneIn(random, 4) ? `ORDER BY n DESC, ${keys.map((key) => `${key} NULLS LAST`).join(", ")} LIMIT 2` : ""
  const rest = `GROUP BY ${pick(random, [keys, terms]).join(", ")} ${having} ${order}`
  return sameView(name, `${select} ${rest}`)
}
