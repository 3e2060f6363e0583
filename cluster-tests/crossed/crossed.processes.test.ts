// Crosses every kind of table and view (kinds.ts) with every tool. A new feature adds its kind or its tool.
import { afterAll, beforeAll, expect, test } from "vitest"
import { installPython } from "../clients/python.ts"
import { CLIENT_TOOLS } from "./client-tools.ts"
import { CONSOLE_TOOLS } from "./console-tools.ts"
import { CrossedCluster } from "./crossed-cluster.ts"
import { CREATE, FILL, KEYSPACE } from "./kinds.ts"
import { OPERATOR_TOOLS } from "./operator-tools.ts"
import { TESTING_TOOLS } from "./testing-tools.ts"
import { cross } from "./tool.ts"
import { MACHINE_TOOLS } from "./machine-tools.ts"

let cluster: CrossedCluster

beforeAll(async () => {
  await installPython()
  cluster = await CrossedCluster.start("source")
  await cluster.shell(CREATE + FILL)
})
afterAll(() => cluster?.[Symbol.asyncDispose]())

cross([...CLIENT_TOOLS, ...CONSOLE_TOOLS, ...OPERATOR_TOOLS, ...MACHINE_TOOLS, ...TESTING_TOOLS], () => cluster)

test.for([
  ["SELECT shop, count(*) FROM sales GROUP BY shop, paid PRIMARY KEY (shop)", "GROUP BY (shop, paid)"],
  ["SELECT id, rank() OVER (ORDER BY paid) FROM sales WITH CLUSTERING ORDER BY (id ASC)", "(paid ASC, id ASC)"],
])("a refusal has the user's names: %s", async ([query, text]) => {
  await expect(cluster.client.execute(`CREATE MATERIALIZED VIEW ${KEYSPACE}.v AS ${query}`)).rejects.toThrow(text)
})
