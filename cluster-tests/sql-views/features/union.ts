// Views with UNION ALL, and plain, aggregate and top-N views on them.
import type { Random } from "../../../runtime/random.ts"
import { oneIn, pick, shuffled } from "../../../simulation/operator/draws.ts"
import { type Feature, type View, sameView } from "../harness/feature.ts"

/** The choices for each column of a branch. `part` and `id` identify its rows. */
const SOURCES = [
  {
    table: "orders",
    part: "shop",
    owner: ["customer", "shop", "product + 1"],
    value: ["quantity", "-quantity", "amount", "NULL"],
    label: ["note", "status"],
    price: ["price"],
    where: ["quantity > 0", "note IS NULL", "(paid = true OR quantity < 2)"],
  },
  {
    table: "posts",
    part: "author",
    owner: ["author", "score"],
    value: ["score", "coalesce(score, 5)"],
    label: ["title", "NULL"],
    price: ["1.50", "2.0"],
    where: ["id != 2", "at IS NULL"],
  },
  {
    table: "products",
    part: "0",
    owner: ["id", "0"],
    value: ["stock", "1"],
    label: ["lower(category)", "'a'"],
    price: ["cost"],
    where: ["stock < 7", "category IN ('a', 'b')"],
  },
]

const LEDGER = "SELECT shop AS owner, -id AS change FROM orders UNION ALL SELECT author, id FROM posts"
const RANKED = "SELECT owner, kind, id, rank() OVER (PARTITION BY owner ORDER BY id DESC) AS n FROM feed"

export const FEATURE: Feature = {
  name: "union",
  draw,
  examples: [
    sameView(
      "feed",
      "SELECT author AS owner, 'post' AS kind, id, title, tags FROM posts " +
        "UNION ALL SELECT shop, 'order', id, note, NULL FROM orders WHERE quantity IS NULL OR quantity > 0 " +
        "UNION ALL SELECT 0, 'customer', id, name, NULL FROM customers",
      "PRIMARY KEY (owner, id, kind)",
    ),
    sameView("by_kind", "SELECT * FROM feed WHERE id > 0", "PRIMARY KEY (kind, owner, id)"),
    sameView("newest", `SELECT * FROM (${RANKED}) WHERE n <= 2`),
    sameView("balances", `SELECT owner, sum(change) AS total FROM (${LEDGER}) GROUP BY owner`),
  ],
}

function draw(random: Random, name: string): View[] {
  const added = shuffled(random, ["owner", "price"]).slice(0, random.below(3))
  const branches = Array.from({ length: 2 + random.below(3) }, (_, at) => drawBranch(random, at))
  const query = branches.join(" UNION ALL ")
  if (oneIn(random, 4)) return [drawOuter(random, name, `(${query})`)]
  const union = keyed(random, name, query, added)
  return oneIn(random, 2) ? [union] : [union, drawOuter(random, `${name}_outer`, name)]
}

export function drawBranch(random: Random, index: number): string {
  const source = pick(random, SOURCES)
  // A column that is NULL in all branches would be text.
  const choices = { ...source, value: source.value.filter((each) => index > 0 || each !== "NULL") }
  const drawn = (["owner", "value", "label", "price"] as const).map(
    (column) => `${pick(random, choices[column])} AS ${column}`,
  )
  const where = oneIn(random, 2) ? "" : ` WHERE ${pick(random, source.where)}`
  return `SELECT ${source.part} AS part, id, '${"cadb"[index]}' AS kind, ${drawn.join(", ")} FROM ${source.table}${where}`
}

function keyed(random: Random, name: string, query: string, added: readonly string[]): View {
  if (added.length === 0 && oneIn(random, 2)) return sameView(name, query)
  const key = shuffled(random, ["part", "id", "kind", ...added])
  const split = oneIn(random, 6) ? key.length : 1 + random.below(2)
  const order = key.slice(split).map((column) => `${column} ${pick(random, ["ASC", "DESC"])}`)
  const options = order.length === 0 || oneIn(random, 3) ? "" : ` WITH CLUSTERING ORDER BY (${order.join(", ")})`
  // A partition key compares 1.5 and 1.50 by their bytes, which SQLite cannot.
  if (key.slice(0, split).includes("price")) return keyed(random, name, query, added)
  return {
    name,
    cql: `${query} PRIMARY KEY (${[`(${key.slice(0, split).join(", ")})`, ...key.slice(split)].join(", ")})${options}`,
    sql: query,
  }
}

function drawOuter(random: Random, name: string, from: string): View {
  const by = pick(random, ["owner", "kind", "price", "id"])
  const where = `${by} IS NOT NULL AND ${pick(random, ["id >= 0", "kind != 'a'", "label IS NULL", "value > 0"])}`
  const rows = `part, id, kind, owner, price, label, value * 2 AS twice`
  if (oneIn(random, 3)) return keyed(random, name, `SELECT ${rows} FROM ${from} WHERE ${where}`, ["owner"])
  if (oneIn(random, 2)) {
    const rank = `${pick(random, ["rank", "dense_rank"])}() OVER (PARTITION BY ${by} ORDER BY part DESC) AS n`
    return sameView(
      name,
      `SELECT * FROM (SELECT ${rows}, ${rank} FROM ${from} WHERE ${where}) WHERE n ${pick(random, ["<= 2", "= 2", "< 5"])}`,
    )
  }
  const grouped = `SELECT ${by}, count(*) AS n, sum(value) AS total, max(label) AS high FROM ${from} WHERE ${where} GROUP BY ${by}`
  return sameView(name, grouped)
}
