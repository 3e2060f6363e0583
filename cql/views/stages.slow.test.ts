import { beforeEach, expect, test } from "vitest"
import { shownTable } from "../../data/schema/shown-table.ts"
import { lookupIn } from "../../data/views/stages.ts"
import { createViewText } from "../describe/create-text-views.ts"
import { SchemaSandbox } from "../schema/testing-schema.ts"

const SOLD = "FROM o JOIN p ON o.product = p.id"
const STAR = `${SOLD} JOIN c ON o.customer = c.id`

let sandbox: SchemaSandbox
beforeEach(() => {
  sandbox = new SchemaSandbox()
  sandbox.functions = { ...sandbox.functions, hasViewExtensions: true }
  sandbox.run("CREATE KEYSPACE ks WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}")
  sandbox.run("CREATE TABLE o (id int PRIMARY KEY, product int, customer int, n int, x double)")
  sandbox.run("CREATE TABLE p (id int PRIMARY KEY, category text, price decimal, maker int)")
  sandbox.run("CREATE TABLE c (id int PRIMARY KEY, name text)")
})

const create = (query: string): ReturnType<SchemaSandbox["run"]> =>
  sandbox.run(`CREATE MATERIALIZED VIEW v AS ${query}`)

function described(): string {
  const view = sandbox.schema.tableById(sandbox.table("v").id)!
  return createViewText(view, lookupIn(sandbox.schema), false)
}

test.each(["count(*)", "sum(x)", "avg(n)", "stddev(x)", "sum(n * price)", "sum(price)", "max_by(x, n)", "min(price)"])(
  "facts are aggregated before the join for %s",
  (aggregate) => {
    create(`SELECT category, ${aggregate} ${SOLD} WHERE n > 0 GROUP BY category`)
    const { view } = sandbox.table("v$1")
    expect([view?.baseTable, view?.join, view?.groups?.columns[0]?.name]).toEqual([
      sandbox.table("o").id,
      undefined,
      "product",
    ])
  },
)

test.each([
  `SELECT category, name, avg(x) ${STAR} GROUP BY category, name`,
  `SELECT name, category ${STAR}`,
  `SELECT o.id, name, category ${STAR} PRIMARY KEY (id, customer, product)`,
  `SELECT category ${SOLD} GROUP BY category ORDER BY sum(x) DESC LIMIT 3`,
  "SELECT n, count(*) FROM (SELECT n, rank() OVER (ORDER BY x) AS r FROM o) s WHERE s.r < 9 GROUP BY n",
  "SELECT * FROM (SELECT n, x FROM o ORDER BY n LIMIT 9) ORDER BY x LIMIT 3",
  "SELECT o.id, s.name FROM o LEFT JOIN (SELECT p.id, c.name FROM p LEFT JOIN c ON p.maker = c.id) s ON o.product = s.id",
])("DESCRIBE prints the query, and recreates the view: %s", (query) => {
  create(query)
  const text = described()
  expect(text).toContain(query)
  // CLUSTERING ORDER BY names the wrapper of a key column that can be null.
  expect(text.replaceAll("$key", "")).not.toContain("$")
  sandbox.run("DROP MATERIALIZED VIEW v")
  sandbox.run(text)
  expect(described()).toBe(text)
})

test.each([
  `SELECT o.*, name, category ${STAR}`,
  `SELECT o.*, category ${SOLD} ORDER BY x LIMIT 3`,
  `SELECT n * 2 AS twice, o.*, name ${STAR}`,
  "SELECT*FROM(SELECT*FROM o ORDER BY n LIMIT 9) ORDER BY x LIMIT 3",
  "SELECT * FROM (SELECT DISTINCT ON (customer) *, n FROM o ORDER BY customer, n) ORDER BY x LIMIT 3",
  "SELECT * FROM o JOIN (SELECT product, count(*) AS sales FROM o GROUP BY product) s USING (product)",
  "SELECT s.*, name FROM (SELECT * FROM o WHERE n > 0) s JOIN c ON s.customer = c.id",
  "SELECT s.*, name FROM (SELECT *, n FROM o) s JOIN c ON s.customer = c.id",
  "SELECT * FROM (SELECT * FROM o UNION ALL SELECT * FROM o ORDER BY n LIMIT 9) ORDER BY x LIMIT 3",
  "SELECT s.*, name FROM (SELECT * FROM o, UNNEST(tags) AS tag) s JOIN c ON s.tag = c.id",
])("DESCRIBE recreates the same columns after ALTER TABLE ADD: %s", (query) => {
  const columns = (): string[] =>
    shownTable(sandbox.schema.tableById(sandbox.table("v").id)!).columns.map(({ name, kind }) => `${name} ${kind}`)
  sandbox.run('ALTER TABLE o ADD (tags frozen<set<int>>, "case" int, "Odd, *" int)')
  create(query)
  const before = columns()
  sandbox.run("ALTER TABLE o ADD later int")
  const text = described()
  sandbox.run("DROP MATERIALIZED VIEW v")
  expect(sandbox.descriptor.keyspaces[0]?.tables).toHaveLength(3)
  sandbox.run(text)
  expect(columns()).toEqual(before)
})

