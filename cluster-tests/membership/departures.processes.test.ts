// Decommissions a node over slow links, on which the members remove it before it has heard of that.
import { Client, types } from "cassandra-driver"
import { expect, onTestFinished, test } from "vitest"
import { startCluster } from "../processes/cluster.ts"
import { belvedere } from "../processes/launcher.ts"

test("nodetool decommission ends, and a driver with default policies gets no error", async () => {
  const cluster = await startCluster({ nodes: 3 })
  const { address, adminPort } = cluster.local.node(2)
  const client = new Client({
    contactPoints: [address],
    localDataCenter: "datacenter1",
    socketOptions: { readTimeout: 90_000 },
    queryOptions: { consistency: types.consistencies.quorum, isIdempotent: true },
  })
  onTestFinished(() => client.shutdown().then(() => cluster.stop()))
  await client.execute("CREATE KEYSPACE ks WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 2}")
  await client.execute("CREATE TABLE ks.t (k int PRIMARY KEY)")
  await cluster.fault("delay 100ms")
  let count = 0
  let isDone = false
  const writers = Array.from({ length: 8 }, async () => {
    while (!isDone) await client.execute(`INSERT INTO ks.t (k) VALUES (${count++})`)
  })
  const leaving = belvedere("nodetool", "-h", address, "decommission").finally(() => (isDone = true))
  const [outcome] = await Promise.all([leaving, ...writers])
  expect(outcome).toMatchObject({ code: 0, error: "" })
  expect((await fetch(`http://${address}:${adminPort}/ready`)).status).toBe(503)
  await cluster.heal()
  expect((await client.execute("SELECT count(*) FROM ks.t")).first()["count"].toNumber()).toBe(count)
})
