// Expressions and functions in selectors, keys, WHERE, FILTER, HAVING and reads; derived keys and table aliases.
import type { Random } from "../../../runtime/random.ts"
import { oneIn, pick, shuffled } from "../../../simulation/operator/draws.ts"
import { Expressions, type Form, both, list, same } from "../harness/expressions.ts"
import { type Column, type Feature, type Query, type Read, type View, sameView } from "../harness/feature.ts"
import { CUSTOMERS, ORDERS, POSTS, type Table, columnsOf, namesOf } from "../harness/tables.ts"

/** `@` marks where a FILTER clause goes. */
const variance = (less: number): string =>
  `((count($1)@ * total($1 * $1)@ - pow(total($1)@, 2)) / nullif(count($1)@ * (count($1)@ - ${less}), 0))`
const firstBy = (direction: string): string =>
  `(json_group_array(iif($2 IS NULL, NULL, $1) ORDER BY $2 ${direction} NULLS LAST, $1 ${direction} NULLS LAST)@ ->> 0)`

const INT_AGGREGATES: readonly Form[] = [
  "count(*)@",
  "count({text})@",
  "{min;max}({int})@",
  "sum({int})@",
  "avg({int})@",
  ["max_by({int}, {text})@", firstBy("DESC")],
]
const AGGREGATES: readonly Form[] = [
  ...INT_AGGREGATES,
  "{min;max}({text})@",
  "sum({double})@",
  ["min_by({text}, {timestamp})@", firstBy("ASC")],
  ["variance({int})@", variance(1)],
  ["var_pop({double})@", variance(0)],
  ["stddev({double})@", `sqrt(${variance(1)})`],
  ["stddev_pop({int})@", `sqrt(${variance(0)})`],
]

export const FEATURE: Feature = {
  name: "expressions",
  draw: (random, name) => pick(random, [filtered, computedKey, grouped, grouped, joined])(random, name),
  drawRead,
  examples: [
    sameView(
      "open_orders",
      "SELECT o.shop, o.id, coalesce(o.note, 'none') AS note FROM orders o WHERE o.paid IS NULL OR NOT o.paid",
    ),
    {
      ...sameView("noted", "SELECT shop, id, length(note) AS size FROM open_orders WHERE note NOT LIKE 'n_n%'"),
      clauses: "BUILD IMMEDIATE",
    },
    sameView(
      "by_size",
      "SELECT CASE WHEN quantity BETWEEN 0 AND 2 THEN 'small' ELSE 'other' END AS size, count(*) FILTER (WHERE paid) AS n " +
        "FROM orders WHERE quantity IS NOT NULL AND (status != 'a' OR status IS NULL) GROUP BY 1 " +
        "HAVING count(*) > 1 OR max(amount) IS NULL",
    ),
    sameView(
      "above_rate",
      "SELECT o.customer, o.shop, o.id, c.name || '!' AS greeting FROM orders o JOIN customers c ON o.customer = c.id " +
        "WHERE o.quantity > c.rate OR c.rate IS NULL",
    ),
  ],
}

function qualified(alias: string, columns: readonly Column[]): Column[] {
  return columns.map(({ name, type }) => ({ name: `${alias}.${name}`, type }))
}

function selectors(random: Random, scope: Expressions, prefix: string): { text: Query; columns: Column[] } {
  const columns = [0, 1, 2].map((at) => ({ name: `${prefix}${at}`, type: pick(random, scope.kinds) }))
  return { columns, text: list(columns.map(({ name, type }) => both`${scope.draw(type)} AS ${name}`)) }
}

/** A view with its table's key, and sometimes a view on it. */
function filtered(random: Random, name: string): View[] {
  const table = pick(random, [ORDERS, POSTS])
  const alias = pick(random, ["", "x", "AS x"])
  const scope = new Expressions(random, alias === "" ? columnsOf(table) : qualified("x", columnsOf(table)))
  const { text, columns } = selectors(random, scope, "e")
  const rest = both`${text} FROM ${table.name} ${alias} WHERE ${scope.draw("boolean")}`
  const query = both`SELECT ${namesOf(table.key)}, ${rest}`
  // The view adds its table's key columns, unless it selects them under another name.
  const omitsKey = oneIn(random, 3) && !/(shop|author|\bid) AS e/.test(text.cql)
  const view = { name, ...query }
  if (oneIn(random, 2)) return [omitsKey ? { name, ...both`SELECT ${rest}` } : view]
  const inner = new Expressions(random, [...table.key, ...columns])
  const from = both`FROM ${name} WHERE ${inner.draw("boolean", 1)}`
  const outer = oneIn(random, 2)
    ? both`SELECT ${namesOf(table.key)}, ${selectors(random, inner, "f").text} ${from}`
    : both`SELECT id, ${aggregate(random, inner, AGGREGATES)} AS f ${from} GROUP BY id`
  return [view, { name: `${name}_outer`, ...outer }]
}

