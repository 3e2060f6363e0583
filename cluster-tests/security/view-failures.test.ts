// The error of a failing expression names its view and its text, and its row only for a client who may read that row.
import { expect, test } from "vitest"
import { type SecuredNode, securedNode } from "../simulated/secured-node.ts"

const CAUSE = "division by zero (division_by_zero)"
const REMEDY = "To get null instead, write the divisor as nullif(divisor, 0)"

async function withView(query: string, options = "", mask = ""): Promise<SecuredNode> {
  const node = await securedNode({}, { hasColumnMasks: true, hasViewExtensions: true })
  await node.prepareWith(
    `CREATE TABLE ks.t (id int PRIMARY KEY, g text, a int, b int ${mask})`,
    "INSERT INTO ks.t (id, g, a, b) VALUES (1, 'x', 2000000000, 1)",
    "INSERT INTO ks.t (id, g, a, b) VALUES (7, 'x', 1, 0)",
    `CREATE MATERIALIZED VIEW ks.v AS ${query}${options}`,
    "WAIT FOR VIEW ks.v",
  )
  return node
}

function errorOf(node: SecuredNode, role: string, query = "SELECT * FROM ks.v"): Promise<string> {
  return node.ask(role, query).then(
    () => "no error",
    ({ message }: Error) => message,
  )
}

const inView = (expression: string, row = ""): string =>
  `${CAUSE} in ${expression} of materialized view ks.v${row && `, for the row with ${row}`}. ${REMEDY}`

test.for([
  ["SELECT id, coalesce(1 + a / b, 3) FROM ks.t", inView("a / b", "id = 7")],
  ["SELECT id, CASE WHEN b != 0 THEN a / b ELSE a % b END AS q FROM ks.t", inView("a % b", "id = 7")],
  ["SELECT id FROM ks.t WHERE a / b > 1", inView("a / b", "id = 7")],
  ["SELECT id, a / b AS q FROM ks.t PRIMARY KEY (q, id)", inView("a / b", "id = 7")],
  ["SELECT g, sum(a / b) FROM ks.t GROUP BY g", inView("a / b", "id = 7")],
  ["SELECT g, max(a) / min(b) AS q FROM ks.t GROUP BY g", inView("max(a) / min(b)")],
  ["SELECT id, sum(a / b) OVER (ORDER BY id) FROM ks.t", inView("sum(a / b)")],
  ["SELECT l.id, l.a / r.b AS q FROM ks.t l JOIN ks.t r ON l.id = r.id", inView("l.a / r.b", "id = 7")],
  ["SELECT q, count(*) FROM (SELECT g, sum(a / b) AS q FROM ks.t GROUP BY g) s GROUP BY q", inView("a / b", "g = 'x'")],
  [
    "SELECT id, a + a AS q FROM ks.t",
    "int out of range (numeric_value_out_of_range) in a + a of materialized view ks.v, for the row with id = 1. " +
      "Use a wider type, such as bigint or decimal",
  ],
] as const)("%s", async ([query, message]) => {
  expect(await errorOf(await withView(query), "cassandra")).toBe(message)
})

test("totals name the expression", async () => {
  const node = await withView("SELECT g, sum(a / b) FROM ks.t GROUP BY g", " WITH aggregation = 'totals'")
  expect(await errorOf(node, "cassandra")).toBe(inView("a / b"))
})

test("a preview has no view, and a query's own expression is not the view's", async () => {
  const node = await withView("SELECT id, a, b FROM ks.t")
  const preview = "PREVIEW SELECT id, a / b FROM ks.t"
  expect(await errorOf(node, "cassandra", preview)).toBe(`${CAUSE} in a / b, for the row with id = 7. ${REMEDY}`)
  expect(await errorOf(node, "cassandra", "SELECT a / b FROM ks.v")).toBe(CAUSE)
})

const QUERIES = ["SELECT * FROM ks.v", "SELECT count(*) FROM (SELECT DISTINCT q FROM ks.v) s"]

test("a grant on a definer view does not reveal the row", async () => {
  const node = await withView("SELECT g, sum(a / b) AS q FROM ks.t GROUP BY g", " WITH security = 'definer'")
  await node.prepareWith("GRANT SELECT ON ks.v TO u")
  for (const query of QUERIES) expect(await errorOf(node, "u", query)).toBe(inView("a / b"))
  await node.prepareWith("GRANT SELECT ON ks.t TO u")
  for (const query of QUERIES) expect(await errorOf(node, "u", query)).toBe(inView("a / b", "id = 7"))
})

test("the row would reveal that its masked divisor is 0", async () => {
  const node = await withView("SELECT id, a AS q FROM ks.t WHERE a / b > 0", "", "MASKED WITH DEFAULT")
  await node.prepareWith("GRANT SELECT ON ks.t TO u", "GRANT SELECT_MASKED ON ks.t TO u")
  for (const query of QUERIES) expect(await errorOf(node, "u", query)).toBe(inView("a / b"))
  await node.prepareWith("GRANT UNMASK ON KEYSPACE ks TO u")
  for (const query of QUERIES) expect(await errorOf(node, "u", query)).toBe(inView("a / b", "id = 7"))
})

test("an omitted row is named under the same conditions", async () => {
  const query = "SELECT g, count(DISTINCT repeat('x', 70000 * b)) AS q FROM ks.t GROUP BY g"
  const node = await withView(query, " WITH security = 'definer'")
  await node.prepareWith("GRANT SELECT ON ks.v TO u")
  for (const each of QUERIES) expect(await errorOf(node, "u", each)).toContain("ks.v cannot hold a row of")
  await node.prepareWith("GRANT SELECT ON ks.t TO u")
  for (const each of QUERIES) expect(await errorOf(node, "u", each)).toContain("cannot hold the row with id = 1")
  await node.prepareWith("ALTER TABLE ks.t ALTER id MASKED WITH DEFAULT")
  for (const each of QUERIES) expect(await errorOf(node, "u", each)).toContain("ks.v cannot hold a row of")
})
