// Window functions with every kind of frame. SQLite gets the same query, with the order of nulls
// and ties spelled out.
import type { Random } from "../../../runtime/random.ts"
import { oneIn, pick, shuffled } from "../../../simulation/operator/draws.ts"
import { both, same } from "../harness/expressions.ts"
import { type Feature, type Query, type Read, type View, sameView } from "../harness/feature.ts"

interface Over {
  readonly partition: readonly string[]
  readonly order: readonly (readonly [term: string, direction: string])[]
  /** Makes the order total, for the functions that depend on the order of peers. */
  readonly ties: readonly string[]
}

const TERMS = ["customer", "quantity", "amount", "price", "status", "paid", "product"]
const NUMBERS = new Set(["customer", "quantity", "amount", "price", "product", "id"])
const BY_PEERS = ["rank()", "dense_rank()", "percent_rank()", "cume_dist()"]
const BY_ROWS = ["row_number()", "ntile(3)", "lag(note)", "lead(amount, 2)", "lag(quantity, 2, id)", "lead(id, -1, 9)"]
const AGGREGATES = ["count(*)", "count(note)", "sum(quantity)", "sum(amount)", "min(amount)", "max(quantity + id)"]
const VALUES = ["first_value(note)", "last_value(quantity)", "nth_value(id, 2)"]
const BOUNDS = ["UNBOUNDED PRECEDING", "3 PRECEDING", "1 PRECEDING", "CURRENT ROW", "1 FOLLOWING", "2 FOLLOWING"]
const SPENT = "sum(quantity) OVER (PARTITION BY shop ORDER BY id ROWS 2 PRECEDING)"

export const FEATURE: Feature = {
  name: "window-functions",
  draw: (random, name) => [oneIn(random, 2) ? readDirectly(random, name) : staged(random, name)],
  drawRead,
  examples: [
    sameView("numbered", "SELECT shop, id, row_number() OVER (PARTITION BY shop ORDER BY id DESC) AS a FROM orders"),
    {
      name: "moving",
      cql: `SELECT shop, id, ${SPENT} AS a, lag(note) OVER w AS b FROM orders WINDOW w AS (PARTITION BY shop ORDER BY id)`,
      sql: `SELECT shop, id, ${SPENT} AS a, lag(note) OVER (PARTITION BY shop ORDER BY id) AS b FROM orders`,
    },
    sameView(
      "peaks",
      "SELECT id, max(a) AS a FROM (SELECT id, count(*) OVER (PARTITION BY customer) AS a FROM orders) GROUP BY id",
    ),
  ],
}

/** One window without nulls in its terms, so that readers compute it under a key that they can slice. */
function readDirectly(random: Random, name: string): View {
  const isJoin = oneIn(random, 4)
  const terms = shuffled(random, TERMS)
  const partition = isJoin ? ["customer"] : terms.slice(0, pick(random, [0, 0, 1]))
  const order = terms.filter((term) => !partition.includes(term)).slice(0, pick(random, [0, 1, 1, 1, 2]))
  const ties = ["shop", "id"]
  const over = { partition, order: order.map((term) => [term, pick(random, ["ASC", "DESC"])] as const), ties }
  const keys = [...partition, ...order]
  const where = [...keys.map((term) => `${term} IS NOT NULL`), pick(random, ["id >= 0", "(paid OR at IS NULL)"])]
  const calls = drawCalls(random, () => over, false)
  const from = isJoin ? "orders JOIN (SELECT id AS k FROM customers) c ON customer = c.k" : "orders"
  const inner = both`SELECT ${same([...keys, ...ties].join(", "))}, ${calls} FROM ${same(`${from} WHERE ${where.join(" AND ")}`)}`
  const outer = pick(random, ["", "", " WHERE a IS NOT NULL OR id = 1", " WHERE id != 2"])
  const cql = outer === "" ? inner.cql : `SELECT * FROM (${inner.cql})${outer}`
  return { name, cql, sql: `SELECT * FROM (${inner.sql})${outer}` }
}

