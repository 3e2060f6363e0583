import { expect, test } from "vitest"
import { SchemaSandbox } from "../../../cql/schema/testing-schema.ts"
import { FEATURE_LEVEL } from "../features.ts"
import { isLevel8Expression } from "./level-8-syntax.ts"
import { requiredRelease } from "../required-release.ts"

test.each([
  "a = ANY (ARRAY[b]) AND c @> ARRAY['x'] AND d !~* 'a' AND e LIKE ALL (ARRAY['a', $$b$$])",
  "ARRAY[1, 2]::int[] = '{}'::integer[] OR a::character varying(3) || b::numeric(3, 1) = array[1]",
  'system.token("view") = (a IS NULL) AND array_to_string(name, unknown) IS NOT NULL',
])("0.4.0 knows %s", (text) => {
  expect(isLevel8Expression(text)).toBe(true)
})

test.each([
  "_a",
  "view",
  "t.order",
  ".5",
  "E'a'",
  "a ~~ b",
  "a -> 1",
  "a @> b",
  "+a",
  "a ISNULL",
  "a IS NULL = b",
  "ARRAY[a]",
  "(a)[1]",
  "a[1:2]",
  "ROW(a, b)",
  "a::name",
  "a::text[]",
  'a COLLATE "C"',
  "pg_catalog.lower(a)",
  "a < ANY (b)",
  "array_to_string(a, b, c)",
])("0.4.0 does not know %s", (text) => {
  expect(isLevel8Expression(text)).toBe(false)
})

test.each([
  "SELECT k, s ->> 'a' AS a FROM t",
  "SELECT s, json_agg(k) AS a FROM t GROUP BY s",
  "SELECT max(_n) AS m FROM (SELECT count(*) AS _n FROM t GROUP BY s) x",
  "SELECT k, array_remove(l, 1) AS a FROM t WHERE k IS NOT NULL PRIMARY KEY (k)",
  "SELECT a.k FROM (t a RIGHT JOIN t b ON a.k = b.k)",
  "SELECT a.k FROM t a, t b RIGHT JOIN t c ON b.k = c.k",
  "SELECT k, e FROM t LEFT JOIN unnest(l) WITH ORDINALITY x (e, n) ON true WITH semantics = 'sql'",
  "SELECT k FROM t UNION VALUES (1)",
  "SELECT count(*) FROM t GROUP BY GROUPING SETS (k, ())",
  "SELECT k FROM t ORDER BY k OFFSET 1 LIMIT 2 WITH semantics = 'sql'",
  "WITH spare AS (SELECT k FROM t) SELECT k FROM t WITH semantics = 'sql'",
])("%s needs level 9", (query) => {
  const sandbox = new SchemaSandbox()
  sandbox.functions = { ...sandbox.functions, hasViewExtensions: true }
  sandbox.run("CREATE KEYSPACE ks WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}")
  sandbox.run("CREATE TABLE t (k int PRIMARY KEY, s text, l list<int>)")
  sandbox.run(`CREATE MATERIALIZED VIEW v AS ${query}`)
  expect(requiredRelease(sandbox.descriptor).level).toBe(FEATURE_LEVEL.damage)
})
