// A client for `belvedere chaos` that sends every kind of request at QUORUM and never retries. It fails at the first
// error or wrong result. Its argument is the number of seconds to run for.
import assert from "node:assert/strict"
import { setTimeout as sleep } from "node:timers/promises"
import { Client, policies, types } from "cassandra-driver"

const client = new Client({
  contactPoints: process.env.BELVEDERE_CONTACT_POINTS.split(","),
  protocolOptions: { port: Number(process.env.BELVEDERE_PORT) },
  localDataCenter: process.env.BELVEDERE_DATA_CENTER,
  policies: { retry: new policies.retry.FallthroughRetryPolicy() },
  socketOptions: { connectTimeout: 60_000, readTimeout: 60_000 },
  queryOptions: { consistency: types.consistencies.quorum },
})
await client.execute("CREATE KEYSPACE ks WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 3}")
await client.execute("CREATE TABLE ks.t (id int PRIMARY KEY, v int)")
await client.execute("CREATE TABLE ks.counts (id int PRIMARY KEY, v counter)")

const untilMs = Date.now() + 1000 * Number(process.argv[2])
for (let round = 1; Date.now() < untilMs; round++) {
  await Promise.all([
    client.execute(`UPDATE ks.t SET v = ${round} WHERE id = 0`),
    client.execute(`UPDATE ks.t SET v = ${round} WHERE id = 1 IF v = ${round - 1 || null}`),
    client.batch([2, 3].map((id) => `UPDATE ks.t SET v = ${round} WHERE id = ${id}`)),
    client.execute("UPDATE ks.counts SET v = v + 1 WHERE id = 0"),
  ])
  const results = await Promise.all(["t", "counts WHERE id = 0"].map((from) => client.execute(`SELECT v FROM ks.${from}`)))
  assert.deepEqual(results.flatMap(({ rows }) => rows.map(({ v }) => Number(v))), Array(5).fill(round))
  await sleep(50)
}
await client.shutdown()
