// GROUP BY and rankings over joins, by the join key.
import type { Random } from "../../../runtime/random.ts"
import { oneIn, pick, shuffled } from "../../../simulation/operator/draws.ts"
import { type Feature, type Read, type View, sameView } from "../harness/feature.ts"

/** A join in which `o` is orders. */
interface Join {
  readonly from: string
  readonly key: string
  /** Terms that the key determines, which may be null. */
  readonly fixed: readonly string[]
  /** Terms that may follow the key, and whose nulls WHERE excludes. */
  readonly terms: readonly string[]
  /** Terms that may follow the key, and that are null in unmatched rows. */
  readonly outerTerms?: readonly string[]
  /** The key columns of all tables, besides the joined ones. */
  readonly ties: readonly string[]
}

const OF_ORDERS = ["o.shop", "o.id", "o.status", "o.price", "o.at", "o.paid", "lower(o.note)", "o.quantity % 2"]
const ORDER_KEY = ["o.shop", "o.id"]
const BY_CUSTOMER = { key: "c.id", fixed: ["c.name", "c.rate", "upper(c.country)"], terms: OF_ORDERS, ties: ORDER_KEY }
const OUTER = { ...BY_CUSTOMER, terms: [], outerTerms: ORDER_KEY }
const LOOKUP = "orders o LEFT JOIN customers c ON o.customer = c.id"
const JOINS: readonly Join[] = [
  { ...BY_CUSTOMER, from: "customers c JOIN orders o ON o.customer = c.id" },
  { ...BY_CUSTOMER, from: "orders o JOIN customers c ON o.shop = c.id", terms: OF_ORDERS.slice(1), ties: ["o.id"] },
  { ...BY_CUSTOMER, from: "customers c JOIN orders o ON o.customer = c.id AND o.quantity BETWEEN 0 AND c.rate" },
  { ...BY_CUSTOMER, from: LOOKUP, key: "o.customer" },
  { ...BY_CUSTOMER, from: `${LOOKUP} AND o.quantity < c.rate`, key: "o.customer", fixed: [] },
  { ...OUTER, from: "customers c LEFT JOIN orders o ON o.customer = c.id" },
  { ...OUTER, from: "customers c LEFT JOIN orders o ON o.customer = c.id AND o.quantity >= c.rate" },
  {
    ...OUTER,
    from: "customers c LEFT JOIN orders o ON o.customer = c.id AND o.price IS NOT NULL",
    outerTerms: ["o.price"],
  },
  {
    ...BY_CUSTOMER,
    from: "customers c JOIN orders o ON o.customer = c.id LEFT JOIN products p ON p.id = c.id",
    fixed: ["c.name", "p.category", "c.rate + p.stock"],
  },
  {
    ...OUTER,
    from: "customers c LEFT JOIN orders o ON o.customer = c.id AND o.paid LEFT JOIN posts p ON p.author = c.id",
    ties: [...ORDER_KEY, "p.id"],
  },
  {
    from: "products p JOIN orders o ON o.price = p.cost",
    key: "p.cost",
    fixed: [],
    terms: ["p.category", "p.id"],
    ties: ["p.id", ...ORDER_KEY],
  },
  {
    from: "orders o JOIN posts p ON o.customer % 3 = p.author",
    key: "p.author",
    fixed: ["p.author + 1"],
    terms: OF_ORDERS,
    ties: [...ORDER_KEY, "p.id"],
  },
]
const AGGREGATES = [
  "count(o.id)",
  "count(o.note)",
  "coalesce(sum(o.amount), 0)",
  "max(o.price)",
  "min(o.at)",
  "max(o.quantity) - min(o.shop)",
  "count(*) FILTER (WHERE o.paid IS NULL)",
]
const CONDITIONS = ["(o.paid OR o.note IS NULL)", "coalesce(o.quantity, 1) > 0"]
const HAVING = ["n > 1", "count(o.id) IN (0, 2)", "max(o.quantity) > 1 OR n = 1", "n < 4 AND min(o.status) >= 'a'"]
const LIMITS = ["n = 1", "n <= 3", "n BETWEEN 2 AND 4", "n < 4 AND (n = 1 OR amount > 0)"]

