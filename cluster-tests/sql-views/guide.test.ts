// Runs the statements of the guide to views, and checks what its views show for its one order.
import { readFileSync } from "node:fs"
import { expect, test } from "vitest"
import { splitStatements } from "../../cql/language/split-statements.ts"
import { SimulatedCluster } from "../../simulation/cluster/cluster.ts"
import { Session } from "./harness/session.ts"

const GUIDE = readFileSync(new URL("../../docs/guides/views.md", import.meta.url), "utf8")

const EXPECTED = {
  paid_by_country: [{ country: "NO", id: 1 }],
  to_ship: [{ id: 1, service: "standard" }],
  daily: [{ day: Date.UTC(2026, 4, 1), buyers: 1, revenue: 12.5 }],
  last_order: [{ customer: 7, id: 1 }],
  largest: [{ id: 1, n: 1 }],
  by_tag: [{ tag: "gift", product: "apple" }],
  hourly: [15, 30, 45, 60].map((minutes) => ({ window_start: Date.UTC(2026, 4, 1, 9, minutes), count: 1 })),
  order_details: [{ id: 1, category: "fruit" }],
  timeline: [{ customer: 7, kind: "order" }],
  spending: [{ customer: 7, spent: 12.5 }],
  best_customers: [{ customer: 7, spent: 12.5 }],
  by_category: [{ category: "fruit", revenue: 12.5 }],
}

test("the guide's statements work in order", async () => {
  const cluster = await SimulatedCluster.start({ seed: 1, nodes: 1, configure: () => ({ hasViewExtensions: true }) })
  const session = new Session(cluster)
  const script = [...GUIDE.matchAll(/```sql\n(.*?)```/gs)].map(([, block]) => block).join("")
  const { statements } = splitStatements(script)
  const keyspace = "CREATE KEYSPACE ks WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}"
  for (const text of [keyspace, ...statements]) await cluster.wait(session.send(text, { pageSize: 100 }))
  const views = [...script.matchAll(/CREATE MATERIALIZED VIEW (\w+)/g)].map(([, name]) => name)
  expect(views).toEqual(Object.keys(EXPECTED))
  for (const [view, rows] of Object.entries(EXPECTED)) {
    await cluster.wait(session.send(`WAIT FOR VIEW ${view}`))
    expect(await cluster.wait(session.rows(`SELECT * FROM ${view}`)), view).toMatchObject(rows)
  }
})
