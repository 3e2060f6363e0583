// What CREATE MATERIALIZED VIEW stores for definitions in SQL, and that DESCRIBE recreates it.
import { expect, test } from "vitest"
import type { TableDescriptor } from "../../data/schema/schema.ts"
import { conditionColumn } from "../../data/entries/view-shape.ts"
import { lookupIn } from "../../data/views/stages.ts"
import { createViewText } from "../describe/create-text-views.ts"
import { SchemaSandbox } from "../schema/testing-schema.ts"

function created(definition: string): TableDescriptor {
  const sandbox = new SchemaSandbox()
  sandbox.functions = { ...sandbox.functions, hasViewExtensions: true }
  sandbox.run("CREATE KEYSPACE ks WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}")
  sandbox.run("CREATE TABLE t (k int, c int, a int, b int, s text, ok boolean, m map<int, int>, PRIMARY KEY (k, c))")
  sandbox.run(`CREATE MATERIALIZED VIEW v ${definition}`)
  const describe = (): string => createViewText(sandbox.schema.table("ks", "v")!, lookupIn(sandbox.schema), false)
  const [view, text] = [sandbox.table("v"), describe()]
  sandbox.run("DROP MATERIALIZED VIEW v")
  sandbox.run(text)
  expect(describe()).toBe(text)
  expect(sandbox.table("v").columns).toEqual(view.columns)
  expect(sandbox.table("v").view?.filters).toEqual(view.view?.filters)
  return view
}

test.each([
  ["a != 1", "written"],
  ["ok", "written"],
  ["a = 1 OR a > 5 OR a = c", "written"],
  ["k = 1 OR c = 2", "written"],
  ["NOT (a = 1 OR b = 2)", "written"],
  ["c BETWEEN a AND b", "written"],
  ["a > 0 AND b IS NOT NULL AND (a = 1 OR b = 2)", "written"],
  ["CASE WHEN a > 1 THEN length(s) END = 2", "written"],
  ["a > 1.5", "written"],
  ["ok IS TRUE AND a > 1 IS FALSE AND s ILIKE 'x%'", "written"],
  ["ok IS NOT TRUE", "read"],
  ["(a = 1 AND b = 2) IS FALSE", "read"],
  ["a IS DISTINCT FROM 1", "read"],
  ["a IS NOT DISTINCT FROM b", "read"],
  ["a IS NULL", "read"],
  ["a = 1 OR k = 2", "read"],
  ["NOT (a = 1 AND b = 2)", "read"],
  ["c NOT BETWEEN a AND b", "read"],
  ["c IN (a, b)", "read"],
  ["nullif(a, b) = 1", "read"],
  ["greatest(a, b) = 1", "read"],
  ["to_json(a) = 'null'", "read"],
  ["(a, b) > (1, 2)", "read"],
  ["CASE a WHEN 1 THEN false ELSE true END", "read"],
  ["m[1] = 2", "read"],
])("WHERE %s is evaluated when a row is %s", (condition, when) => {
  for (const from of ["t", "t JOIN t u ON t.k = u.k"]) {
    const where = condition.replaceAll(/\b([kcabsm]|ok)\b/g, "t.$1")
    expect(conditionColumn(created(`AS SELECT t.k FROM ${from} WHERE ${where}`)) === null ? "written" : "read").toBe(
      when,
    )
  }
})

test("IS NOT NULL applies in SQL, even if Cassandra would accept the normalized definition", () => {
  expect(created("AS SELECT * FROM t WHERE k = 1 AND c > 1 AND a IS NOT NULL").view?.context).toHaveLength(1)
})

test.each([
  ["SELECT k, c, lower(s), a + 1 AS n FROM t WHERE n > 1 PRIMARY KEY (k, c)", true],
  ["SELECT a, sum(b * 2) AS n FROM t GROUP BY a HAVING n > 1", true],
  ["SELECT t.a + u.a AS n FROM t JOIN t u ON t.k = u.k AND t.c = u.c PRIMARY KEY ((t.k, t.c))", undefined],
  ["SELECT * FROM t WHERE a != 1 PRIMARY KEY (k, c)", true],
  ["SELECT * FROM t WHERE m = {1: 1} PRIMARY KEY (k, c)", true],
  ["SELECT * FROM t WHERE a > 1.5 PRIMARY KEY (k, c)", true],
  ["SELECT t.a FROM t LEFT JOIN t u ON t.k = u.k AND t.c = u.c AND t.a = u.a PRIMARY KEY ((t.k, t.c))", true],
  ["SELECT t.a FROM t LEFT JOIN t u ON t.k = u.k AND t.c = u.c WHERE u.a = 1 PRIMARY KEY ((t.k, t.c))", true],
  ["SELECT t.a FROM t JOIN t u ON t.k = u.k AND t.c = u.c AND u.a = u.k PRIMARY KEY ((t.k, t.c))", true],
  ["SELECT t.a FROM t JOIN t u ON t.k = u.k AND t.c = u.c WHERE u.a > 1.5 PRIMARY KEY ((t.k, t.c))", true],
  ["SELECT * FROM t WHERE a = abs(CAST(1 AS int)) PRIMARY KEY (k, c)", undefined],
  // The call is evaluated once, and stored as a literal.
  ["SELECT * FROM t WHERE a = length('x') PRIMARY KEY (k, c)", undefined],
  ["SELECT * FROM t WHERE a = coalesce(1, 2) PRIMARY KEY (k, c)", true],
  ["SELECT k, c, length(s) FROM t PRIMARY KEY (k, c)", true],
  ["SELECT k, c, CAST(1 AS text) AS n FROM t PRIMARY KEY (k, c)", true],
  ["SELECT stddev(a) FROM t", true],
  ["SELECT a, count(*) FROM t GROUP BY a HAVING variance(b) > 1", true],
])("%s has needsSqlViews = %s", (query, expected) => {
  expect(created(`AS ${query}`).view?.needsSqlViews).toBe(expected)
})

