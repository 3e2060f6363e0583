import { expect, test } from "vitest"
import { SchemaSandbox } from "../schema/testing-schema.ts"

const SUMS = "(SELECT sum(n) AS t FROM o GROUP BY customer)"
const BOTH = "(SELECT n AS t FROM o UNION ALL SELECT customer FROM o)"

function create(query: string): void {
  const sandbox = new SchemaSandbox()
  sandbox.functions = { ...sandbox.functions, hasViewExtensions: true }
  sandbox.run("CREATE KEYSPACE ks WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}")
  sandbox.run("CREATE TABLE o (id int PRIMARY KEY, customer int, n int)")
  sandbox.run("CREATE TABLE c (id int PRIMARY KEY, name text)")
  sandbox.run(`CREATE MATERIALIZED VIEW v AS ${query}`)
}

test.each([
  `SELECT t AS customer FROM ${SUMS} WHERE customer > 3`,
  `SELECT t AS customer FROM (SELECT * FROM ${SUMS}) WHERE customer + 1 > 3`,
  `SELECT * FROM (SELECT t AS customer FROM ${SUMS} WHERE customer > 3)`,
  `SELECT t AS customer FROM ${SUMS} ORDER BY -customer LIMIT 1`,
  `SELECT t AS customer FROM ${SUMS} QUALIFY rank() OVER (ORDER BY customer) = 1`,
  `SELECT t AS customer FROM (SELECT * FROM ${SUMS} ORDER BY t LIMIT 5) ORDER BY -customer LIMIT 1`,
  `SELECT t AS customer FROM ${SUMS} s JOIN c ON c.id = s.t WHERE customer > 3`,
  `SELECT t AS customer FROM c JOIN ${SUMS} s ON c.id = customer`,
  "SELECT t AS scope FROM (SELECT max(name) AS t FROM c) WHERE scope = 'a'",
  `SELECT t AS id FROM ${BOTH} WHERE id > 3`,
  `SELECT t AS branch FROM ${BOTH} ORDER BY -branch LIMIT 1`,
])("refuses %s", (query) => {
  expect(() => create(query)).toThrow("a key column that the subquery does not select")
})

test.each([
  `SELECT t AS customer FROM ${SUMS} WHERE t > 3`,
  `SELECT t AS customer FROM ${SUMS} ORDER BY customer LIMIT 1`,
  `SELECT customer.name AS customer FROM ${SUMS} s JOIN c customer ON customer.id = s.t`,
  "SELECT t AS customer FROM (SELECT o.customer, sum(n) AS t FROM o GROUP BY 1) WHERE customer > 3",
  "SELECT n AS id FROM (SELECT * FROM o UNION ALL SELECT * FROM o) WHERE id > 3",
])("accepts %s", (query) => {
  expect(() => create(query)).not.toThrow()
})
