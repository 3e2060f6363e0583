import { beforeEach, expect, test } from "vitest"
import { rowsTable } from "../../data/schema/shown-table.ts"
import { typeName } from "../../data/types/type-name.ts"
import { tableElement } from "../describe/describe-elements.ts"
import { SchemaSandbox } from "../schema/testing-schema.ts"
import { keyText, shownKeyOf } from "./plan/shown-key.ts"
import { successorOf, withRefresh, withSwitched } from "./stored/versions.ts"
import { storedParts } from "./stored/dependencies.ts"

const BOTH = "SELECT x FROM a UNION ALL SELECT x FROM b"
const JOINED = "SELECT a.k, b.x FROM a JOIN b ON a.k = b.x"
const TAGGED = "SELECT x, 'a' AS kind FROM a UNION ALL SELECT x, 'b' FROM b"
const TOP = `SELECT *, rank() OVER (ORDER BY x) AS n FROM (${TAGGED}) QUALIFY n <= 3`

let sandbox: SchemaSandbox
beforeEach(() => {
  sandbox = new SchemaSandbox()
  sandbox.functions = { ...sandbox.functions, hasViewExtensions: true }
  sandbox.run("CREATE KEYSPACE ks WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}")
  sandbox.run("CREATE TYPE point (x int)")
  sandbox.run(
    "CREATE TABLE a (k int, c timeuuid, x int, d decimal, t text, s set<int>, l list<int>, p point, PRIMARY KEY (k, c))",
  )
  sandbox.run("CREATE TABLE b (id decimal PRIMARY KEY, x int, y bigint, u uuid, t ascii, s frozen<set<int>>, day date)")
})

const create = (query: string, name = "v"): unknown => sandbox.run(`CREATE MATERIALIZED VIEW ${name} AS ${query}`)

function described(name: string): string {
  const keyspace = sandbox.schema.keyspaces.get("ks")!
  return tableElement(keyspace, keyspace.tables.get(name)!).text(false)
}

function errorOf(query: string): string {
  try {
    create(query)
  } catch (error) {
    return (error as Error).message
  }
  return "accepted"
}

test.each([
  BOTH,
  `${TOP} AND x > n`,
  `${BOTH} ORDER BY x DESC LIMIT 3`,
  "(SELECT * FROM a) UNION ALL ((SELECT * FROM a q WHERE q.k > 1) UNION ALL SELECT * FROM a)",
  "SELECT k, p, s FROM a UNION ALL SELECT y + 1 AS z, NULL, NULL FROM b WHERE z > 2 OR id = 1",
  "SELECT e FROM a, UNNEST(s) AS e UNION ALL SELECT z FROM (SELECT x * 2 AS z FROM b WHERE id > 0)",
  `SELECT u.k, count(*) FROM (${BOTH}) u WHERE u.x > 0 GROUP BY u.k HAVING sum(x) > 1`,
  `SELECT sum(x) FROM (${BOTH})`,
])("DESCRIBE recreates the view, also after ALTER TABLE ADD: %s", (query) => {
  create(query)
  sandbox.run("ALTER TABLE a ADD other int")
  const text = described("v").replace("ks.v", "ks.twin")
  sandbox.run(text)
  expect(described("twin")).toBe(text)
})

test.each([
  ["x", "y", "bigint"],
  ["x", "1.5", "decimal"],
  ["1", "y", "bigint"],
  ["d", "-y", "decimal"],
  ["t", "t", "text"],
  ["c", "u", "uuid"],
  ["'2024-01-01'", "day", "date"],
  ["to_timestamp(c)", "day", "timestamp"],
  ["NULL", "NULL", "text"],
  ["s", "NULL", "set<int>"],
  ["s", "{}", "frozen<set<int>>"],
  ["s", "s", "frozen<set<int>>"],
  ["p", "NULL", "point"],
])("%s and %s make a %s", (first, second, type) => {
  create(`SELECT ${first} AS z FROM a UNION ALL SELECT ${second} FROM b`)
  expect(typeName(rowsTable(sandbox.schema.table("ks", "v")!).columnByName.get("z")!.type)).toBe(type)
})

test.each([
  "text",
  "blob",
  "boolean",
  "date",
  "time",
  "timestamp",
  "inet",
  "uuid",
  "double",
  "tuple<int, text>",
  "frozen<list<int>>",
  "frozen<map<int, int>>",
  "vector<float, 2>",
])("a key column of type %s gets a placeholder in other branches", (type) => {
  sandbox.run(`CREATE TABLE other (z ${type} PRIMARY KEY, x int)`)
  create("SELECT x FROM a UNION ALL SELECT x FROM other")
  expect(keyText(shownKeyOf(sandbox.schema.table("ks", "v")!))).toBe("PRIMARY KEY ((k, z), branch, c)")
})

test.each([
  "SELECT * FROM a UNION ALL SELECT * FROM a PRIMARY KEY (k, c)",
  "SELECT id, (decimal) 1.5 AS z FROM b UNION ALL SELECT id, 1.50 FROM b PRIMARY KEY (id, z)",
  `${`${TAGGED} UNION ALL SELECT x, 'a' FROM b`.replaceAll(/FROM \w/g, "$& WHERE x IS NOT NULL")} PRIMARY KEY (kind, x) WITH CLUSTERING ORDER BY (x DESC)`,
  "SELECT x, k, c, id FROM tagged WHERE x IS NOT NULL PRIMARY KEY (x, k, c, id)",
])("a key that rows could share is corrected: %s", (query) => {
  create(TAGGED, "tagged")
  const [, corrected = ""] = errorOf(query).split(". Try: ")
  sandbox.run(corrected)
  expect(sandbox.table("v").view?.union).toBeDefined()
})

