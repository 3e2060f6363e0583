import { beforeEach, expect, test } from "vitest"
import { parseStatement } from "../language/parse.ts"
import { SchemaSandbox } from "../schema/testing-schema.ts"
import { createView } from "../schema/view.ts"

const list = (count, item, separator = ", ") => Array.from({ length: count }, (_, at) => item(at)).join(separator)
const columns = (count) => `SELECT id, ${list(count, (at) => `v + ${at} AS c${at}`)} FROM t`

let sandbox
beforeEach(() => {
  sandbox = new SchemaSandbox()
  sandbox.functions = { ...sandbox.functions, hasViewExtensions: true }
  sandbox.run("CREATE KEYSPACE ks WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}")
  sandbox.run("CREATE TABLE t (id int PRIMARY KEY, v int)")
})

const create = (query) => sandbox.run(`CREATE MATERIALIZED VIEW m AS ${query}`)

test.each([
  ["ORs", `SELECT * FROM t WHERE ${list(50_000, (at) => `v = ${at}`, " OR ")}`],
  ["CASE branches", `SELECT CASE ${list(20_000, (at) => `WHEN v = ${at} THEN ${at}`, " ")} END AS c FROM t`],
  ["columns", columns(4000)],
  ["uses of WITH", `WITH w AS (${columns(1000)}) ${list(4, () => "SELECT id FROM w", " UNION ALL ")}`],
])("too many %s are refused by their count", (_, query) => {
  expect(() => create(query)).toThrow("cannot have more than 10000 names, constants and operators")
})

test.each([
  ["terms in GROUP BY", (count) => `SELECT count(*) FROM t GROUP BY ${list(count, (at) => `id + ${at}`)}`],
  [
    "terms in DISTINCT ON and ORDER BY",
    (count) => `SELECT id FROM t ORDER BY ${list(count, (at) => `id + ${at}`)} LIMIT 1`,
  ],
  [
    "terms in OVER",
    (count) => `SELECT id FROM t QUALIFY rank() OVER (ORDER BY ${list(count, (at) => `id + ${at}`)}) = 1`,
  ],
  [
    "conditions",
    (count) =>
      `SELECT a.id FROM t a JOIN t b ON ${list(count, (at) => (at === 0 ? "a.id = b.id" : `a.id != b.id + ${at}`), " AND ")}`,
  ],
])("a view can have 200 %s", (what, query) => {
  expect(() => create(query(201))).toThrow(`cannot have more than 200 ${what}`)
  create(query(200))
})

test("the text of a stored view beyond the limits still protects its meaning", () => {
  const inner = `SELECT id, count(*) AS n FROM t WHERE v IN (${list(11_000, String)}) GROUP BY id`
  const text = `CREATE MATERIALIZED VIEW m AS SELECT s.id, n FROM (${inner}) s JOIN t ON t.id = s.id`
  const { schema, descriptor, functions } = sandbox
  const transform = createView(
    parseStatement(text, () => true),
    "ks",
    functions,
  )
  sandbox.descriptor = transform(schema, descriptor, 0, () => "00000000-0000-4000-8000-000000000000").next
  sandbox.run("ALTER TABLE t ADD n int")
  expect(sandbox.table("m").view?.queryText).toContain("SELECT s.id, s.n FROM")
  sandbox.run("ALTER TABLE t ADD other int")
})

const LONG = `coalesce(${list(1000, () => "v")}) AS x`
const uses = (count, separator) => list(count, (at) => `x + ${at} = 0`, separator)

test.each([
  ["an alias in the select list", (count) => `SELECT id, ${LONG}, ${uses(count, ", ")} FROM t`],
  ["an alias in WHERE", (count) => `SELECT id, ${LONG} FROM t WHERE ${uses(count, " AND ")}`],
  ["a column of a subquery", (count) => `SELECT id, ${uses(count, ", ")} FROM (SELECT id, ${LONG} FROM t)`],
])("the uses of %s count by its length", (_, query) => {
  expect(() => create(query(100))).toThrow("cannot expand to more than 250000 characters")
  create(query(2))
})