test.each([
  ["BUILD DEFERRED REFRESH COMPLETE", "build = 'deferred' AND refresh = 'on_demand'"],
  [
    "BUILD IMMEDIATE REFRESH FAST ON COMMIT ENABLE QUERY REWRITE",
    "synchronous_updates = true AND query_rewrite = true",
  ],
  ["REFRESH FORCE ON DEMAND DISABLE QUERY REWRITE", "refresh = 'on_demand'"],
  ["REFRESH FAST", "refresh = 'immediate'"],
  ["REFRESH START WITH SYSDATE NEXT SYSDATE + 5/24/60", "refresh = {'every': '5m'}"],
  ["REFRESH NEXT SYSDATE + INTERVAL '2' HOUR", "refresh = {'every': '2h'}"],
])("%s means %s", (clauses, options) => {
  expect(created(`${clauses} AS SELECT * FROM t`)).toEqual(created(`AS SELECT * FROM t WITH ${options}`))
})

test.each([
  "SELECT * FROM e WHERE k IS NOT NULL AND at > 'now' PRIMARY KEY (at, k)",
  "SELECT * FROM e WHERE k IS NOT NULL AND at > 'now' PRIMARY KEY (at, k) WITH semantics = 'sql'",
  "SELECT k, at FROM e WHERE at IN ('NOW', '2020-01-01')",
  "SELECT k, at FROM e WHERE 'now' < at AND s = 'now'",
  "SELECT k, at FROM e WHERE at > TIMESTAMPTZ 'now'",
  "SELECT k, at FROM e WHERE pair = ('now', 'now')",
  "WITH r AS (SELECT * FROM e WHERE at > 'now') SELECT k FROM r UNION SELECT k + 1 FROM r",
  "SELECT k, at FROM e WHERE at BETWEEN '2020-01-01' AND 'now'",
  "SELECT k, count(*) AS n FROM e WHERE seen <= 'now' GROUP BY k",
  "SELECT e.k, e.at FROM e JOIN d ON d.k = e.k WHERE e.at > 'now'",
  "SELECT k, at FROM e WHERE at > 'now' UNION ALL SELECT k, at FROM e WHERE seen < 'now'",
  "SELECT max(n) AS most FROM (SELECT k, count(*) AS n FROM e WHERE at > 'now' GROUP BY k) AS g",
])("DESCRIBE keeps the time that 'now' had in %s", (definition) => {
  const sandbox = new SchemaSandbox()
  sandbox.functions = { ...sandbox.functions, hasViewExtensions: true }
  sandbox.run("CREATE KEYSPACE ks WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}")
  sandbox.run(
    "CREATE TABLE e (k int, at timestamp, seen timestamp, s text, pair tuple<text, timestamp>, PRIMARY KEY (k, at))",
  )
  sandbox.run("CREATE TABLE d (k int PRIMARY KEY)")
  const filters = () => sandbox.descriptor.keyspaces[0]!.tables.flatMap(({ view }) => view?.filters ?? [])
  sandbox.run(`CREATE MATERIALIZED VIEW v AS ${definition}`)
  const [before, text] = [filters(), createViewText(sandbox.schema.table("ks", "v")!, lookupIn(sandbox.schema), false)]
  expect(text).toContain("'2023-11-14T22:13:20.000Z'")
  sandbox.run("DROP MATERIALIZED VIEW v")
  sandbox.nowMicros += 3600e6
  sandbox.run(text)
  expect(filters()).toEqual(before)
})

test.each([
  "SELECT k, at, x FROM (SELECT k, at, 'now' AS x FROM e) q WHERE at < x",
  "WITH c AS (SELECT 'now' AS x) SELECT k, at FROM e, c WHERE at < x AND s = x",
  "SELECT k, at FROM e WHERE pair = 'x:now'",
])("a literal that is more than the time 'now' stays as it is written: %s", (query) => {
  const sandbox = new SchemaSandbox()
  sandbox.functions = { ...sandbox.functions, hasViewExtensions: true }
  sandbox.run("CREATE KEYSPACE ks WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}")
  sandbox.run("CREATE TABLE e (k int, at timestamp, s text, pair tuple<text, timestamp>, PRIMARY KEY (k, at))")
  sandbox.run(`CREATE MATERIALIZED VIEW v AS ${query}`)
  const text = createViewText(sandbox.schema.table("ks", "v")!, lookupIn(sandbox.schema), false)
  expect(text).toContain("now'")
  expect(text).not.toContain("2023-11-14")
})
