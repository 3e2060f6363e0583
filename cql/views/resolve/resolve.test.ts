import { beforeEach, expect, test } from "vitest"
import { SchemaSandbox } from "../../schema/testing-schema.ts"

let sandbox: SchemaSandbox
beforeEach(() => {
  sandbox = new SchemaSandbox()
  sandbox.functions = { ...sandbox.functions, hasViewExtensions: true }
  sandbox.run("CREATE KEYSPACE ks WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}")
  sandbox.run("CREATE TABLE t (z int, k int PRIMARY KEY, a int)")
})

const create = (query: string) => sandbox.run(`CREATE MATERIALIZED VIEW v AS\n${query}`)
const listed = () => sandbox.table("v").view!.listed

test("a view's own * keeps the order of CQL", () => {
  create("SELECT * FROM t")
  expect(sandbox.table("v").view).toMatchObject({ includeAllColumns: true })
  expect(listed()).toBeUndefined()
  expect(sandbox.schema.table("ks", "v")!.columns.map(({ name }) => name)).toEqual(["k", "a", "z"])
})

test("added columns follow the declared ones", () => {
  for (const change of ["ADD y int", "ADD b int", "DROP z", "ADD z int", "RENAME k TO r"])
    sandbox.run(`ALTER TABLE t ${change}`)
  expect(create("SELECT * FROM t UNION ALL SELECT * FROM t").warnings).toEqual([])
  expect(listed()).toEqual(["r", "a", "y", "b", "z"])
})

test("a table of an earlier release gets a warning, and agrees with a new one of the same columns", () => {
  sandbox.descriptor = JSON.parse(
    JSON.stringify(sandbox.descriptor, (field, value) => (field === "declaredOrder" ? undefined : value)),
  )
  sandbox.run("CREATE TABLE u (z int, k int PRIMARY KEY, a int)")
  expect(create("SELECT * FROM u UNION ALL SELECT * FROM t").warnings.join()).toContain(
    "t are matched by position as (k, a, z)",
  )
  expect(listed()).toEqual(["k", "a", "z"])
})

test("array[1] is an element only if a column has that name", () => {
  sandbox.run("CREATE TABLE u (k int PRIMARY KEY, array frozen<list<text>>)")
  create("SELECT upper(array[1]) AS a FROM u UNION ALL SELECT array_to_string(array[1], '') FROM t")
  expect(listed()).toEqual(["a"])
})

test.each([
  [`SELECT count(*) FROM t GROUP BY CUBE (${"a, ".repeat(40)}z)`, /more than 64 grouping sets.* at line 2:32/],
  ["SELECT count(*) FROM t GROUP BY CUBE (a, z, k), CUBE (a, z, k), ROLLUP (a)", /more than 64 grouping sets/],
  ["SELECT z FROM t GROUP BY ROLLUP (k)", /z must be in the GROUP BY/],
  ["SELECT grouping(z) FROM t GROUP BY ROLLUP (k)", /GROUPING takes/],
  [`SELECT k FROM t, (VALUES ${"(1), ".repeat(250)}(1)) x`, /VALUES at line 2:18 cannot have more than 250 rows/],
  ["SELECT k FROM t, (VALUES (1), (1, 2)) x", /VALUES at line 2:18 must all have the same length/],
  ["SELECT max(t.*) FROM t", /whole row at line 2:11/],
  [
    `SELECT count(*) FROM ${"(SELECT *, *, *, * FROM ".repeat(5)}t${") x".repeat(5)}`,
    /repeat more than 2000 column names/,
  ],
  [
    `SELECT count(*) FROM ${"(SELECT * FROM ".repeat(10)}t${" x, LATERAL (SELECT x.*) y)".repeat(10)} x`,
    /repeat more than 2000/,
  ],
  [`SELECT ${"to_json(x), ".repeat(900)}1 FROM t x (${"c".repeat(300)})`, /cannot expand to more than/],
  ["SELECT k FROM t, mine(k) m", /'mine' \(at line 2:17/],
  ["SELECT a, (SELECT max(t.k)) FROM t GROUP BY a", /in a subquery at line 2:18/],
  ["SELECT k, jsonb_each(to_jsonb(a)) FROM t", /several columns.* \(at line 2:10/],
  ["SELECT k, now() FROM t", /continuously.* \(at line 2:10/],
  ["SELECT k FROM (SELECT k, mine(a) FROM t) s", /Unknown function 'mine'/],
  ["SELECT k FROM (SELECT k, 1 / missing FROM t) s", /Undefined column name missing/],
  ["SELECT k FROM t, jsonb_to_record(to_jsonb(t)) r (l int[])", /member l as an array.* line 2:/],
  ["SELECT FROM t", /empty select list at line 2:0/],
  ["SELECT k FROM t x (a, b, c, d)", /x at line 2:14 has 3 columns, but 4 names/],
  ["SELECT a FROM (SELECT a, z AS a FROM t) s", /a is ambiguous/],
  ["SELECT k FROM t RIGHT JOIN generate_series(1, a) n ON true", /not RIGHT JOIN or FULL JOIN at line 2:27/],
  [
    `SELECT k FROM t ${Array.from({ length: 31 }, (_, at) => `LEFT JOIN generate_series(1, a) n${at} ON true`).join(" ")}`,
    /too large a query/,
  ],
])("refusal %# names its cause", (query, message) => {
  expect(() => create(query)).toThrow(message)
})

test("an UNNEST whose argument needs a stage keeps the clustering that 0.4.0 describes", () => {
  sandbox.run(`CREATE MATERIALIZED VIEW v AS SELECT k, x FROM t, unnest(ARRAY[a, z]) x
    WITH CLUSTERING ORDER BY (k ASC, "x$id" ASC)`)
  expect(listed()).toEqual(["k", "x"])
})

test("an array without an alias keeps the name that it has in 0.4.0", () => {
  create("SELECT k, ARRAY[a, z] FROM t")
  expect(listed()).toEqual(["k", "?column?"])
})
