// Views of every kind, and random reads of them with filters, DISTINCT, ORDER BY, LIMIT and OFFSET.
import type { Random } from "../../runtime/random.ts"

export interface SortedRead {
  readonly cql: string
  /** The same read for SQLite, whose default order of nulls is different. */
  readonly sql: string
  /** The result columns that ORDER BY determines. Rows that agree in them may come in any order. */
  readonly ordered: readonly string[]
  /** LIMIT and OFFSET for `cql`, which select the rows `[from, to)`. */
  readonly limits: string
  readonly from: number
  readonly to: number
}

const JOINED = "SELECT c.id AS a, o.shop AS b, o.quantity AS c, c.country AS t FROM customers c"
const ROWS = "SELECT shop AS a, id AS b, quantity AS c, status AS t FROM orders"
const WINDOWED = (call: string): string => `SELECT shop AS a, quantity AS b, ${call} AS c, status AS t FROM orders`

/** Each has the integers a, b and c, and the text t. Where it can, its key begins with a and b. */
export const VIEWS: Readonly<Record<string, string>> = {
  plain: ROWS,
  rekeyed: "SELECT shop AS a, quantity AS b, id AS c, status AS t FROM orders PRIMARY KEY (a, b, c)",
  filtered: `${ROWS} WHERE quantity > 0 OR status IS NULL`,
  grouped: "SELECT shop AS a, customer AS b, max(quantity) AS c, min(status) AS t FROM orders GROUP BY shop, customer",
  counted:
    "SELECT customer AS a, count(DISTINCT product) AS b, count(*) AS c, max(note) AS t FROM orders GROUP BY customer",
  whole: "SELECT count(*) AS a, min(id) AS b, max(id) AS c, max(note) AS t FROM orders",
  joined: `${JOINED} JOIN orders o ON o.customer = c.id`,
  outer: `${JOINED} LEFT JOIN orders o ON o.customer = c.id AND o.quantity > 2`,
  union: `${ROWS} UNION ALL SELECT id AS a, rate AS b, rate AS c, name AS t FROM customers`,
  ranked: `SELECT * FROM (${WINDOWED("rank() OVER (PARTITION BY shop ORDER BY quantity DESC)")}) x WHERE c <= 4`,
  running: WINDOWED("sum(quantity) OVER (PARTITION BY shop ORDER BY id)"),
  staged:
    "SELECT c.id AS a, x.n AS b, c.rate AS c, c.name AS t FROM customers c LEFT JOIN (SELECT customer, count(*) AS n FROM orders GROUP BY customer) x ON x.customer = c.id",
}

const COLUMNS = ["a", "b", "c", "t"]
const EXPRESSIONS = [...COLUMNS, "b", "v.c", "(b + c)", "-c", "b % 2", "coalesce(t, 'm')", "c IS NULL", "length(v.t)"]
const ON_KEY = ["", "", "a = 1", "v.a = 2", "a IN (2, 0, 1)"]
const FILTERS = ["", "", "", "(a = 1 OR b > 2)", "c > 0", "b >= 1", "(t LIKE 'a%' OR v.c IS NULL)", "b NOT IN (1, 7)"]

export function drawRead(random: Random): SortedRead {
  const pick = <T>(choices: readonly T[]): T => choices[random.below(choices.length)]!
  const isDistinct = random.below(5) === 0
  // A third of the reads can use the stored order.
  const selected = [random.below(3) === 0 ? "b" : pick(EXPRESSIONS), pick(EXPRESSIONS), ...(isDistinct ? [] : COLUMNS)]
  const names = selected.map((_, at) => `x${at}`)
  const keys = [...new Set(selected.slice(0, pick([0, 1, 1, 2, 6])))].map((expression) => {
    const at = selected.indexOf(expression)
    const direction = pick(["", "ASC", "DESC", "DESC"])
    const nulls = pick(["", "", "NULLS FIRST", "NULLS LAST"])
    const usual = direction === "DESC" ? "NULLS FIRST" : "NULLS LAST"
    return {
      name: names[at]!,
      cql: `${pick([expression, names[at], at + 1])} ${direction} ${nulls}`,
      sql: `${expression} ${direction} ${nulls || usual}`,
    }
  })
  const where = [pick(ON_KEY), pick(FILTERS)].filter((each) => each !== "").join(" AND ")
  const list = selected.map((expression, at) => `${expression} AS ${names[at]}`).join(", ")
  const start = `SELECT ${isDistinct ? "DISTINCT " : ""}${list} FROM v ${where && `WHERE ${where}`}`
  const text = (language: "cql" | "sql"): string =>
    keys.length === 0 ? start : `${start} ORDER BY ${keys.map((key) => key[language]).join(", ")}`
  const [from, count] = [pick([0, 1, 2, 5, 50]), pick([1, 2, 7, Infinity, 0])]
  const limits =
    count === Infinity
      ? `${pick(["", "LIMIT ALL"])} OFFSET ${from}`
      : pick([`LIMIT ${count} OFFSET ${from}`, `OFFSET ${from} ROWS FETCH NEXT ${count} ROWS ONLY`])
  return { cql: text("cql"), sql: text("sql"), ordered: keys.map(({ name }) => name), limits, from, to: from + count }
}
