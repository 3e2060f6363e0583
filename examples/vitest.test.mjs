// npx vitest run vitest.test.mjs
import { startCluster } from "belvedere"
import { Client, types } from "cassandra-driver"
import { afterAll, afterEach, expect, test } from "vitest"

const cluster = await startCluster({
  nodes: 3,
  schema: `
    CREATE KEYSPACE shop WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 3};
    CREATE TABLE shop.orders (id int PRIMARY KEY, item text)`,
})
const client = new Client(cluster.clientOptions)
const ORDER = "INSERT INTO shop.orders (id, item) VALUES (1, 'tea')"

afterEach(() => cluster.reset())
afterAll(async () => {
  await client.shutdown()
  await cluster.stop()
})

test("in a partition an order succeeds at ONE and fails at ALL", async () => {
  await cluster.partition("node1", ["node2", "node3"])
  await client.execute(ORDER, [], { consistency: types.consistencies.one })
  await expect(client.execute(ORDER, [], { consistency: types.consistencies.all })).rejects.toThrow()
}, 30_000)

test("the next test starts with a healthy cluster and empty tables", async () => {
  const { rows } = await client.execute("SELECT * FROM shop.orders", [], { consistency: types.consistencies.all })
  expect(rows).toEqual([])
})
