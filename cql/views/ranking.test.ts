import { beforeEach, expect, test } from "vitest"
import { SchemaSandbox } from "../schema/testing-schema.ts"
import { expectDescribeRecreates } from "./testing-views.ts"

const RANK = "rank() OVER (PARTITION BY a ORDER BY b DESC)"
const RANKED = `SELECT *, ${RANK} AS n FROM t`
const TOP = `${RANKED} QUALIFY n <= 10`
const LIMITED = "SELECT * FROM t ORDER BY b LIMIT 3"
const GROUPED = "SELECT a, count(*) AS n FROM t GROUP BY a"

let sandbox: SchemaSandbox
beforeEach(() => {
  sandbox = new SchemaSandbox()
  sandbox.functions = { ...sandbox.functions, hasViewExtensions: true }
  sandbox.run("CREATE KEYSPACE ks WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}")
  sandbox.run("CREATE TABLE t (k decimal, c int, a int, b int, d text, s set<int>, PRIMARY KEY (k, c))")
})

const create = (query: string, name = "v"): unknown => sandbox.run(`CREATE MATERIALIZED VIEW ${name} AS ${query}`)

test.each([
  TOP,
  `${LIMITED} OFFSET 2`,
  "SELECT DISTINCT ON (k, c) d FROM t",
  "SELECT DISTINCT ON (1) lower(x.d), a AS c FROM t x WHERE x.b IS NULL ORDER BY 1, c DESC",
  "SELECT d AS scope FROM t ORDER BY k DESC, (a + c) * 2 FETCH FIRST ROW WITH TIES",
  `${RANKED.replace("FROM t", "FROM t WHERE a > 0 AND b > 0")} QUALIFY n > 3`,
  "SELECT c - lag(c, 2, 0) OVER w AS step, dense_rank() OVER w, ntile(3) OVER w FROM t WINDOW w AS (PARTITION BY k ORDER BY c)",
  "SELECT count(*) FILTER (WHERE a > 0) OVER (ORDER BY c RANGE 2 PRECEDING) AS m, sum(a) OVER () FROM t QUALIFY m > 1",
  "SELECT row_number() OVER () FROM t QUALIFY row_number < 3",
  `SELECT r.n AS a, n AS again, 10 / n + c AS points FROM (${RANKED}) AS r WHERE r.n IN (1, 3) AND (c > n OR s CONTAINS 1)`,
  `SELECT d FROM (SELECT * FROM (${RANKED} WHERE c > 0 OR a = 1) WHERE d LIKE 'a%') WHERE n = 2`,
  `SELECT ${RANK} n, q.* FROM (SELECT a + c AS a, -b AS b FROM t) q WHERE a * 2 > 1 QUALIFY (n) <= 3`,
  "SELECT *, e * 2 AS f FROM (SELECT a + c AS e FROM t WHERE d IS NOT NULL) WHERE e > 1",
])("DESCRIBE recreates the view: %s", (query) => {
  create(query)
  expectDescribeRecreates(sandbox, "v")
})

test.each([
  [`${LIMITED}000000000000000000000`, "between 1 and 2147483647", LIMITED],
  [`${TOP} AND d`, "must be of type boolean", TOP],
  [`${TOP} AND a = ?`, "Bind variables", TOP],
  [`${TOP} AND uuid() IS NULL`, "non-deterministic", TOP],
  [`${TOP} AND count(*) > 1`, "Aggregate functions", TOP],
  [`${RANKED} WHERE n <= 10`, "rank in QUALIFY", TOP],
  [`SELECT * FROM t WHERE ${RANK} < 3`, "A ranking is written", TOP],
  [`${RANKED} QUALIFY rank() < 3`, "needs a window", TOP],
  ["SELECT * FROM t PER PARTITION LIMIT 3", "A ranking is written", TOP],
  ["SELECT * FROM t QUALIFY a = 1", "in WHERE", "SELECT * FROM t WHERE a = 1"],
  [
    "SELECT * FROM t ORDER BY b OFFSET 1 ROW FETCH NEXT 2 ROWS WITH TIES",
    "write QUALIFY",
    "SELECT * FROM t QUALIFY rank() OVER (ORDER BY b) BETWEEN 11 AND 20",
  ],
  [`${TOP} ORDER BY missing`, "Undefined column name missing", `${TOP} ORDER BY n`],
  [`${TOP} PRIMARY KEY (k, c)`, "implies PRIMARY KEY ((a), b, k, c)", `${TOP} PRIMARY KEY ((a), b, k, c)`],
  [`${TOP} WITH CLUSTERING ORDER BY (b ASC)`, "(b DESC, k ASC, c ASC)", TOP],
  ["SELECT *, count(*) FROM t GROUP BY a", "k must be in the GROUP BY", GROUPED],
  ["SELECT b FROM (SELECT a FROM t)", "the subquery does not select it", "SELECT b FROM (SELECT b FROM t)"],
  ["SELECT a FROM (SELECT a, lowr(d) AS e FROM t)", "lowr", "SELECT a FROM (SELECT a, lower(d) AS e, 1 AS f FROM t)"],
  ["SELECT * FROM (SELECT * FROM other.t)", "different keyspace", TOP],
])("refused, with an alternative that works: %s", (query, message, alternative) => {
  expect(() => create(query)).toThrow(message)
  create(alternative)
})