test.each([
  [`${BOTH} UNION ALL SELECT x, y FROM b`, "(got 1, 1, 2)", BOTH],
  [
    `${BOTH} UNION ALL SELECT t FROM a`,
    "int and text in column x",
    "SELECT CAST(x AS text) FROM a UNION ALL SELECT t FROM a",
  ],
  [`${BOTH} UNION ALL SELECT 'one' FROM a`, "invalid input syntax for type int", BOTH],
  [`${BOTH} UNION ALL SELECT ? FROM a`, "Bind variables", BOTH],
  [`${BOTH} UNION ALL SELECT x FROM other.a`, "different keyspace", BOTH],
  [`${BOTH} UNION ALL SELECT NULL FROM a PRIMARY KEY (x)`, "null in branch 3", BOTH],
  [
    `SELECT * FROM (${BOTH}) PRIMARY KEY (x)`,
    "primary key columns k, id, branch, c",
    `SELECT x, k, id, branch, c FROM (${BOTH}) PRIMARY KEY (x, k, id, branch, c)`,
  ],
  [new Array(9).fill(BOTH).join(" UNION ALL "), "more than 16", new Array(8).fill(BOTH).join(" UNION ALL ")],
])("%s is refused", (query, message, alternative) => {
  create(TAGGED, "tagged")
  expect(errorOf(query)).toContain(message)
  create(alternative)
})

test.each([
  `${BOTH} GROUP BY x`,
  `${JOINED} UNION ALL SELECT k, x FROM a`,
  `(SELECT x FROM a ORDER BY x LIMIT 1) UNION ALL ${BOTH}`,
  "SELECT t, x FROM a UNION ALL SELECT NULL, count(*) FROM a GROUP BY k",
  "SELECT t, x FROM a UNION ALL (SELECT NULL, x FROM a ORDER BY x LIMIT 1)",
  "SELECT a.k FROM a JOIN tagged u ON a.k = u.x",
  `${BOTH} UNION ALL SELECT x FROM tagged`,
  "SELECT kind, count(DISTINCT x) FROM tagged GROUP BY kind",
])("%s has stages, and is described as it was written", (query) => {
  create(TAGGED, "tagged")
  create(query)
  expect(sandbox.table("v$1$result").stage).toBeDefined()
  expect(described("v")).toContain(query)
})

test("every branch keeps what it selects from", () => {
  create("SELECT x, y FROM b", "parent")
  create("SELECT x FROM (SELECT x, y FROM parent UNION ALL SELECT x, d FROM a) GROUP BY x")
  for (const statement of ["DROP TABLE a", "DROP MATERIALIZED VIEW parent", "ALTER TABLE a DROP d"])
    expect(() => sandbox.run(statement)).toThrow(/materialized view/)
  sandbox.run("DROP MATERIALIZED VIEW v")
  expect([...sandbox.schema.keyspaces.get("ks")!.tables.keys()]).toEqual(["a", "b", "parent"])
})

test("ALTER TYPE reaches a column that only a later branch stores", () => {
  create("SELECT NULL AS p FROM b UNION ALL SELECT p FROM a")
  sandbox.run("ALTER TYPE point ADD y int")
  const { schema } = sandbox
  expect(rowsTable(schema.table("ks", "v")!).columnByName.get("p")!.type).toEqual(
    schema.table("ks", "a")!.columnByName.get("p")!.type,
  )
})

test("a mask in any branch covers the column, also in views on the union", () => {
  sandbox.functions = { ...sandbox.functions, hasColumnMasks: true }
  create(BOTH)
  create("SELECT sum(x) FROM v", "total")
  for (const [table, change, mask] of [
    ["b", "MASKED WITH mask_replace(1)", "mask_replace"],
    ["a", "MASKED WITH mask_replace(2)", "mask_null"],
    ["b", "DROP MASKED", "mask_replace"],
    ["a", "DROP MASKED", undefined],
  ]) {
    sandbox.run(`ALTER TABLE ${table} ALTER x ${change}`)
    for (const name of ["v", "total"])
      expect(rowsTable(sandbox.schema.table("ks", name)!).columnByName.get("x")!.mask?.name).toBe(mask)
  }
})

test("a rebuild redirects the parts, and the views on them", () => {
  create(`${BOTH} UNION ALL SELECT x FROM a`)
  create("SELECT * FROM v", "child")
  const [pending] = withRefresh({ ...sandbox.descriptor, nextTableId: 2000 }, sandbox.table("v"), 0).keyspaces
  const ids = [2000, 2001, 2002]
  const switched = withSwitched(pending!, successorOf(pending!, sandbox.table("v"))!)
  sandbox.descriptor = { keyspaces: [switched], nextTableId: 2003 }
  expect(storedParts(switched, sandbox.table("v")).map(({ id }) => id)).toEqual(ids)
  expect(storedParts(switched, sandbox.table("child")).map(({ view }) => view?.written?.from)).toEqual(ids)
})
