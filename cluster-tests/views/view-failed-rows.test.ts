// Tests the metric that counts rows for which an expression in a view's key or its WHERE clause failed.
import { expect, test } from "vitest"
import { ViewSession } from "../simulated/view-session.ts"

const METRIC = "expression_failures_total"
const SELECT = "CREATE MATERIALIZED VIEW k.v AS SELECT p, b / a AS ratio"
const FROM = "FROM k.t WHERE a IS NOT NULL AND b IS NOT NULL"

test.each([
  ["key", `${SELECT} ${FROM} PRIMARY KEY (ratio, p)`],
  ["WHERE", `${SELECT} FROM k.t WHERE ratio >= 0 PRIMARY KEY (p)`],
  ["GROUP BY", `CREATE MATERIALIZED VIEW k.v AS SELECT b / a AS ratio, count(*) ${FROM} GROUP BY ratio`],
])("builds and writes count each row once for a failure in the %s", async (_, definition) => {
  // Two of the ten rows have a = 0.
  const session = await ViewSession.start(10, { nodes: 1 }, 1)
  await session.run(definition)
  await session.run("WAIT FOR VIEW k.v")
  expect(session.metric(1, METRIC)).toEqual([2])

  await session.run("INSERT INTO k.t (p, a, b) VALUES (20, 0, 1)")
  await session.run("UPDATE k.t SET a = 0 WHERE p = 1")
  expect(session.metric(1, METRIC)).toEqual([4])

  // Rows that stop failing, and rows with a null operand, do not count as failures.
  await session.run("UPDATE k.t SET a = 1 WHERE p = 0")
  await session.run("DELETE FROM k.t WHERE p = 5")
  await session.run("INSERT INTO k.t (p, b) VALUES (21, 1)")
  expect(session.metric(1, METRIC)).toEqual([4])
})

test("a refresh counts the failing rows of an on-demand view", async () => {
  const session = await ViewSession.start(0, { nodes: 1 }, 1)
  await session.run(`${SELECT} ${FROM} PRIMARY KEY (ratio, p) WITH refresh = 'on_demand'`)
  await session.run("WAIT FOR VIEW k.v")
  await session.run("INSERT INTO k.t (p, a, b) VALUES (1, 0, 1)")
  expect(session.metric(1, METRIC)).toEqual([0])
  await session.run("REFRESH MATERIALIZED VIEW k.v")
  expect(session.metric(1, METRIC)).toEqual([1])
})
