// Views whose keys hold nulls without a stage.
import type { Random } from "../../../runtime/random.ts"
import { oneIn, pick, shuffled } from "../../../simulation/operator/draws.ts"
import { type Feature, type View, sameView } from "../harness/feature.ts"

const KEYS = ["customer", "product", "quantity", "status", "note", "paid", "at", "price"]
const CONDITIONS = ["", "", "WHERE amount > 0", "WHERE customer IS NOT NULL", "WHERE amount IS NULL OR id > 3"]
const OTHERS = [
  "SELECT score, count(*) AS n FROM posts WHERE tags IS NOT NULL GROUP BY score",
  "SELECT nullif(quantity, 2) AS k, count(*) AS n FROM orders GROUP BY 1",
  "SELECT o.customer, o.shop, o.id, c.id AS c_id, c.name FROM orders o LEFT JOIN customers c ON c.id = o.customer",
  "SELECT status, quantity, shop, id, rank() OVER (PARTITION BY status ORDER BY quantity DESC NULLS FIRST) AS place FROM orders",
  "SELECT p.category, count(*) AS n, max(o.amount) AS high FROM orders o JOIN products p ON p.id = o.product GROUP BY 1",
]

export const FEATURE: Feature = {
  name: "null-entries",
  draw: (random, name) =>
    oneIn(random, 3) ? [sameView(name, pick(random, OTHERS))] : pick(random, [rekeyed, grouped])(random, name),
  examples: [],
}

function rekeyed(random: Random, name: string): View[] {
  if (oneIn(random, 3))
    return [sameView(name, "SELECT score, author, id, tags, votes FROM posts", `PRIMARY KEY (score, author, id)`)]
  const columns = shuffled(random, [...drawKeys(random), "shop", "id"])
  // As in a table, 1.5 and 1.50 would be two partitions.
  const key = (columns[0] === "price" ? columns.toReversed() : columns).join(", ")
  const view = sameView(name, `SELECT ${key}, amount FROM orders ${pick(random, CONDITIONS)}`, `PRIMARY KEY (${key})`)
  return oneIn(random, 3) ? [view, sameView(`${name}_outer`, `SELECT * FROM ${name} WHERE id > 1`)] : [view]
}

function grouped(random: Random, name: string): View[] {
  const key = drawKeys(random).join(", ")
  const aggregate = pick(random, ["sum(amount)", "max(note)", "count(DISTINCT product)"])
  const view = sameView(
    name,
    `SELECT ${key}, count(*) AS n, ${aggregate} AS a FROM orders ${pick(random, CONDITIONS)} GROUP BY ${key}`,
    oneIn(random, 2) ? "" : `PRIMARY KEY (${key})`,
  )
  return oneIn(random, 3)
    ? [view, sameView(`${name}_outer`, `SELECT a, count(*) AS m FROM ${name} GROUP BY a`)]
    : [view]
}

function drawKeys(random: Random): string[] {
  return shuffled(random, KEYS).slice(0, pick(random, [1, 1, 2, 3]))
}
