// Views with another key, filters, aggregates, joins of two tables, and views on views.
import type { Random } from "../../../runtime/random.ts"
import { oneIn, pick, shuffled } from "../../../simulation/operator/draws.ts"
import { type Feature, type View, sameView } from "../harness/feature.ts"
import { ORDERS, POSTS, columnOf, namesOf } from "../harness/tables.ts"

const ORDER_KEYS = ["customer", "product", "quantity", "status", "paid", "at"]

const EXAMPLES: readonly View[] = [
  sameView("by_score", "SELECT * FROM posts WHERE score > 0", "PRIMARY KEY (score, author, id)"),
  sameView(
    "high_scores",
    "SELECT author, id, score * 2 AS points FROM by_score WHERE score > 1",
    "PRIMARY KEY (author, id)",
  ),
  sameView("by_shop", "SELECT shop, count(*) AS n, max(at) AS latest, min(price) AS low FROM orders GROUP BY shop"),
  sameView(
    "with_customer",
    "SELECT o.customer, o.shop, o.id, o.paid, c.name FROM orders o JOIN customers c ON o.customer = c.id WHERE c.rate > 0",
    "PRIMARY KEY (o.customer, o.shop, o.id)",
  ),
]

export const FEATURE: Feature = {
  name: "basic",
  draw: (random, name) => pick(random, [rekeyed, grouped, joined])(random, name),
  examples: EXAMPLES,
}

function rekeyed(random: Random, name: string): View[] {
  const table = pick(random, [ORDERS, POSTS])
  const added = shuffled(random, table === ORDERS ? ORDER_KEYS : ["score", "at"]).slice(0, random.below(3))
  const key = shuffled(random, [...added, ...table.key.map((column) => column.name)])
  const others = table.regulars.filter((column) => !key.includes(column.name) && oneIn(random, 2))
  const conditions = key.map((column) => `${column} IS NOT NULL`)
  if (!key.includes("at") && oneIn(random, 2)) conditions.push(`at >= ${pick(random, columnOf(table, "at").values)}`)
  const order = key.slice(1).map((column) => `${column} ${pick(random, ["ASC", "DESC"])}`)
  const view = sameView(
    name,
    `SELECT ${[...key, ...others.map((column) => column.name)].join(", ")} FROM ${table.name} WHERE ${conditions.join(" AND ")}`,
    `PRIMARY KEY (${key.join(", ")}) WITH CLUSTERING ORDER BY (${order.join(", ")})`,
  )
  const outer = sameView(`${name}_outer`, `SELECT * FROM ${name} WHERE id > 1`, `PRIMARY KEY (${namesOf(table.key)})`)
  return oneIn(random, 4) ? [view, outer] : [view]
}

function grouped(random: Random, name: string): View[] {
  const key = shuffled(random, [...ORDER_KEYS, "shop", "price"]).slice(0, 1 + random.below(2))
  const where = key.map((column) => `${column} IS NOT NULL`).join(" AND ")
  const having = pick(random, ["", "", "HAVING count(*) > 1"])
  const query =
    `SELECT ${key.join(", ")}, count(*) AS n, count(note) AS notes, sum(amount * quantity) AS revenue, ` +
    `min(note) AS low, max(amount) AS high FROM orders WHERE ${where} GROUP BY ${key.join(", ")} ${having}`
  return [sameView(name, query)]
}

function joined(random: Random, name: string): View[] {
  const [selected, join, where, key] = pick(random, [
    ["r.name, o.quantity * r.rate AS due", "JOIN customers r ON o.customer = r.id", "AND r.rate > 0", ""],
    ["r.category, r.cost", "LEFT JOIN products r ON o.customer = r.id", "", ""],
    ["r.id AS post, r.tags", "JOIN posts r ON o.customer = r.author", "AND o.paid = true", ", r.id"],
  ])
  const query = `SELECT o.customer, o.shop, o.id, ${selected} FROM orders o ${join} WHERE o.customer IS NOT NULL ${where}`
  return [sameView(name, query, `PRIMARY KEY (o.customer, o.shop, o.id${key})`)]
}
