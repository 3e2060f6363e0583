// The key and the time conditions that the console shows for a view.
import { beforeAll, expect, test } from "vitest"
import { planTree } from "../../cql/explain/plan-tree.ts"
import { ViewSession } from "../simulated/view-session.ts"

let session: ViewSession

beforeAll(async () => {
  session = await ViewSession.start(0, { nodes: 1 }, 1)
  await session.run("CREATE TABLE k.visits (id int PRIMARY KEY, page text, at timestamp)")
  await session.run("CREATE TABLE k.pages (name text PRIMARY KEY, until date)")
})

test.each([
  ["page, count(*) FROM visits GROUP BY page", "PRIMARY KEY (page)", []],
  ["id, name FROM visits CROSS JOIN pages", "None of its columns is a partition key", []],
  ["id, at < now() AS past FROM visits", "PRIMARY KEY (id)", ["at < current_timestamp()"]],
  [
    "id, name FROM visits JOIN pages ON page = name WHERE until >= current_date",
    "PRIMARY KEY (name, id)",
    ["until >= current_date()"],
  ],
])("SELECT %s", async (query, key, timeConditions) => {
  await session.run("DROP MATERIALIZED VIEW IF EXISTS k.v")
  await session.run(`CREATE MATERIALIZED VIEW k.v AS SELECT ${query}`)
  expect(planTree(session.cluster.node(1).metadata.current().schema, "k", "v")).toMatchObject({ key, timeConditions })
})
