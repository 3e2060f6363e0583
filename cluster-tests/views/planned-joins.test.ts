import { expect, test } from "vitest"
import { ViewSession } from "../simulated/view-session.ts"

test.for([
  "SELECT u.id AS k, sum(4 / t.b) AS n FROM k.t JOIN k.u ON t.b >= u.low GROUP BY u.id",
  "SELECT x.a AS k, sum(u.low * 4) AS n FROM k.t x JOIN k.t y ON x.a = y.p AND x.b < 2 * y.b JOIN k.u ON y.c = u.id AND u.low / y.b > 0 GROUP BY x.a",
])("a plan raises no error for a row that a join excludes: %s", async (query) => {
  const session = await ViewSession.start(2, { nodes: 1 }, 1)
  for (const text of [
    "CREATE TABLE k.u (id int PRIMARY KEY, low int)",
    "INSERT INTO k.u (id, low) VALUES (1, 1)",
    "ALTER TABLE k.t ADD c int",
    "UPDATE k.t SET c = 1 WHERE p IN (0, 1)",
    `CREATE MATERIALIZED VIEW k.v AS ${query}`,
    "WAIT FOR VIEW k.v",
  ])
    await session.run(text)
  expect(await session.rows("SELECT * FROM k.v")).toEqual([{ k: 1, n: 4 }])
})
