import { expect, test } from "vitest"
import { Buffer } from "../../runtime/pure.ts"
import type { ScalarFunction } from "../functions/function.ts"
import { textFunctions } from "../functions/text-functions.ts"
import { keyspaceElements } from "../describe/describe-elements.ts"
import { SchemaSandbox } from "./testing-schema.ts"
import { expressionCql, parseExpression } from "../terms/expression-tree.ts"

function schemaOf(statements: readonly string[]): SchemaSandbox {
  const sandbox = new SchemaSandbox()
  sandbox.functions = { ...sandbox.functions, hasViewExtensions: true }
  for (const statement of statements) sandbox.run(statement)
  return sandbox
}

function described({ schema }: SchemaSandbox): string[] {
  return keyspaceElements(schema.keyspaces.get("ks")!).map((element) => element.text(false))
}

/** Returns the definitions of all views, with table ids replaced by names so that two schemas can be compared. */
function viewsOf({ descriptor, schema }: SchemaSandbox): unknown {
  const views = descriptor.keyspaces[0]!.tables.filter(({ view }) => view !== null).map(({ name, columns, view }) => ({
    name,
    columns,
    view,
  }))
  const isTable = (key: string): boolean =>
    ["baseTable", "from", "right", "rightTable", "partOf", "table"].includes(key)
  return JSON.parse(
    JSON.stringify(views, (key, value: unknown) =>
      isTable(key) && typeof value === "number" ? schema.tableById(value)!.name : value,
    ),
  )
}

test("the output of DESCRIBE recreates the same views, in dependency order", () => {
  const view = "CREATE MATERIALIZED VIEW"
  const first = schemaOf([
    "CREATE KEYSPACE ks WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}",
    "CREATE TYPE place (city text)",
    `CREATE TABLE a (k int, date int, "Odd" text, at timestamp, p frozen<place>, m map<int, int>, PRIMARY KEY (k, date))`,
    "CREATE TABLE z (id int PRIMARY KEY, v int, p frozen<place>)",
    "CREATE TABLE y (id int PRIMARY KEY, v int)",
    `${view} w AS SELECT k AS "K", date, lower("Odd"), CAST(at AS date) AS day, - -k AS n, p.city, m[1] FROM a WHERE n > 0 PRIMARY KEY (day, "K", date)`,
    `${view} c AS SELECT * FROM w WHERE city IN ('it''s') PRIMARY KEY (lower, date, "K")`,
    `${view} b AS SELECT day, sum(n * 2) FROM c GROUP BY day`,
    `${view} hours AS SELECT floor(at, 1h, '2020-01-01T00:00:00Z') AS hour, max(date) FROM a GROUP BY hour`,
    `${view} plain AS SELECT * FROM a PRIMARY KEY (at, k, date) WITH query_rewrite = true`,
    `${view} on_plain AS SELECT k, date FROM plain PRIMARY KEY (date, k)`,
    `${view} j1 AS SELECT * FROM a LEFT JOIN y ON k = id PRIMARY KEY (k, date)`,
    `${view} j2 AS SELECT "Z".p.city, "Z".p, k % 2 AS odd FROM a AS left JOIN z "Z" ON date = v WHERE "Odd" = 'x' AND id > 1 + 1
      PRIMARY KEY (v, odd, k, id) WITH CLUSTERING ORDER BY (odd DESC, k ASC, id DESC) AND synchronous_updates = true`,
    "ALTER TYPE place ADD zip int",
  ])
  const again = schemaOf(described(first))
  expect(described(again)).toEqual(described(first))
  expect(viewsOf(again)).toEqual(viewsOf(first))
})

test.each([
  "t a JOIN t b ON a.k = b.k AND (a.ok) LEFT JOIN t c ON c.v = b.k AND (c.ok) JOIN t d ON d.k = c.v",
  "t a, t b, t c WHERE a.k = c.k AND b.v + 1 = c.k AND a.v < b.v",
  "t a LEFT JOIN t b ON (b.ok OR a.k > 1) AND b.k % 2 = a.k % 3 WHERE b.v = 1",
  "t a LEFT JOIN t b USING (v, k) PRIMARY KEY (k)",
])("the join %s survives DESCRIBE", (from) => {
  const first = schemaOf([
    "CREATE KEYSPACE ks WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}",
    "CREATE TABLE t (k int PRIMARY KEY, v int, ok boolean)",
    `CREATE MATERIALIZED VIEW j AS SELECT b.ok FROM ${from}`,
  ])
  expect(viewsOf(schemaOf(described(first)))).toEqual(viewsOf(first))
})

test.each([`u = {"Foo": 1, "select": 2, "a b": 3}`, `u = {"Foo": - -1}`, "u = {k: 1}"])(
  "the filter %s survives a column rename and DESCRIBE",
  (condition) => {
    const first = schemaOf([
      "CREATE KEYSPACE ks WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}",
      `CREATE TYPE parts ("Foo" int, foo int, "select" int, "a b" int, k int)`,
      "CREATE TABLE t (k int PRIMARY KEY, u frozen<parts>)",
      `CREATE MATERIALIZED VIEW v AS SELECT k, u FROM t WHERE ${condition} AND k > 0 PRIMARY KEY (k)`,
      "ALTER TABLE t RENAME k TO id",
    ])
    expect(first.table("v").view!.whereClause).toBe(`${condition} AND id > 0`)
    expect(schemaOf(described(first)).table("v").view!.filters).toEqual(first.table("v").view!.filters)
  },
)

test.each([
  "a - -1",
  "- -a",
  "(a + b) * c",
  "(int) -1",
  "(frozen<list<int>>) [a, 1]",
  "m[1 .. 2]",
  "m[..'it''s']",
  '"A"."select"',
  "{a, b}",
  "floor(t, 1h30m)",
  "system.token(a, 0xff)",
  '"Ks"."Fn"(a)',
  "CAST(a / 1e3 AS text)",
  "(a, NULL, -Infinity)",
])("%s survives printing and parsing", (text) => {
  expect(parseExpression(expressionCql(parseExpression(text)))).toEqual(parseExpression(text))
})

test("case is mapped code point by code point", () => {
  const text = Buffer.from("aZ@[`{ ÄÿĂă Σς ßİ Яё 𐐀𐐨")
  const mapped = textFunctions().map(([, [only]]) =>
    String((only as ScalarFunction).execute([text], new SchemaSandbox().functions)),
  )
  expect(mapped).toEqual(["az@[`{ äÿăă σς ßİ яё 𐐨𐐨", "AZ@[`{ ÄŸĂĂ ΣΣ ßİ ЯЁ 𐐀𐐀"])
})