test.each([
  ["sum(a) OVER (ORDER BY b ROWS BETWEEN 1 FOLLOWING AND CURRENT ROW)", "cannot end before it starts"],
  ["sum(a) OVER (ORDER BY b ROWS UNBOUNDED FOLLOWING)", "cannot start at UNBOUNDED FOLLOWING"],
  ["sum(a) OVER (ORDER BY b ROWS 1 PRECEDING EXCLUDE TIES)", "cannot have EXCLUDE"],
  ["sum(a) OVER (ORDER BY b ROWS -1 PRECEDING)", "integer constant between 0 and"],
  ["sum(a) OVER (ORDER BY b RANGE -1 PRECEDING)", "not negative"],
  ["sum(a) OVER (ORDER BY b RANGE a PRECEDING)", "must be a constant"],
  ["sum(a) OVER (ORDER BY b, c RANGE 1 PRECEDING)", "exactly one term"],
  ["sum(a) OVER (ORDER BY d RANGE 1 PRECEDING)", "a number or a time"],
  ["sum(a) OVER (GROUPS 1 PRECEDING)", "needs ORDER BY"],
  ["sum(a) OVER w", "Window w does not exist"],
  ["sum(d) OVER ()", "sum"],
  ["sum(rank() OVER ()) OVER ()", "cannot be nested"],
  ["sum(rank() OVER ())", "cannot contain a window function"],
  ["count(DISTINCT a) OVER ()", "cannot have DISTINCT"],
  ["lower(d) OVER ()", "OVER needs a window function"],
  ["lag(a)", "needs a window"],
  ["lag() OVER ()", "takes 1 to 3 arguments"],
  ["lag(a, b) OVER ()", "The offset of lag must be an integer constant"],
  ["lag(uuid()) OVER ()", "non-deterministic"],
  ["ntile(0) OVER ()", "between 1 and"],
])("a mistake in a window function is named: %s", (call, message) => {
  expect(() => create(`SELECT ${call} AS n FROM t`)).toThrow(message)
})

test("nested subqueries are bounded in depth and in the size of their expressions", () => {
  const nested = (depth: number): string =>
    `${"SELECT a + a AS a FROM (".repeat(depth)}SELECT a FROM t${")".repeat(depth)}`
  expect(() => create(nested(60))).toThrow("cannot be longer")
  expect(() => create(nested(5000))).toThrow("nested too deeply")
})

test("a condition on ranked rows keeps its columns and fields from being dropped or renamed", () => {
  sandbox.run("CREATE TYPE place (city text)")
  sandbox.run("ALTER TABLE t ADD home place")
  create(`SELECT a FROM (${TOP}) WHERE home.city = d`)
  expect(() => sandbox.run("ALTER TABLE t DROP d")).toThrow("materialized view")
  expect(() => sandbox.run("ALTER TYPE place RENAME city TO town")).toThrow("materialized view")
})

test("the rank is masked if a column that it depends on is", () => {
  const masked = (name: string): string[] =>
    sandbox.table(name).columns.flatMap((each) => (each.mask === undefined ? [] : each.name))
  sandbox.run("ALTER TABLE t ADD secret int MASKED WITH DEFAULT")
  create("SELECT rank() OVER (ORDER BY secret) AS n, n + 1 AS next FROM t QUALIFY n < 3")
  create(`SELECT n, n + secret AS total FROM (${TOP})`, "w")
  expect([masked("v"), masked("w")]).toEqual([["secret$key", "n", "next"], ["total"]])
})