/** Several windows with nulls in their terms. The GROUP BY above them hides the keys that they add. */
function staged(random: Random, name: string): View {
  const drawOver = (): Over => {
    const terms = shuffled(random, [...TERMS, "coalesce(quantity, id)", "lower(status)", "id"])
    const directions = ["ASC", "DESC", "ASC NULLS FIRST", "DESC NULLS LAST", "DESC NULLS FIRST"]
    const order = terms.slice(1, pick(random, [1, 2, 2, 3])).map((term) => [term, pick(random, directions)] as const)
    return { partition: terms.slice(0, random.below(2)), order, ties: ["shop", "id"] }
  }
  const windows = [drawOver(), drawOver()]
  const calls = drawCalls(random, () => pick(random, windows), true)
  const top = same(pick(random, ["", "", "ORDER BY quantity DESC NULLS LAST, shop, id LIMIT 5"]))
  const inner = both`SELECT shop, id, ${calls} FROM orders ${top}`
  const { cql, sql } = both`SELECT shop, id, max(a) AS a, max(b) AS b, max(c) AS c FROM (${inner}) GROUP BY shop, id`
  return { name, cql, sql }
}

/** With `spellsTies`, a function gets a total order if it needs one. Otherwise it relies on the order of the view's key. */
function drawCalls(random: Random, nextOver: () => Over, spellsTies: boolean): Query {
  const [a, b, c] = [0, 1, 2].map(() => drawCall(random, nextOver(), spellsTies)) as [Query, Query, Query]
  return both`${a} AS a, ${b} AS b, ${c} AS c`
}

function drawCall(random: Random, { partition, order, ties }: Over, spellsTies: boolean): Query {
  const call = pick(random, pick(random, [BY_PEERS, BY_ROWS, VALUES, AGGREGATES, AGGREGATES, AGGREGATES]))
  const hasFrame = (VALUES.includes(call) || AGGREGATES.includes(call)) && (VALUES.includes(call) || !oneIn(random, 4))
  const unit = VALUES.includes(call)
    ? "ROWS"
    : pick(random, order.length === 0 ? ["ROWS"] : ["ROWS", "RANGE", "GROUPS"])
  const allowsOffsets = unit !== "RANGE" || (order.length === 1 && NUMBERS.has(order[0]![0]))
  const bounds = BOUNDS.filter((bound) => allowsOffsets || !/\d/.test(bound))
  const start = random.below(bounds.length)
  // An aggregate up to the end of the partition has a window of its own, in reverse order.
  const mayEndLast = spellsTies || start === 0 || VALUES.includes(call)
  const end = pick(random, [...bounds.slice(Math.max(start, 1)), ...(mayEndLast ? ["UNBOUNDED FOLLOWING"] : [])])
  const frame = hasFrame ? ` ${unit} BETWEEN ${bounds[start]} AND ${end}` : ""
  const tieTerms = BY_ROWS.includes(call) || (hasFrame && unit === "ROWS") ? ties : []
  const window = (terms: readonly string[]): string =>
    `OVER (${partition.length === 0 ? "" : `PARTITION BY ${partition.join()} `}${terms.length === 0 ? "" : `ORDER BY ${terms.join()}`}${frame})`
  const withNulls = order.map(([term, way]) =>
    way.includes("NULLS") ? `${term} ${way}` : `${term} ${way} NULLS ${way === "ASC" ? "LAST" : "FIRST"}`,
  )
  const filtered = AGGREGATES.includes(call) && oneIn(random, 4) ? `${call} FILTER (WHERE id != 3)` : call
  const sql = `${filtered} ${window([...withNulls, ...tieTerms])}`
  return {
    cql: `${filtered} ${window([...order.map((key) => key.join(" ")), ...(spellsTies ? tieTerms : [])])}`,
    sql,
  }
}

/** A reader's conditions must not change the results. */
function drawRead(random: Random, view: string): Read {
  const sql = `SELECT ${pick(random, ["*", "a", "count(a) AS n"])} FROM ${view} WHERE id ${pick(random, ["=", ">", "<="])} ${random.below(5)}`
  return { sql, cql: `${sql} ALLOW FILTERING` }
}
