// A copy of each kind of view that is computed when read, so that every row of a stage's result is compared.
import type { Random } from "../../../runtime/random.ts"
import { oneIn, pick } from "../../../simulation/operator/draws.ts"
import { type Feature, type View, sameView } from "../harness/feature.ts"

const JOIN = "FROM orders o JOIN customers c ON o.customer = c.id"

/** Each has an integer column `n`. */
const SOURCES = [
  "SELECT count(*) AS n, max(note) AS high FROM orders",
  "SELECT note, count(*) AS n FROM orders WHERE note IS NOT NULL GROUP BY note",
  "SELECT price, shop, max(quantity) AS n FROM orders WHERE price IS NOT NULL GROUP BY price, shop",
  "SELECT shop, price, count(note) AS n FROM orders WHERE price IS NOT NULL GROUP BY shop, price",
  "SELECT shop, product, count(*) AS n, min(price) AS low FROM orders WHERE product IS NOT NULL AND note IS NULL GROUP BY shop, product HAVING count(*) < 3",
  "SELECT shop, paid, count(DISTINCT product) AS n FROM orders WHERE paid IS NOT NULL GROUP BY shop, paid",
  `SELECT o.customer, o.shop, o.id, o.quantity AS n, c.name ${JOIN}`,
  "SELECT o.customer, o.shop, o.id, p.id AS post, p.score AS n, p.tags FROM orders o JOIN posts p ON o.customer = p.author",
  `SELECT o.customer, o.shop, count(c.name) AS n ${JOIN} GROUP BY o.customer, o.shop`,
  "SELECT * FROM (SELECT author, score, id, rank() OVER (PARTITION BY author ORDER BY score DESC) AS n FROM posts WHERE score IS NOT NULL) WHERE n <= 2",
]

export const FEATURE: Feature = { name: "stage-sources", draw, examples: [] }

function draw(random: Random, name: string): View[] {
  return drawCopies(random, name, pick(random, SOURCES))
}

/** Returns the source `cql`, which has an integer column `n`, and a chain of views on it. */
export function drawCopies(random: Random, name: string, cql: string): View[] {
  const views = [
    sameView(name, cql),
    sameView(`${name}_copy`, `SELECT * FROM ${name}`),
    sameView(`${name}_counts`, `SELECT n, count(*) AS times FROM ${name} WHERE n IS NOT NULL GROUP BY n`),
    sameView(`${name}_by_count`, `SELECT times, n FROM ${name}_counts`, "PRIMARY KEY (times, n)"),
  ]
  return oneIn(random, 2) ? views : views.slice(0, 2)
}
