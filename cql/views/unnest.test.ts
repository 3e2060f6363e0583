import { beforeEach, expect, test } from "vitest"
import { SchemaSandbox } from "../schema/testing-schema.ts"
import { expectDescribeRecreates } from "./testing-views.ts"

const TAGS = "SELECT * FROM t, UNNEST(tags) AS tag"
const HOP = "SELECT * FROM hop(t, at, 2s, 10s)"
const PER_TAG_AND_TIME = "SELECT tag, count(*) FROM by_tag GROUP BY tag, floor(at, 10s)"

let sandbox: SchemaSandbox
beforeEach(() => {
  sandbox = new SchemaSandbox()
  sandbox.functions = { ...sandbox.functions, hasViewExtensions: true }
  sandbox.run("CREATE KEYSPACE ks WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}")
  sandbox.run("CREATE TYPE place (city text)")
  sandbox.run(
    "CREATE TABLE t (k int, c timeuuid, at timestamp, tags set<text>, m map<decimal, int>, f frozen<list<int>>, " +
      "places list<frozen<place>>, PRIMARY KEY (k, c))",
  )
})

const create = (query: string, name = "v"): unknown => sandbox.run(`CREATE MATERIALIZED VIEW ${name} AS ${query}`)

test.each([
  `${TAGS} WHERE tags IS NOT NULL`,
  `${HOP} w WHERE w.window_end > '2024-01-01'`,
  "SELECT p.*, u.tag FROM ks.t p CROSS JOIN UNNEST(p.tags) u(tag) WHERE u.tag > 'a' PRIMARY KEY (u.tag, p.k, c)",
  'SELECT f, "X" * n AS product FROM t, UNNEST(f) WITH ORDINALITY AS e("X", n)',
  "SELECT e.city AS city, k, c FROM t, UNNEST(places) AS e PRIMARY KEY (city, k, c)",
  "SELECT e.key, sum(e.value) AS total FROM t, UNNEST(m) e(key, value) GROUP BY 1 HAVING max(e.value) > 1",
  "SELECT rank() OVER (PARTITION BY e.x ORDER BY at) AS n FROM t, UNNEST(m) e(x, n) QUALIFY rank() OVER (PARTITION BY x ORDER BY at) < 3 AND e.n > 1",
  "SELECT DISTINCT ON (e.tag) * FROM t, UNNEST(tags) e(tag) ORDER BY e.tag, at DESC",
  "SELECT count(*) FROM tumble(t, to_timestamp(c), 1500ms) GROUP BY window_end",
  `SELECT upper(tag) AS loud FROM (${TAGS}) WHERE tag LIKE 'a%'`,
])("DESCRIBE recreates the view, also after ALTER TYPE: %s", (query) => {
  create(query)
  sandbox.run("ALTER TYPE place ADD zip int")
  expectDescribeRecreates(sandbox, "v")
})

test.each([
  ["SELECT * FROM t, UNNEST(m) e", "AS e(key, value)", "SELECT * FROM t, UNNEST(m) AS e(key, value)"],
  ["SELECT * FROM t, UNNEST(m) e(k, v)", "two columns k", TAGS],
  ["SELECT * FROM t, UNNEST(m) e(v, v)", "two columns v", TAGS],
  ["SELECT * FROM t, UNNEST(at) x", "a set, a list or a map", TAGS],
  ["SELECT * FROM hop(t, at, 10s, 2s)", "shorter than its slide", HOP],
  ["SELECT * FROM hop(t, at, 1ms, 1001ms)", "more than 1000 windows", "SELECT * FROM hop(t, at, 1ms, 1s)"],
  ...["0s", "-1s", "1mo", "1500us", "?", "k", "10", "99999d"].map((size) => [
    `SELECT * FROM tumble(t, at, ${size})`,
    "group by date_trunc()",
    "SELECT count(*) FROM t GROUP BY date_trunc('month', at)",
  ]),
  ["SELECT * FROM tumble(t, c, 1s)", "to_timestamp()", "SELECT * FROM tumble(t, to_timestamp(c), 1s)"],
  ["SELECT * FROM TABLE(HOP(TABLE t, DESCRIPTOR(at), 2s, 10s))", "Windows are written", HOP],
])("refused, with an alternative that works: %s", (query, message, alternative) => {
  create(TAGS, "by_tag")
  expect(() => create(query)).toThrow(message)
  create(alternative)
})

test.each([
  "SELECT tag FROM (SELECT k, tags FROM t) q, UNNEST(q.tags) tag",
  "WITH q AS (SELECT k, at FROM t) SELECT window_start FROM tumble(q, at, 10s)",
  "SELECT tag, window_start FROM tumble(by_tag, at, 10s)",
])("%s reads a stored result", (query) => {
  create(TAGS, "by_tag")
  create(query)
  expect(sandbox.table("v").view?.baseTable).toBe(sandbox.table("v$1$result").id)
})

test.each([
  "SELECT k, x FROM e, UNNEST(l) AS z(x)",
  "SELECT k, x, e.x AS y FROM u, UNNEST(l) AS z(x)",
  "SELECT x, sum(e.x) AS a, sum(e2.x) AS b FROM u, UNNEST(l) AS z(x) GROUP BY x",
])("DESCRIBE keeps the meaning of names beside UNNEST: %s", (query) => {
  sandbox.run("CREATE TYPE point (x int)")
  sandbox.run("CREATE TABLE e (k int PRIMARY KEY, l list<int>)")
  sandbox.run("CREATE TABLE u (k int PRIMARY KEY, e frozen<point>, e2 frozen<point>, l list<int>)")
  create(query)
  expectDescribeRecreates(sandbox, "v")
})

test("a key without the element is refused with a corrected statement", () => {
  const corrected =
    "SELECT k, c, tag FROM t, UNNEST(tags) AS e(tag) WHERE k IS NOT NULL AND c IS NOT NULL AND tag IS NOT NULL PRIMARY KEY (k, c, tag)"
  expect(() => create("SELECT k, c FROM t, UNNEST(tags) tag PRIMARY KEY (k, c)")).toThrow(corrected)
  create(corrected)
})

test.each(["TABLE t DROP places", "TABLE t ADD p int", "TABLE t RENAME c TO p", "TYPE place RENAME city TO town"])(
  "ALTER cannot break a view: %s",
  (change) => {
    create("SELECT p.city AS city, k, c FROM t, UNNEST(places) p PRIMARY KEY (city, k, c)")
    expect(() => sandbox.run(`ALTER ${change}`)).toThrow("materialized view")
  },
)

test("elements and windows follow the mask of their column", () => {
  const masked = (): string[][] =>
    ["v", "child", "w"].map((name) =>
      sandbox.table(name).columns.flatMap((each) => (each.mask === undefined ? [] : each.name)),
    )
  sandbox.run("ALTER TABLE t ADD (secret map<int, int> MASKED WITH DEFAULT, born date MASKED WITH DEFAULT)")
  create("SELECT x, y, y + 1 AS z FROM t, UNNEST(secret) e(x, y)")
  create("SELECT z, k, c, x FROM v PRIMARY KEY (z, k, c, x)", "child")
  create("SELECT window_end FROM tumble(t, to_timestamp(born), 7d)", "w")
  expect(masked()).toEqual([
    ["x", "y", "z"],
    ["z$key", "x", "z"],
    ["window_start", "window_end"],
  ])
  sandbox.run("ALTER TABLE t ALTER secret DROP MASKED")
  expect(masked()).toEqual([[], [], ["window_start", "window_end"]])
})
