// Draws subqueries in expressions, set operators, and RIGHT, FULL and CROSS JOIN. Most queries are
// the same in SQLite.
import type { Random } from "../../runtime/random.ts"
import { oneIn, pick } from "../../simulation/operator/draws.ts"
import type { Query } from "./harness/feature.ts"

const same = (cql: string): Query => ({ cql, sql: cql })

export function drawQuery(random: Random): Query {
  return pick(random, [drawFilter, drawFilter, drawValue, drawValue, drawSets, drawJoin])(random)
}

/** A condition on the orders `o` of a subquery, which may refer to the customer `c`. */
function drawCorrelation(random: Random): string {
  return pick(random, [
    "o.customer = c.id",
    "o.status = c.country AND o.paid",
    "o.customer = c.id AND o.quantity > c.rate",
    "o.quantity <> c.rate",
    "(o.customer = c.id OR o.quantity = c.rate)",
    "o.shop = 1",
    "o.customer = c.id AND NOT EXISTS (SELECT 1 FROM products p WHERE p.id = o.product AND p.stock = c.rate)",
  ])
}

function drawTest(random: Random): Query {
  const rows = `FROM orders o WHERE ${drawCorrelation(random)}`
  const not = oneIn(random, 2) ? "NOT " : ""
  const operator = pick(random, ["<", ">=", "<>"])
  const comparison = `c.rate ${operator} o.quantity`
  return pick(random, [
    same(`${not}EXISTS (SELECT 1 ${rows})`),
    same(`rate ${not}IN (SELECT quantity ${rows})`),
    same(`(id, country) ${not}IN (SELECT product, status ${rows})`),
    same(`rate ${operator} (SELECT max(quantity) ${rows})`),
    {
      cql: `rate ${operator} ALL (SELECT quantity ${rows})`,
      sql: `CASE WHEN EXISTS (SELECT 1 ${rows} AND NOT ${comparison}) THEN 0
        WHEN EXISTS (SELECT 1 ${rows} AND (${comparison}) IS NULL) THEN NULL ELSE 1 END`,
    },
  ])
}

function drawFilter(random: Random): Query {
  const { cql, sql } = drawTest(random)
  const query = pick(random, [
    "SELECT id, name FROM customers c WHERE @",
    "SELECT id FROM customers c WHERE country = 'a' OR NOT (@)",
    "SELECT id, @ AS holds FROM customers c",
    "SELECT country, count(*) AS n FROM customers c WHERE @ GROUP BY country",
  ])
  return { cql: query.replace("@", cql), sql: query.replace("@", sql) }
}

function drawValue(random: Random): Query {
  const rows = `FROM orders o WHERE ${drawCorrelation(random)}`
  const value = pick(random, [
    `SELECT count(*) ${rows}`,
    `SELECT sum(quantity) + count(note) ${rows}`,
    `SELECT note ${rows} ORDER BY id DESC, shop LIMIT 1`,
    "SELECT category FROM products p WHERE p.id = c.rate",
  ])
  return same(`SELECT id, (${value}) AS value FROM customers c`)
}

function drawSets(random: Random): Query {
  const operator = (): string => pick(random, ["UNION", "INTERSECT", "EXCEPT"])
  const first = `SELECT rate AS n, country FROM customers ${operator()} SELECT stock, category FROM products`
  const last = `${operator()} SELECT max(quantity), status FROM orders GROUP BY status`
  return oneIn(random, 2) ? same(first) : { cql: `(${first}) ${last}`, sql: `${first} ${last}` }
}

function drawJoin(random: Random): Query {
  const on = pick(random, [
    "c.country = p.category",
    "c.rate = p.stock",
    "c.rate < p.stock",
    "c.id = p.id AND c.rate > 0",
  ])
  const kind = pick(random, ["RIGHT", "FULL"])
  return same(`SELECT c.id AS customer, p.id AS product, c.name FROM customers c ${kind} JOIN products p ON ${on}`)
}
