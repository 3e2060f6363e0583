// Tests the data centres, racks and logins of `startCluster`, through cassandra-driver.
import { Client, type ClientOptions, types } from "cassandra-driver"
import { expect, onTestFinished, test } from "vitest"
import { type ClusterOptions, startCluster } from "../../simulation/embedded/start-cluster.ts"

const { all, localQuorum } = types.consistencies
const TABLE = "CREATE TABLE ks.t (k int PRIMARY KEY)"

function clientOf(options: ClientOptions): Client {
  const client = new Client({ ...options, socketOptions: { readTimeout: 60_000 } })
  onTestFinished(() => client.shutdown())
  return client
}

test("two data centres serve their own clients while they are cut off from each other", async () => {
  const replication = "{'class': 'NetworkTopologyStrategy', 'datacenter1': 2, 'datacenter2': 2}"
  const schema = `CREATE KEYSPACE ks WITH replication = ${replication}; ${TABLE}`
  await using cluster = await startCluster({ nodes: 4, dataCenters: 2, racks: 2, schema })
  const near = clientOf(cluster.clientOptions)
  const far = clientOf({ ...cluster.clientOptions, localDataCenter: "datacenter2" })
  const keys = async (client: Client, consistency = localQuorum): Promise<unknown[]> =>
    (await client.execute("SELECT k FROM ks.t WHERE k IN (1, 2)", [], { consistency })).rows.map((row) => row["k"])
  await Promise.all([near.connect(), far.connect()])
  const hosts = cluster.contactPoints.map((point) => near.hosts.get(point))
  expect(hosts.map(({ datacenter, rack }) => `${datacenter} ${rack}`)).toEqual([
    "datacenter1 rack1",
    "datacenter2 rack1",
    "datacenter1 rack2",
    "datacenter2 rack2",
  ])

  await cluster.partition("datacenter1", "datacenter2")
  await near.execute("INSERT INTO ks.t (k) VALUES (1)", [], { consistency: localQuorum })
  await far.execute("INSERT INTO ks.t (k) VALUES (2)", [], { consistency: localQuorum })
  expect([await keys(near), await keys(far)]).toEqual([[1], [2]])
  await cluster.heal()
  expect(await keys(near, all)).toEqual([1, 2])

  await cluster.kill("datacenter2")
  await expect(keys(near, all)).rejects.toMatchObject({ alive: 2, required: 4 })
  await cluster.start("datacenter2")
  await cluster.reset()
  expect(await keys(near, all)).toEqual([])
})

test("with logins, a role needs its password and a grant, and lasts until the schema is dropped", async () => {
  const schema = `CREATE KEYSPACE ks WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 2}; ${TABLE};
    CREATE ROLE 'The app''s' WITH LOGIN = true AND PASSWORD = 'own'; GRANT SELECT ON ks.t TO 'The app''s'`
  await using cluster = await startCluster({ nodes: 2, superuserPassword: "first", schema })
  const login = (password: string): Client =>
    clientOf({ ...cluster.clientOptions, credentials: { username: "The app's", password } })
  const { credentials: _, ...anonymous } = cluster.clientOptions
  await expect(clientOf(anonymous).connect()).rejects.toThrow("requires authentication")
  await expect(login("wrong").connect()).rejects.toThrow("incorrect")
  await clientOf(cluster.clientOptions).execute("INSERT INTO ks.t (k) VALUES (1)")

  await cluster.kill("node2")
  await cluster.reset()
  const app = login("own")
  expect((await app.execute("SELECT k FROM ks.t")).rows).toEqual([])
  await expect(app.execute("INSERT INTO ks.t (k) VALUES (1)")).rejects.toThrow("has no MODIFY permission")
  await cluster.reset({ dropSchema: true })
  await cluster.execute(schema)
})

test.each<[ClusterOptions, string]>([
  [{ nodes: 2, dataCenters: 3 }, "dataCenters: expected a whole number from 1 to 2"],
  [{ racks: 0 }, "racks: expected a whole number from 1 to 50"],
  [{ superuserPassword: "" }, "superuserPassword: expected a string of 1 to 72 bytes"],
  [{ superuserPassword: "é".repeat(37) }, "superuserPassword: expected a string of 1 to 72 bytes"],
])("%j is refused", async (options, message) => {
  await expect(startCluster(options)).rejects.toThrow(message)
})
