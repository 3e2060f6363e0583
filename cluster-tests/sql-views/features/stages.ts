// Chains of named views on aggregate, join and top-N views. Every view of a chain has the columns g and n.
import type { Random } from "../../../runtime/random.ts"
import { oneIn, pick } from "../../../simulation/operator/draws.ts"
import { type Feature, type View, sameView } from "../harness/feature.ts"

interface Link {
  readonly view: View
  /** The columns that identify a row, starting with g. */
  readonly key: readonly string[]
}

const EXAMPLES: readonly View[] = [
  sameView(
    "totals",
    "SELECT shop, customer, count(*) AS n FROM orders WHERE customer IS NOT NULL GROUP BY shop, customer",
  ),
  sameView(
    "leaders",
    "SELECT * FROM totals",
    "PRIMARY KEY (shop, n, customer) WITH CLUSTERING ORDER BY (n DESC, customer ASC)",
  ),
  sameView("named", "SELECT t.customer, t.shop, t.n, c.country FROM totals t JOIN customers c ON t.customer = c.id"),
  sameView("countries", "SELECT country, sum(n) AS total FROM named WHERE country IS NOT NULL GROUP BY country"),
]

export const FEATURE: Feature = {
  name: "stages",
  draw(random, name) {
    const source = pick(random, [grouped, grouped, joined, ranked])(random, name)
    const middle = oneIn(random, 3) ? [regrouped(random, source)] : []
    const last = pick(random, [ordered, regrouped, best, lookedUp, doubled])(random, middle[0] ?? source)
    return [source, ...middle, last].map(({ view }) => view)
  },
  examples: EXAMPLES,
}

function grouped(random: Random, name: string): Link {
  const other = pick(random, ["shop", "status", "price", "paid"])
  const aggregate = pick(random, ["count(*)", "max(quantity)", "count(DISTINCT product)", "count(note)"])
  const query =
    `SELECT customer AS g, ${other} AS k, ${aggregate} AS n FROM orders WHERE customer IS NOT NULL AND ${other} IS NOT NULL ` +
    `GROUP BY ${pick(random, ["g, k", "k, g"])} ${oneIn(random, 4) ? "HAVING count(*) > 1" : ""}`
  return { view: sameView(name, query), key: ["g", "k"] }
}

function joined(random: Random, name: string): Link {
  const from = `orders o ${pick(random, ["JOIN", "LEFT JOIN"])} products p ON o.product = p.id WHERE o.product IS NOT NULL`
  if (oneIn(random, 3))
    return {
      view: sameView(name, `SELECT o.product AS g, count(p.stock) AS n FROM ${from} GROUP BY o.product`),
      key: ["g"],
    }
  return {
    view: sameView(name, `SELECT o.product AS g, o.shop, o.id, p.stock AS n FROM ${from}`),
    key: ["g", "shop", "id"],
  }
}

function ranked(random: Random, name: string): Link {
  const rank = `${pick(random, ["rank", "dense_rank"])}() OVER (PARTITION BY author ORDER BY score DESC)`
  const query = `SELECT * FROM (SELECT author AS g, score, id, tags, ${rank} AS n FROM posts WHERE score IS NOT NULL) WHERE n <= 2`
  return { view: sameView(name, query), key: ["g", "score", "id"] }
}

function ordered(random: Random, { view: { name }, key }: Link): Link {
  const query = `SELECT * FROM ${name} WHERE n ${pick(random, ["IS NOT NULL", "> 0"])}`
  return {
    view: sameView(
      `${name}_o`,
      query,
      `PRIMARY KEY (${key.toReversed().toSpliced(random.below(2), 0, "n").join(", ")})`,
    ),
    key,
  }
}

function regrouped(random: Random, { view: { name } }: Link): Link {
  const query = `SELECT g, ${pick(random, ["count(n)", "max(n)", "min(n)"])} AS n FROM ${name} GROUP BY g`
  return { view: sameView(`${name}_r`, query), key: ["g"] }
}

function best(_random: Random, { view: { name }, key }: Link): Link {
  const query = `SELECT * FROM (SELECT *, rank() OVER (PARTITION BY g ORDER BY n DESC) AS place FROM ${name} WHERE n IS NOT NULL) WHERE place <= 1`
  return { view: sameView(`${name}_b`, query), key }
}

function lookedUp(random: Random, { view: { name }, key }: Link): Link {
  const from = pick(random, [`${name} s LEFT JOIN customers c`, `customers c JOIN ${name} s`])
  const query = `SELECT ${key.map((column) => `s.${column}`).join(", ")}, s.n, c.name FROM ${from} ON s.g = c.id`
  return { view: sameView(`${name}_j`, query), key }
}

function doubled(_random: Random, { view: { name }, key }: Link): Link {
  const branch = (side: number): string => `SELECT ${key.join(", ")}, n, ${side} AS side FROM ${name}`
  return { view: sameView(`${name}_u`, `${branch(1)} UNION ALL ${branch(2)} WHERE n > 1`), key: [...key, "side"] }
}
