// Top-N views in each of their spellings. SQLite always gets a window function, with nulls and ties spelled out.
import type { Random } from "../../../runtime/random.ts"
import { oneIn, pick, shuffled } from "../../../simulation/operator/draws.ts"
import { Expressions, both, same } from "../harness/expressions.ts"
import { type Column, type Feature, type Query, type Read, type View, sameView } from "../harness/feature.ts"
import { ORDERS, POSTS, type Table, columnsOf, namesOf } from "../harness/tables.ts"

interface Ranked {
  readonly table: Table
  /** The table, or a view with its columns and key. */
  readonly from: string
  readonly partition: readonly string[]
  readonly order: readonly (readonly [term: string, direction: string])[]
  readonly where: Query
}

const ORDER_TERMS = ["shop", "id", "customer", "quantity", "amount", "price", "note", "paid", "at", "lower(status)"]
const POST_TERMS = ["author", "id", "score", "at", "title", "id % 2", "length(title)", "score * id"]
const LIMITS = ["n <= 2", "n <= 5", "n < 4", "n = 1", "n = 2", "3 >= n", "n BETWEEN 2 AND 4", "n IN (1, 3)"]
const FROM_ORDERS = { table: ORDERS, from: "orders", where: same("id >= 0") }

export const FEATURE: Feature = {
  name: "top-n",
  draw,
  drawRead,
  examples: [
    distinctOn("latest", { ...FROM_ORDERS, partition: ["customer"], order: [["at", "DESC"]] }),
    limited("dearest", { ...FROM_ORDERS, partition: [], order: [["price", "DESC"]] }, 5, 0),
    windowed(
      "largest",
      {
        ...FROM_ORDERS,
        partition: ["lower(status)"],
        order: [["quantity", "DESC"]],
        where: same("paid OR at IS NULL"),
      },
      "rank",
      same("n <= 3 AND (n = 1 OR amount > 0)"),
      "*",
    ),
  ],
}

function draw(random: Random, name: string): View[] {
  const table = pick(random, [ORDERS, POSTS])
  const terms = shuffled(random, table === ORDERS ? ORDER_TERMS : POST_TERMS)
  const parents = oneIn(random, 5)
    ? [sameView(`${name}_rows`, `SELECT * FROM ${table.name} WHERE id != 2 OR at IS NULL`)]
    : []
  const condition = (columns: readonly Column[]): Query =>
    oneIn(random, 2) ? same("id >= 0") : new Expressions(random, columns).draw("boolean", 1)
  const ranked: Ranked = {
    table,
    from: parents[0]?.name ?? table.name,
    partition: terms.slice(0, pick(random, [0, 1, 1, 1, 2])),
    order: terms.slice(2, 3 + random.below(2)).map((term) => [term, pick(random, ["ASC", "DESC"])]),
    where: condition(columnsOf(table)),
  }
  if (oneIn(random, 3))
    return [
      ...parents,
      ranked.partition.length > 0
        ? distinctOn(name, ranked)
        : limited(name, ranked, 1 + random.below(6), random.below(2)),
    ]
  const limit = same(pick(random, LIMITS))
  const outer = oneIn(random, 2) ? limit : both`${limit} AND (n = 2 OR ${condition(columnsOf(table))})`
  const key = [...termsOf(ranked).map(nameOf), ...table.key.map((column) => column.name)]
  const some = [...new Set(key), pick(random, ["n", "n * 10 + id AS code", "CASE n WHEN 1 THEN at END AS first_at"])]
  const rank = pick(random, ["row_number", "rank", "dense_rank"])
  return [...parents, windowed(name, ranked, rank, outer, pick(random, ["*", some.join(", ")]))]
}

/** A reader's conditions must not change the ranks. */
function drawRead(random: Random, view: string, columns: readonly Column[]): Read {
  const column = columns.some(({ name }) => name === "n") ? pick(random, ["n", "id"]) : "id"
  const sql = `SELECT ${pick(random, ["*", `max(${column}) AS most`])} FROM ${view} WHERE ${column} ${pick(random, ["=", ">", "<=", "!="])} ${1 + random.below(3)}`
  return { sql, cql: `${sql} ALLOW FILTERING` }
}

function distinctOn(name: string, ranked: Ranked): View {
  const on = ranked.partition.join(", ")
  const cql = `SELECT DISTINCT ON (${on}) * FROM ${ranked.from} WHERE ${ranked.where.cql} ORDER BY ${on}, ${orderOf(ranked)}`
  return { name, cql, sql: inSqlite(ranked, "row_number", "n = 1", allColumns(ranked)) }
}

function limited(name: string, ranked: Ranked, count: number, offset: number): View {
  const cql = `SELECT * FROM ${ranked.from} WHERE ${ranked.where.cql} ORDER BY ${orderOf(ranked)} LIMIT ${count} OFFSET ${offset}`
  return { name, cql, sql: inSqlite(ranked, "row_number", `n - ${offset} BETWEEN 1 AND ${count}`, allColumns(ranked)) }
}

function windowed(name: string, ranked: Ranked, rank: string, outer: Query, selected: string): View {
  const inner = `SELECT ${selection(ranked)}, ${rank}() OVER (${windowOf(ranked)}) AS n FROM ${ranked.from} WHERE ${ranked.where.cql}`
  const cql =
    selected === "*" && rank !== "rank"
      ? `${inner} QUALIFY ${outer.cql}`
      : `SELECT ${selected} FROM (${inner}) r WHERE ${outer.cql}`
  return { name, cql, sql: inSqlite(ranked, rank, outer.sql, selected) }
}

function inSqlite(ranked: Ranked, rank: string, outer: string, selected: string): string {
  const ties = rank === "row_number" ? ranked.table.key.map(({ name }) => `, ${name}`).join("") : ""
  const order = ranked.order.map(([term, way]) => [term, `${way} NULLS ${way === "ASC" ? "LAST" : "FIRST"}`] as const)
  const inner = `SELECT ${selection(ranked)}, ${rank}() OVER (${windowOf({ ...ranked, order })}${ties}) AS n FROM ${ranked.from} WHERE ${ranked.where.sql}`
  return `SELECT ${selected} FROM (${inner}) WHERE ${outer}`
}

function windowOf(ranked: Ranked): string {
  return `${ranked.partition.length === 0 ? "" : `PARTITION BY ${ranked.partition.join(", ")} `}ORDER BY ${orderOf(ranked)}`
}

function orderOf({ order }: Ranked): string {
  return order.map((key) => key.join(" ")).join(", ")
}

function termsOf({ partition, order }: Ranked): string[] {
  return [...partition, ...order.map(([term]) => term)]
}

function selection(ranked: Ranked): string {
  return ["*", ...termsOf(ranked).flatMap((term) => (term === nameOf(term) ? [] : `${term} AS ${nameOf(term)}`))].join(
    ", ",
  )
}

function allColumns(ranked: Ranked): string {
  return namesOf(columnsOf(ranked.table))
}

function nameOf(term: string): string {
  return term.match(/\w+/g)!.join("_")
}
