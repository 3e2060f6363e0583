// Chains of inner and left joins on one key, with expressions and further conditions in ON and WHERE.
import type { Random } from "../../../runtime/random.ts"
import { oneIn, pick, shuffled } from "../../../simulation/operator/draws.ts"
import { Expressions, both, same } from "../harness/expressions.ts"
import { type Column, type Feature, type Query, type Read, type View, sameView } from "../harness/feature.ts"
import { CUSTOMERS, ORDERS, POSTS, PRODUCTS, type Table, columnsOf } from "../harness/tables.ts"

interface Side {
  readonly table: Table
  readonly alias: string
  readonly key: string
  readonly isOuter: boolean
}

type Keys = readonly (readonly [Table, readonly string[]])[]

/** What each table can be joined on. `$` stands for its alias. */
const INT_KEYS: Keys = [
  [ORDERS, ["$.customer", "$.shop", "$.id", "$.quantity % 3", "$.product + $.shop"]],
  [CUSTOMERS, ["$.id", "$.id", "$.rate", "$.id / 2"]],
  [PRODUCTS, ["$.id", "$.id", "CAST($.stock AS int)"]],
  [POSTS, ["$.author", "$.id", "abs($.score)"]],
]
const DECIMAL_KEYS: Keys = [
  [ORDERS, ["$.price"]],
  [PRODUCTS, ["$.cost"]],
]

export const FEATURE: Feature = {
  name: "joins",
  draw: (random, name) => [chain(random, name)],
  drawRead,
  examples: [
    sameView(
      "with_orders",
      "SELECT c.id, c.name, o.shop, o.id AS number FROM customers c LEFT JOIN orders o ON o.customer = c.id",
      "PRIMARY KEY (id, shop, number)",
    ),
    sameView(
      "by_remainder",
      "SELECT p.id AS product, o.shop, o.id, category FROM orders o JOIN products p ON o.id % 3 = p.id AND o.quantity != p.stock",
    ),
    sameView(
      "activity",
      "SELECT c.id, p.category, o.shop, o.id AS number, t.id AS post, t.title FROM customers c JOIN products p USING (id) " +
        "LEFT JOIN orders o ON o.customer = c.id AND o.quantity > c.rate LEFT JOIN posts t ON t.author = c.id",
    ),
  ],
}

function chain(random: Random, name: string): View {
  const candidates = oneIn(random, 8) ? DECIMAL_KEYS : INT_KEYS
  const sides = ["a", "b", "c", "d"].slice(0, pick(random, [2, 2, 3, 3, 4])).map((alias, at): Side => {
    const [table, keys] = pick(random, candidates)
    return { table, alias, key: pick(random, keys).replaceAll("$", alias), isOuter: at > 0 && !oneIn(random, 3) }
  })
  const first = sides[0]!
  const key = sides.flatMap(({ table, alias, key: joined }) =>
    shuffled(
      random,
      table.key.map((column) => `${alias}.${column.name}`).filter((column) => column !== joined),
    ),
  )
  const values = columnsIn(sides).flatMap((column) =>
    !key.includes(column.name) && oneIn(random, 4) ? [column.name] : [],
  )
  const nameOf = (column: string): string => column.replace(".", "_")
  const selected = [`${first.key} AS k`, ...[...key, ...values].map((column) => `${column} AS ${nameOf(column)}`)]
  let from = same(`${first.table.name} a`)
  let where = same(`${first.key} IS NOT NULL`)
  let hasOneKey = true
  for (const [at, side] of sides.entries()) {
    if (at === 0) continue
    let on = same(shuffled(random, [side.key, pick(random, sides.slice(0, at)).key]).join(" = "))
    if (oneIn(random, 2)) {
      const further = oneIn(random, 4) ? same(`a.id = ${side.alias}.id`) : condition(random, sides.slice(0, at + 1))
      // Of two equalities that share an operand, only the first can be a key.
      on = both`${on} AND (${further})`
      hasOneKey = false
    }
    if (at === sides.length - 1 && !side.isOuter && oneIn(random, 3)) {
      from = both`${from} CROSS JOIN ${side.table.name} ${side.alias}`
      where = both`${where} AND ${on}`
    } else from = both`${from} ${side.isOuter ? "LEFT " : ""}JOIN ${side.table.name} ${side.alias} ON ${on}`
  }
  const isDerived = hasOneKey && oneIn(random, 2)
  if (!isDerived && oneIn(random, 3)) where = both`${where} AND (${condition(random, sides)})`
  const { cql, sql } = both`SELECT ${selected.join(", ")} FROM ${from} WHERE ${where}`
  const order = key.map((column) => `${nameOf(column)} ${pick(random, ["ASC", "DESC"])}`).join(", ")
  const options = order === "" || oneIn(random, 2) ? "" : `WITH CLUSTERING ORDER BY (${order})`
  return { name, sql, cql: isDerived ? cql : `${cql} PRIMARY KEY (${["k", ...key].join(", ")}) ${options}` }
}

function columnsIn(sides: readonly Side[]): Column[] {
  return sides.flatMap(({ table, alias }) =>
    columnsOf(table).map(({ name, type }) => ({ name: `${alias}.${name}`, type })),
  )
}

function condition(random: Random, sides: readonly Side[]): Query {
  const columns = columnsIn(oneIn(random, 2) ? sides : [pick(random, sides)])
  return new Expressions(random, columns).draw("boolean", random.below(2))
}

/** Draws a filter, since key columns can be null here. */
function drawRead(random: Random, view: string, columns: readonly Column[]): Read {
  const { name } = pick(
    random,
    columns.filter(({ type }) => type === "int"),
  )
  const sql = `SELECT * FROM ${view} WHERE ${name} ${pick(random, ["IS NULL", "IS NOT NULL", "< 3", ">= 1", "!= 2", "IN (0, 2)"])}`
  return { sql, cql: `${sql} ALLOW FILTERING` }
}
