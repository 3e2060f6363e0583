// Joins that are not computed as they are written: in another order, from the cached aggregates of one side, or up to
// the first match.
import type { Random } from "../../../runtime/random.ts"
import { oneIn, pick, shuffled } from "../../../simulation/operator/draws.ts"
import { type Feature, type View, sameView } from "../harness/feature.ts"

/** Each table can be joined to those above it. */
const LINKS: readonly (readonly [table: string, conditions: readonly string[]])[] = [
  [
    "customers c",
    [
      "o.customer = c.id",
      "o.shop = c.id AND o.customer = c.id",
      "o.quantity = c.rate",
      "(o.customer = c.id AND o.paid AND c.rate > 0 OR c.id = o.customer AND o.note IS NULL AND c.country >= 'a')",
      "(o.shop = c.id OR o.shop = c.id AND o.paid)",
      "(o.shop = c.id AND o.paid OR o.customer = c.id AND c.rate > 1)",
    ],
  ],
  [
    "products p",
    ["o.product = p.id", "c.id = p.id", "p.category = c.country", "p.stock = o.quantity", "p.id = o.id % 3"],
  ],
  [
    "posts t",
    ["t.author = o.shop AND t.id = o.id", "t.author = c.id AND t.id = p.id", "t.author = p.id", "t.score > p.id"],
  ],
]
const TOTALS = "count(*) AS n, count(o.id) AS orders, coalesce(sum(o.quantity), 0) AS units, max(o.amount) AS most"

function reordered(random: Random, name: string): View {
  const links = LINKS.slice(0, 1 + random.below(LINKS.length))
  const from = shuffled(random, ["orders o", ...links.map(([table]) => table)]).join(" CROSS JOIN ")
  const where = links.map(([, conditions]) => pick(random, conditions)).join(" AND ")
  const [outer, last] = oneIn(random, 3)
    ? ["LEFT JOIN customers x ON x.id = o.id AND x.rate != c.rate", "x"]
    : ["", "c"]
  const value = pick(random, [`count(${last}.name)`, `min(o.quantity + ${last}.rate)`])
  const rows = `FROM ${from} ${outer} WHERE ${where} AND o.status IS NOT NULL`
  return sameView(name, `SELECT o.status, ${TOTALS}, ${value} AS other ${rows} GROUP BY o.status`)
}

function summarized(random: Random, name: string): View {
  const [from, keys] = pick(random, [
    ["orders o JOIN customers c ON o.customer = c.id", "c.id"],
    ["orders o JOIN customers c ON o.customer = c.id AND c.rate > 0", "c.id, o.shop"],
    ["orders o LEFT JOIN customers c ON o.shop = c.id WHERE o.status IS NOT NULL", "o.shop, o.status"],
    ["customers c LEFT JOIN orders o ON o.customer = c.id AND o.paid", "c.id"],
    ["customers c JOIN orders o ON o.customer = c.id JOIN products p ON p.id = c.id", "c.id"],
  ])
  const having = oneIn(random, 3) ? "HAVING count(o.note) != 1" : ""
  return sameView(
    name,
    `SELECT ${keys}, c.name, max(c.rate) AS top, ${TOTALS} FROM ${from} GROUP BY ${keys}, c.name ${having}`,
  )
}

function unmatched(random: Random, name: string): View {
  const on = pick(random, ["", "AND o.paid", "AND o.quantity > t.score"])
  const absent = pick(random, ["o.id", "o.customer", "o.note"])
  const from = `posts t LEFT JOIN orders o ON o.customer = t.id ${on}`
  return sameView(name, `SELECT t.id, t.author, o.shop, o.id AS number FROM ${from} WHERE ${absent} IS NULL`)
}

export const FEATURE: Feature = {
  name: "join-plans",
  draw: (random, name) => [pick(random, [reordered, reordered, summarized, summarized, unmatched])(random, name)],
  examples: [
    sameView(
      "customer_totals_of_side",
      `SELECT c.id, c.name, ${TOTALS} FROM customers c LEFT JOIN orders o ON o.customer = c.id GROUP BY c.id`,
    ),
  ],
}
