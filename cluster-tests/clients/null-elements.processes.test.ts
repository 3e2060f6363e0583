// The Node.js and Python drivers cannot decode a null in a list of texts. They get an error, and keep their connection.
import type { Client } from "cassandra-driver"
import { afterAll, beforeAll, expect, test } from "vitest"
import { type TestCluster, startCluster } from "../processes/cluster.ts"
import { installPython, pythonText } from "./python.ts"

const VIEWS = {
  plain: "SELECT id, ARRAY[name] AS names, ARRAY[n] AS numbers FROM t",
  grouped: "SELECT id, array_agg(name) AS names, array_agg(n) AS numbers FROM t GROUP BY id",
  joined: "SELECT a.id, ARRAY[b.name] AS names, ARRAY[b.n] AS numbers FROM t a JOIN t b ON a.id = b.id",
  staged: "SELECT names, numbers FROM grouped UNION ALL SELECT names, numbers FROM plain",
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

test("the Python driver gets an error for a timestamp beyond its years", async () => {
  const times = ["infinity", "-infinity", "10000-01-01", "9999-12-31 23:59:59.999", "0001-01-01"]
  const list = times.map((time, at) => `timestamptz '${time}' AS t${at}`).join()
  await client.execute(`CREATE MATERIALIZED VIEW times AS SELECT id, ${list} FROM t`)
  await client.execute("WAIT FOR VIEW times")
  const { address, nativePort } = cluster.local.node(1)
  const { stdout } = await pythonText(`
from cassandra import InvalidRequest
from cassandra.cluster import Cluster
session = Cluster(['${address}'], port=${nativePort}).connect('ks')
for selected in ['*', 't0', 't1', 't2', 'ARRAY[t3, t0]', '(id, t1)', 't3', 't4', 't0::text']:
    try: print(str(session.execute(f'SELECT {selected} FROM times').one()[0])[:8])
    except InvalidRequest as error: print('::text' in str(error))`)
  expect(stdout).toBe(`${"True\n".repeat(6)}9999-12-\n0001-01-\ninfinity\n`)
  expect((await client.execute("SELECT t0, t0::date, t1::date FROM times")).rowLength).toBe(1)
})