test.each([
  [`SELECT category, count(*) ${SOLD} GROUP BY category`, "ADD category text", "GROUP BY p.category"],
  [`SELECT n + 1 AS m ${SOLD} QUALIFY rank() OVER (ORDER BY m) < 3`, "ADD m int", "ORDER BY n + 1"],
])("%s is spelled out for %s", (query, change, text) => {
  create(query)
  sandbox.run(`ALTER TABLE o ${change}`)
  expect(described()).toContain(text)
})

test.each([
  [`SELECT name FROM (SELECT id, customer FROM (SELECT * FROM o)) s JOIN c ON s.customer = c.id`, "DROP x", "view"],
  [`SELECT category, count(*) ${SOLD} GROUP BY category`, "RENAME id TO k", "Cannot rename column id"],
])("%s prevents %s", (query, change, message) => {
  create(query)
  sandbox.run("ALTER TABLE o ADD unrelated int")
  expect(() => sandbox.run(`ALTER TABLE o ${change}`)).toThrow(message)
})

test.each([
  ["ORDER BY o.customer LIMIT 2", "buyer"],
  ["QUALIFY rank() OVER (ORDER BY customer) < 3", "buyer"],
  ["ORDER BY customer LIMIT 2", "customer"],
])("where an alias is named like a column, %s ranks by %s", (clause, column) => {
  create(`SELECT customer AS buyer, sum(n) AS customer FROM o GROUP BY buyer ${clause}`)
  expect(sandbox.schema.tableById(sandbox.table("v").id)?.clustering[0]?.name).toBe(`${column}$key`)
})

test.each([
  [`SELECT category, x, count(*) ${SOLD} GROUP BY category`, "o.x must be in the GROUP BY"],
  [`SELECT category, sum(nope) ${SOLD} GROUP BY category`, "Undefined column name nope"],
  [`SELECT n, "sum$merge"(0x00, x) FROM o GROUP BY n`, "Unknown function"],
  [`SELECT * FROM (SELECT n FROM o GROUP BY n HAVING "sum$merge"(0x00, x) > 0)`, "Unknown function"],
])("%s is refused", (query, message) => {
  expect(() => create(query)).toThrow(message)
})

test("a cheaper plan is given up if it needs too many stages", () => {
  const total = (at: number): string => `(SELECT p.id, sum(n + ${at}) AS n ${SOLD} GROUP BY p.id) q${at}`
  const join = (at: number): string => `JOIN ${total(at)} ON q${at}.id = c.id`
  const branch = (at: number): string => `SELECT name FROM c ${join(at)} ${join(at + 20)} ${join(at + 40)}`
  const union = (count: number): string => Array.from({ length: count }, (_, at) => branch(at)).join(" UNION ALL ")
  const stages = (): number => sandbox.descriptor.keyspaces[0]!.tables.filter(({ stage }) => stage !== undefined).length
  create(union(11))
  expect(stages()).toBe(77)
  sandbox.run("DROP MATERIALIZED VIEW v")
  create(union(12))
  expect(stages()).toBe(48)
})

test("unnesting a stage warns that large collections are left out, because no write to a table is rejected", () => {
  sandbox.run("ALTER TABLE p ADD tags set<text>")
  expect(create("SELECT id, tag FROM (SELECT id, tags FROM p), UNNEST(tags) AS tag").warnings).toEqual([
    expect.stringContaining("1000 elements and 64 KiB: it is frozen in a stage, and larger values are left out"),
  ])
})

test.each([
  ["SELECT product, n, count(*) FROM o GROUP BY product, n", "(n ASC)"],
  [
    `SELECT o.customer, c.name, o.id, p.id AS item FROM o JOIN c ON o.customer = c.id
      JOIN (SELECT name, count(*) FROM c GROUP BY name) s ON s.name = c.name JOIN p ON p.maker = o.customer
      PRIMARY KEY (customer, name, id, item)`,
    "(name ASC",
  ],
])("DESCRIBE orders by the user's columns: %s", (query, order) => {
  create(query)
  const text = described()
  expect(text).toContain(`CLUSTERING ORDER BY ${order}`)
  sandbox.run("DROP MATERIALIZED VIEW v")
  sandbox.run(text)
  expect(described()).toBe(text)
})