/** An expression for a key, and a WHERE that excludes nulls from its inputs. */
function drawKey(random: Random, table: Table): { key: Query; where: Query } {
  const inputs = shuffled(
    random,
    table.regulars.filter(({ type }) => !type.includes("<")),
  ).slice(0, 2)
  const scope = new Expressions(random, [...table.key, ...inputs])
  const key = scope.draw(
    pick(
      random,
      scope.kinds.filter((kind) => kind !== "double"),
    ),
    1,
  )
  const used = inputs.filter(({ name }) => new RegExp(`\\b${name}\\b`).test(key.cql))
  const condition = new Expressions(random, columnsOf(table)).draw("boolean", 1)
  const where = both`${used.map(({ name }) => `${name} IS NOT NULL AND `).join("")}(${condition})`
  const isColumn = /^\w+$/.test(key.cql)
  return isColumn ? drawKey(random, table) : { key, where }
}

function computedKey(random: Random, name: string): View[] {
  const table = pick(random, [ORDERS, POSTS])
  const { key, where } = drawKey(random, table)
  const { text } = selectors(random, new Expressions(random, columnsOf(table)), "e")
  const { cql, sql } = both`SELECT ${namesOf(table.key)}, ${key} AS k, ${text} FROM ${table.name} WHERE ${where}`
  return [{ name, sql, cql: `${cql} PRIMARY KEY (${namesOf(shuffled(random, [...table.key, { name: "k" }]))})` }]
}

function aggregate(random: Random, scope: Expressions, forms: readonly Form[]): Query {
  const { cql, sql } = scope.fill(forms, random.below(2))
  const filter = oneIn(random, 2) ? both` FILTER (WHERE ${scope.draw("boolean", 1)})` : same("")
  return { cql: cql.replaceAll("@", filter.cql), sql: sql.replaceAll("@", filter.sql) }
}

function grouped(random: Random, name: string): View[] {
  const table = pick(random, [ORDERS, ORDERS, POSTS])
  const scope = new Expressions(random, columnsOf(table))
  const results = list(["a", "b", "c"].map((alias) => both`${aggregate(random, scope, AGGREGATES)} AS ${alias}`))
  const test = (): Query =>
    both`${aggregate(random, scope, INT_AGGREGATES)} ${pick(random, ["> 1", "!= 0", "IS NULL", "BETWEEN 1 AND 3"])}`
  const having = oneIn(random, 3) ? both`HAVING ${test()} ${pick(random, ["OR", "AND NOT"])} ${test()}` : ""
  const from = both`${results} FROM ${table.name} ${oneIn(random, 4) ? "" : both`WHERE ${scope.draw("boolean")}`}`
  const first = table.key[0]!.name
  const { key, where } = drawKey(random, table)
  const query = pick(random, [
    both`SELECT ${from} ${having}`,
    both`SELECT ${first}, ${from} GROUP BY ${pick(random, [first, "1"])} ${having}`,
    both`SELECT ${key} AS k, ${results} FROM ${table.name} WHERE ${where} GROUP BY ${pick(random, [key, "k", "1"])} ${having}`,
    both`SELECT ${first}, ${key} AS k, ${results} FROM ${table.name} WHERE ${where} GROUP BY ${first}, k ${having}`,
  ])
  return [{ name, ...query }]
}

function joined(random: Random, name: string): View[] {
  const scope = new Expressions(random, [...qualified("o", columnsOf(ORDERS)), ...qualified("c", columnsOf(CUSTOMERS))])
  const [join, unmatched] = pick(random, [
    ["JOIN", ""],
    ["LEFT JOIN", " OR c.id IS NULL"],
  ] as const)
  const select = both`SELECT o.customer, o.shop, o.id, ${selectors(random, scope, "e").text}`
  const where = both`o.customer IS NOT NULL AND (${scope.draw("boolean")}${unmatched})`
  return [{ name, ...both`${select} FROM orders o ${join} customers c ON o.customer = c.id WHERE ${where}` }]
}

function drawRead(random: Random, view: string, columns: readonly Column[]): Read {
  // The last digits of a variance differ from SQLite's, which could change the result of a comparison.
  const exact = columns.filter(({ name, type }) => type !== "double" || name.length > 1)
  const scope = new Expressions(random, exact)
  const selected = oneIn(random, 4)
    ? both`${aggregate(random, scope, AGGREGATES)} AS r`
    : selectors(random, scope, "r").text
  const { cql, sql } = both`SELECT ${selected} FROM ${view} WHERE ${scope.draw("boolean")}`
  return { cql: `${cql} ALLOW FILTERING`, sql }
}
