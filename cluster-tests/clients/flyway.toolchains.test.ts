// Runs the migrations in flyway/ with Flyway on three nodes: `npm run test:clients`.
import { execFile } from "node:child_process"
import { join } from "node:path"
import { promisify } from "node:util"
import { concurrent, types } from "cassandra-driver"
import { expect, onTestFinished, test } from "vitest"
import { startCluster } from "../processes/cluster.ts"
import { buildJava, missing } from "./program-builds.ts"
import { sampled } from "../tiers/sample.ts"

const ORDERS = 20_000
/** Only the full run keeps the default of two seconds, of which the driver itself takes one. It needs an idle machine. */
const OPTIONS = sampled("&requesttimeout=60000", "")

test("Flyway replaces, indexes and renames a view without waits", async (context) => {
  const reason = missing("java", "mvn")
  if (reason !== null) context.skip(reason)
  const [java, ...args] = await buildJava("flyway")
  const cluster = await startCluster({ nodes: 3, hasDefaultTimeouts: true })
  onTestFinished(() => cluster.stop())
  const client = await cluster.client(1)
  const rows = async (text: string) =>
    (await client.execute(text, [], { consistency: types.consistencies.all, readTimeout: 0 })).rows?.map((row) =>
      row.values().join(" "),
    )
  const target = ["Migrate", `${cluster.local.node(2).address}:9042`, join(import.meta.dirname, "flyway/migrations")]
  const migrate = async (version: string) =>
    (await promisify(execFile)(java, [...args, ...target, version, OPTIONS])).stdout
  await rows("CREATE KEYSPACE shop WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 3}")
  expect(await migrate("1")).toContain("migrations: 1")
  const orders = Array.from({ length: ORDERS }, (_, id) => [id, id % 10])
  await concurrent.executeConcurrent(
    client,
    "INSERT INTO shop.orders (id, product, amount, legacy) VALUES (?, ?, 2, 1)",
    orders,
  )
  expect(await migrate("3")).toContain("migrations: 2")
  await rows("WAIT FOR ALL VIEWS IN shop USING TIMEOUT 5m")
  expect(await rows("SELECT * FROM shop.product_sales WHERE n = 2001")).toEqual(["3 4006 2001"])
  expect(await rows("SELECT * FROM shop.best")).toEqual(["3 4006"])
  expect(await rows("SELECT * FROM shop.busiest")).toEqual(["2001"])
  await expect(rows("SELECT legacy FROM shop.orders")).rejects.toThrow("Undefined column name legacy")
})
