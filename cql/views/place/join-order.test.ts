import { expect, test } from "vitest"
import { joinCql } from "../../../data/views/join-sides.ts"
import { shownTable } from "../../../data/schema/shown-table.ts"
import { SchemaSandbox } from "../../schema/testing-schema.ts"

const WHERE = "WHERE l.item = i.id AND i.maker = m.id"
const ORDERS = ["l, i, m", "l, m, i", "i, l, m", "i, m, l", "m, l, i", "m, i, l"]

function withView(query: string): SchemaSandbox {
  const sandbox = new SchemaSandbox()
  sandbox.functions = { ...sandbox.functions, hasViewExtensions: true }
  sandbox.run("CREATE KEYSPACE ks WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}")
  sandbox.run("CREATE TABLE l (line int PRIMARY KEY, item int, units int)")
  sandbox.run("CREATE TABLE i (id int PRIMARY KEY, maker int, price int, tags set<int>)")
  sandbox.run("CREATE TABLE m (id int PRIMARY KEY, land text)")
  sandbox.run(`CREATE MATERIALIZED VIEW v AS ${query}`)
  return sandbox
}

/** The ON and WHERE of each stored join. */
function joinsOf(query: string): string[] {
  const tables = withView(query).descriptor.keyspaces[0]!.tables.toSorted((a, b) => a.id - b.id)
  return tables.flatMap(({ view }) => (view?.join ? `${joinCql(view.join).split(" ON ")[1]}; ${view.whereClause}` : []))
}

test.for(ORDERS)("lookups are joined first, under groups and under their subquery: %s", (from) => {
  const expected = ["i.maker = m.id; ", "l.item = i_m.id; "]
  expect(joinsOf(`SELECT max(units + price) FROM ${from} ${WHERE} GROUP BY land`)).toEqual(expected)
  expect(joinsOf(`SELECT max(units) FROM (SELECT units, land FROM ${from} ${WHERE}) q GROUP BY land`)).toEqual(expected)
})

test.for([
  `SELECT line, land FROM l, i, m ${WHERE}`,
  `SELECT line, land FROM l, i, m ${WHERE} ORDER BY land LIMIT 3`,
  `SELECT array_agg(units) FROM l, i, m ${WHERE} GROUP BY land`,
  `SELECT array_agg(units) FROM (SELECT units, land FROM l, i, m ${WHERE}) q GROUP BY land`,
])("the order of FROM stays where clients can see it: %s", (query) => {
  expect(joinsOf(query)[0]).toBe("l.item = i.id; ")
})

test("an OR gives up its common key and each table's filter, but no condition that can fail", () => {
  const branches = "item = id AND units = 1 AND 6 / price = 2 OR id = item AND units = 2 AND 6 / price = 2"
  expect(joinsOf(`SELECT count(*) FROM i, l WHERE ${branches}`)[0]?.replaceAll(/[()]/g, "")).toBe(
    "l.item = i.id; l.units = 1 OR l.units = 2 AND l.units = 1 AND 6 / i.price = 2 OR l.units = 2 AND 6 / i.price = 2",
  )
})

test("the last join is stored only if the view keeps its columns", () => {
  const unsold = "FROM i WHERE NOT EXISTS (SELECT 1 FROM l WHERE item = id)"
  expect(withView(`SELECT id, price ${unsold}`).table("v").view?.join).toBeUndefined()
  const { schema } = withView(`SELECT id, tags ${unsold}`)
  const [view, table] = ["v", "i"].map((name) => shownTable(schema.table("ks", name)!).columnByName.get("tags")?.type)
  expect(view).toEqual(table)
})

test.for([
  "SELECT id FROM i LEFT JOIN l ON item = id WHERE line IS NULL",
  "SELECT id, sum(units) FROM i JOIN l ON item = id GROUP BY id",
  "SELECT line FROM l JOIN i ON item = id WHERE price > 3",
])("a join that needs no stage gets none, so it can become synchronous: %s", (query) => {
  expect(() => withView(query).run("ALTER MATERIALIZED VIEW v WITH synchronous_updates = true")).not.toThrow()
})