export const FEATURE: Feature = {
  name: "over-joins",
  draw: (random, name) => [pick(random, [grouped, ranked])(random, name, pick(random, JOINS))],
  drawRead,
  examples: [
    sameView(
      "spending",
      "SELECT c.id, c.name, count(o.id) AS n, max(o.amount) AS most FROM customers c " +
        "LEFT JOIN orders o ON o.customer = c.id GROUP BY c.id, c.name HAVING n < 100",
    ),
    sameView(
      "by_status",
      "SELECT o.product, o.status, count(*) AS n, min(o.quantity * p.stock) AS least FROM orders o " +
        "JOIN products p ON o.product = p.id WHERE o.status IS NOT NULL GROUP BY o.product, o.status",
    ),
    sameView(
      "dearest",
      "SELECT customer, name, shop, id, price, n FROM (SELECT c.id AS customer, c.name, o.shop, o.id, o.price, " +
        "o.amount, rank() OVER (PARTITION BY c.id ORDER BY o.price DESC) AS n FROM customers c JOIN orders o " +
        "ON o.customer = c.id WHERE o.price IS NOT NULL) WHERE n <= 2 AND (n = 1 OR amount > id)",
    ),
  ],
}

function grouped(random: Random, name: string, join: Join): View {
  const terms = shuffled(random, [
    join.key,
    ...some(random, join.fixed),
    ...some(random, join.outerTerms ?? join.terms),
  ])
  const selected = [...terms, ...some(random, AGGREGATES)].map(named).join(", ")
  const groupBy = terms.map((term, index) => pick(random, [term, nameOf(term), String(index + 1)])).join(", ")
  const having = oneIn(random, 3) ? `HAVING ${pick(random, HAVING)}` : ""
  return sameView(
    name,
    `SELECT ${selected}, count(*) AS n ${sourceOf(random, join, terms)} GROUP BY ${groupBy} ${having}`,
  )
}

function ranked(random: Random, name: string, join: Join): View {
  const fixed = some(random, join.fixed)
  const terms = some(random, join.outerTerms ?? join.terms, 1).toSorted(
    (a, b) => Number(join.ties.includes(a)) - Number(join.ties.includes(b)),
  )
  const order = terms.map((term) => `${term} ${pick(random, ["ASC", "DESC"])}`)
  const columns = [...new Set([join.key, ...fixed, ...terms, ...join.ties])]
  const rank = pick(random, ["row_number", "rank", "dense_rank"])
  const limit = pick(random, LIMITS)
  const partition = [join.key, ...some(random, fixed)].join(", ")
  const query = (source: string, ties: readonly string[]): string =>
    `SELECT ${columns.map(nameOf).join(", ")}, n, n * 10 + shop AS code FROM (SELECT ${columns.map(named).join(", ")}, ` +
    `o.amount, o.shop, ${rank}() OVER (PARTITION BY ${partition} ORDER BY ${[...order, ...ties].join(", ")}) AS n ` +
    `${source}) WHERE ${limit}`
  const source = sourceOf(random, join, terms)
  return { name, cql: query(source, []), sql: query(source, rank === "row_number" ? join.ties : []) }
}

/** Returns FROM and WHERE. */
function sourceOf(random: Random, join: Join, terms: readonly string[]): string {
  const conditions = oneIn(random, 3) ? [pick(random, CONDITIONS)] : []
  const notNull = [join.key, ...terms.filter((term) => join.terms.includes(term))].map((term) => `${term} IS NOT NULL`)
  return `FROM ${join.from} WHERE ${[...conditions, ...notNull].join(" AND ")}`
}

function drawRead(random: Random, view: string): Read {
  const selected = pick(random, ["*", "max(n) AS most, count(*) AS total"])
  const sql = `SELECT ${selected} FROM ${view} WHERE n ${pick(random, ["=", ">", "<=", "!="])} ${1 + random.below(3)}`
  return { sql, cql: `${sql} ALLOW FILTERING` }
}

function some(random: Random, terms: readonly string[], least = 0): string[] {
  return shuffled(random, terms).slice(0, least + random.below(3 - least))
}

function named(term: string): string {
  return `${term} AS ${nameOf(term)}`
}

function nameOf(term: string): string {
  return term.toLowerCase().match(/\w+/g)!.join("_")
}
