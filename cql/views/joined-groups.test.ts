import { beforeEach, expect, test } from "vitest"
import { unwrappedName } from "../../data/schema/logical-columns.ts"
import { shownTable } from "../../data/schema/shown-table.ts"
import { lookupIn } from "../../data/views/stages.ts"
import { createViewText } from "../describe/create-text-views.ts"
import { SchemaSandbox } from "../schema/testing-schema.ts"

const JOIN = "FROM c JOIN o ON o.customer = c.id"
const LEFT = "FROM c LEFT JOIN o ON o.customer = c.id"
const LOOKUP = "FROM o LEFT JOIN c ON o.customer = c.id"
const COUNTED = `SELECT count(*) ${JOIN} GROUP BY c.id`
const BEST = `SELECT DISTINCT ON (c.id) name ${JOIN} ORDER BY c.id, total DESC`
const RANK = "rank() OVER (PARTITION BY c.id ORDER BY o.total DESC)"

let sandbox: SchemaSandbox
beforeEach(() => {
  sandbox = new SchemaSandbox()
  sandbox.functions = { ...sandbox.functions, hasViewExtensions: true, hasColumnMasks: true }
  sandbox.run("CREATE KEYSPACE ks WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}")
  sandbox.run("CREATE TYPE place (city text)")
  sandbox.run("CREATE TABLE c (id int PRIMARY KEY, name text, rate int, tags set<text>, home place)")
  sandbox.run("CREATE TABLE o (k decimal, id int, customer int, total int, price decimal, PRIMARY KEY (k, id))")
})

const create = (query: string): unknown => sandbox.run(`CREATE MATERIALIZED VIEW v AS ${query}`)

function described(name: string): string {
  const view = sandbox.schema.table("ks", name)!
  return createViewText(view, lookupIn(sandbox.schema), false).replace("ks.v", "ks.twin")
}

test.each([
  [`SELECT c.id, c.name, count(o.id), sum(total) ${LEFT} GROUP BY c.name, c.id`, "id"],
  [`SELECT tags, home.city, rate + sum(total) AS due ${JOIN} GROUP BY customer HAVING due * 2 > rate`, "customer"],
  [`SELECT total % 2 AS c, max(o.id) AS "o.id" ${JOIN} GROUP BY 1, c.id HAVING c IN (0, 1) AND "o.id" > 1`, "c id"],
  [`${COUNTED}, price WITH CLUSTERING ORDER BY (price DESC)`, "id price"],
  [`${COUNTED}, price, CAST(price AS text)`, "id price cast_price_as_text"],
  [`${COUNTED}, name PRIMARY KEY (c.id, name)`, "id name"],
  [`SELECT name, count(*) ${LOOKUP} GROUP BY customer, c.id`, "customer id"],
  [`SELECT count(*) ${JOIN} AND total = rate GROUP BY c.id`, "id"],
  [`SELECT DISTINCT c.id, name, total ${JOIN}`, "id total"],
  [BEST, "id total k o_id"],
  [`SELECT c.*, price FROM c, o WHERE customer = c.id QUALIFY ${RANK} = 1`, "id total k o_id"],
  [
    `SELECT ${RANK} AS price, ${RANK} + o.id + rate AS m ${JOIN} QUALIFY ${RANK} < 3 AND o.id > customer`,
    "c_id total k id",
  ],
  [`SELECT DISTINCT ON (name, customer) tags ${JOIN} ORDER BY rate`, "customer k id"],
  [`SELECT x FROM (SELECT total * rate AS x ${JOIN}) q WHERE q.x > 1`, "id k o_id"],
])("the key is derived, and DESCRIBE recreates the view: %s", (query, key) => {
  create(query)
  const { partitionKey, clustering } = shownTable(sandbox.schema.table("ks", "v")!)
  expect([...partitionKey, ...clustering].map(({ name }) => unwrappedName(name)).join(" ")).toBe(key)
  expect(sandbox.table("v").view!.needsSqlViews).toBe(true)
  sandbox.run(described("v"))
  expect(described("twin")).toBe(described("v"))
})

test.each([
  [`${COUNTED} HAVING total > 1`, "o.total must be in the GROUP BY", `${COUNTED}, total HAVING total > 1`],
  [
    `SELECT name ${LOOKUP} AND total > rate GROUP BY customer`,
    "c.name must be in the GROUP BY",
    `SELECT max(name) ${LOOKUP} AND total > rate GROUP BY customer`,
  ],
  [`${COUNTED}, total PRIMARY KEY (id)`, "columns of its GROUP BY", `${COUNTED}, total`],
  [`${COUNTED}, 1`, "Aggregate functions", COUNTED],
  [`${COUNTED}, 2`, "position 2", COUNTED],
  [`${COUNTED} HAVING count(*) > ?`, "Bind variables", COUNTED],
  [`SELECT o.* ${JOIN} GROUP BY c.id`, "o.k must be in", `SELECT c.*, count(*) ${JOIN} GROUP BY c.id`],
  [`${BEST}, lowr(name)`, "lowr", BEST],
  [`${BEST} PRIMARY KEY (c.id, k, o.id)`, "remove the clause", `${BEST} PRIMARY KEY (c.id, total, k, o.id)`],
])("refused, with an alternative that works: %s", (query, message, alternative) => {
  expect(() => create(query)).toThrow(message)
  create(alternative)
})

test.each([
  `${COUNTED} HAVING max(price) > 1 AND home.city = 'a'`,
  `SELECT name ${JOIN} QUALIFY ${RANK} = 1 AND price > 1 AND home.city = 'a'`,
])("unselected inputs cannot be dropped or renamed: %s", (query) => {
  create(query)
  expect(() => sandbox.run("ALTER TABLE o DROP price")).toThrow("materialized view")
  expect(() => sandbox.run("ALTER TYPE place RENAME city TO town")).toThrow("materialized view")
})

test("the rank is masked if a column that it depends on is", () => {
  create(`SELECT name, rate, ${RANK} AS n, n + 1 AS next ${JOIN} QUALIFY n < 3`)
  sandbox.run("ALTER TABLE o ALTER total MASKED WITH DEFAULT")
  sandbox.run("ALTER TABLE c ALTER rate MASKED WITH DEFAULT")
  const { columns } = shownTable(sandbox.schema.table("ks", "v")!)
  expect(columns.flatMap(({ name, mask }) => (mask === undefined ? [] : unwrappedName(name)))).toEqual([
    "total",
    "n",
    "next",
    "rate",
  ])
})
