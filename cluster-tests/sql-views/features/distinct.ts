// SELECT DISTINCT, count(DISTINCT) beside other aggregates, and the other aggregates that sort their values.
import type { Random } from "../../../runtime/random.ts"
import { oneIn, pick, shuffled } from "../../../simulation/operator/draws.ts"
import { Expressions, both, list, same } from "../harness/expressions.ts"
import { type Feature, type Query, type View, sameView } from "../harness/feature.ts"
import { ORDERS, columnsOf } from "../harness/tables.ts"

const KEYS = ["shop", "id", "customer", "product", "status", "paid", "price", "lower(status)", "quantity % 2"]
const ARGUMENTS = [
  ...KEYS,
  "note",
  "at",
  "length(note)",
  "(customer + product)",
  "6 / nullif(quantity, 0)",
  "coalesce(note, status)",
]

export const FEATURE: Feature = {
  name: "distinct",
  draw: (random, name) => [oneIn(random, 8) ? unnested(random, name) : grouped(random, name)],
  examples: [
    sameView("pairs", "SELECT DISTINCT shop, customer FROM orders WHERE customer IS NOT NULL"),
    sameView(
      "buyers",
      "SELECT shop, count(*) AS n, count(DISTINCT customer) AS buyers, count(DISTINCT price) AS prices, " +
        "count(DISTINCT customer) FILTER (WHERE paid) AS payers FROM orders GROUP BY shop",
    ),
    {
      name: "spread",
      ...both`SELECT shop, ${percentile("quantity", 0.5)} AS median, string_agg(status, ',' ORDER BY id) AS statuses
        FROM orders GROUP BY shop`,
    },
    sameView("scored", "SELECT author, id, score, title FROM posts WHERE score > 0"),
    sameView(
      "authors",
      "SELECT score, count(DISTINCT lower(title)) AS titles FROM scored GROUP BY score HAVING count(DISTINCT author) > 0",
    ),
  ],
}

function grouped(random: Random, name: string): View {
  const expressions = new Expressions(random, columnsOf(ORDERS))
  const key = shuffled(random, KEYS).slice(0, random.below(3))
  const where = oneIn(random, 3) ? expressions.draw("boolean", 1) : same("id >= 0")
  const from = both`FROM orders WHERE (${where}) ${key.map((each) => `AND ${each} IS NOT NULL`).join(" ")}`
  const order = key.length === 2 && oneIn(random, 2) ? "WITH CLUSTERING ORDER BY (k1 DESC)" : ""
  const view = ({ cql, sql }: Query): View => ({ name, cql: `${cql} ${order}`, sql })
  const keys = key.map((each, at) => same(`${each} AS k${at}`))
  if (key.length > 0 && oneIn(random, 6)) return view(both`SELECT DISTINCT ${list(keys)} ${from}`)
  const values = shuffled(random, ARGUMENTS).slice(0, 1 + random.below(3))
  const count = (): Query => {
    const [value, condition] = [pick(random, values), expressions.draw("boolean", 1)]
    if (oneIn(random, 2)) return same(`count(DISTINCT ${value})`)
    if (oneIn(random, 3)) return both`count(DISTINCT CASE WHEN ${condition} THEN ${value} END)`
    return both`count(DISTINCT ${value}) FILTER (WHERE ${condition})`
  }
  const others = [count(), count(), both`count(*) - ${count()}`, same("count(*)"), same("max(6 / nullif(quantity, 0))")]
  for (let left = 3; left > 0; left--) others.push(sorting(random, expressions.draw("boolean", 1)))
  const aggregates = shuffled(random, [count(), ...others.filter(() => oneIn(random, 2))])
  const selectors = list([...keys, ...aggregates.map((each, at) => both`${each} AS ${`v${at}`}`)])
  if (key.length === 0) return view(both`SELECT ${selectors} ${from}`)
  const having = oneIn(random, 3) ? both`HAVING ${count()} <> 1 OR ${pick(random, key)} IS NULL` : ""
  return view(both`SELECT ${selectors} ${from} GROUP BY ${key.join(", ")} ${having}`)
}

function percentile(value: string, fraction: number): Query {
  return {
    cql: `percentile_cont(${fraction}) WITHIN GROUP (ORDER BY ${value})`,
    sql: `percentile_cont(${value}, ${fraction})`,
  }
}

function sorting(random: Random, condition: Query): Query {
  const number = pick(random, ["customer", "id", "6 / nullif(quantity, 0)"])
  const filter = oneIn(random, 2) ? both`FILTER (WHERE ${condition})` : ""
  const keys = `${pick(random, ARGUMENTS)} ${pick(random, ["ASC", "DESC"])} NULLS ${pick(random, ["FIRST", "LAST"])}`
  const array = (inner: string): Query => {
    const { cql, sql } = both`(${inner}) ${filter}`
    return { cql: `array_agg${cql}`, sql: `nullif(json_group_array${sql}, '[]')` }
  }
  return pick(random, [
    both`${percentile(number, pick(random, [0, 0.25, 0.9, 1]))} ${filter}`,
    both`coalesce(sum(DISTINCT ${number}) ${filter}, 0)`,
    both`string_agg(status, '-' ORDER BY ${keys}, shop, id) ${filter}`,
    both`${{ cql: "bool_or", sql: "max" }}(paid) ${filter}`,
    array(`${number} ORDER BY ${keys}, shop, id`),
    array("DISTINCT status ORDER BY status DESC NULLS FIRST"),
  ])
}

function unnested(random: Random, name: string): View {
  const collection = pick(random, ["tags", "marks", "frozen_tags", "frozen_marks"])
  const [key, value] = shuffled(random, ["e.value", "author", "score"])
  const elements = { cql: `UNNEST(${collection}) AS e(value)`, sql: `json_each(${collection}) AS e` }
  const select = `SELECT ${key} AS k, count(*) AS n, count(DISTINCT ${value}) AS v`
  return { name, ...both`${select} FROM posts, ${elements} ${`WHERE ${key} IS NOT NULL GROUP BY k`}` }
}
