import { beforeEach, expect, test } from "vitest"
import { SchemaSandbox } from "../../schema/testing-schema.ts"

let sandbox: SchemaSandbox
beforeEach(() => {
  sandbox = new SchemaSandbox()
  sandbox.functions = { ...sandbox.functions, hasViewExtensions: true }
  sandbox.run("CREATE KEYSPACE ks WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}")
  sandbox.run("CREATE TABLE t (id int PRIMARY KEY, k int, v int)")
})

const create = (query: string): unknown => sandbox.run(`CREATE MATERIALIZED VIEW m AS ${query}`)

test.each([
  ["SELECT 1 AS one FROM t HAVING true", "HAVING needs GROUP BY or an aggregate"],
  ["SELECT 1 AS one FROM t a JOIN t b ON a.k = b.id HAVING 1 > 0", "HAVING needs GROUP BY or an aggregate"],
  [
    "SELECT k, rank() OVER (ORDER BY k) AS n FROM t GROUP BY k HAVING n > 1 QUALIFY n < 3",
    "HAVING applies before rows are ranked",
  ],
  ["SELECT k, writetime(v) FROM t GROUP BY k", "v must be in the GROUP BY"],
])("%s is refused", (query, message) => {
  expect(() => create(query)).toThrow(message)
})

test("the groups determine the timestamp of a column that they determine", () => {
  create("SELECT id, writetime(v) AS at, count(*) FROM t GROUP BY id")
  expect(sandbox.table("m").view?.groups?.selectors).toContain("min(writetime(v))")
})
