// The Node.js and Python drivers cannot decode a null in a list of texts. They get an error, and keep their connection.
import type { Client } from "cassandra-driver"
import { afterAll, beforeAll, expect, test } from "vitest"
import { type TestCluster, startCluster } from "../processes/cluster.ts"
import { installPython, pythonText } from "./python.ts"

const VIEWS = {
  plain: "SELECT id, ARRAY[name] AS names, ARRAY[n] AS numbers FROM t WITH semantics = 'sql'",
  grouped: "SELECT id, array_agg(name) AS names, array_agg(n) AS numbers FROM t GROUP BY id WITH semantics = 'cql'",
  joined:
    "SELECT a.id, ARRAY[b.name] AS names, ARRAY[b.n] AS numbers FROM t a JOIN t b ON a.id = b.id WITH semantics = 'sql'",
  staged: "SELECT names, numbers FROM grouped UNION ALL SELECT names, numbers FROM plain WITH semantics = 'sql'",
}
let cluster: TestCluster
let client: Client

beforeAll(async () => {
  await installPython()
  cluster = await startCluster({ nodes: 1 })
  client = await cluster.client(1)
  await client.execute("CREATE KEYSPACE ks WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}")
  await client.execute("USE ks")
  await client.execute("CREATE TABLE t (id int PRIMARY KEY, name text, n int)")
  await client.execute("INSERT INTO t (id) VALUES (1)")
  for (const [name, query] of Object.entries(VIEWS)) {
    await client.execute(`CREATE MATERIALIZED VIEW ${name} AS ${query}`)
    await client.execute(`WAIT FOR VIEW ${name}`)
  }
})
afterAll(() => cluster?.stop())

test.for(Object.keys(VIEWS))("every read of %s names a cure that works", async (view) => {
  const all = `SELECT * FROM ${view}`
  for (const query of [
    all,
    `${all} WHERE cardinality(names) = 1 ORDER BY 1`,
    `SELECT (numbers, names) FROM ${view}`,
    `SUBSCRIBE TO (${all})`,
  ])
    for (const prepare of [false, true])
      await expect(client.execute(query, [], { prepare }), query).rejects.toThrow("array_remove")
  const cured = await client.execute(`SELECT array_remove(names, NULL) AS a, to_json(names) AS b, numbers FROM ${view}`)
  expect(cured.first().values()).toEqual([[], "[null]", [null]])
})

test("SELECT JSON prints both kinds of null", async () => {
  const result = await client.execute("SELECT JSON names, numbers FROM plain")
  expect(result.first().values()).toEqual(['{"names": [null], "numbers": [null]}'])
})

test("the Python driver keeps its connection", async () => {
  const { address, nativePort } = cluster.local.node(1)
  const { stdout } = await pythonText(`
from cassandra import InvalidRequest
from cassandra.cluster import Cluster
session = Cluster(['${address}'], port=${nativePort}).connect('ks')
try: session.execute('SELECT * FROM plain')
except InvalidRequest: print(session.execute('SELECT numbers FROM plain').one().numbers)`)
  expect(stdout).toBe("[None]\n")
})
