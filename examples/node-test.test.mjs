// node --test node-test.test.mjs
import assert from "node:assert/strict"
import { after, afterEach, test } from "node:test"
import { startCluster } from "belvedere"
import { Client, types } from "cassandra-driver"

const cluster = await startCluster({
  schema: `
    CREATE KEYSPACE app WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1};
    CREATE TABLE app.sessions (name text PRIMARY KEY) WITH default_time_to_live = 3600`,
})
const client = new Client(cluster.clientOptions)
const logIn = () => client.execute("INSERT INTO app.sessions (name) VALUES ('ada')")
const sessions = async () => (await client.execute("SELECT * FROM app.sessions")).rowLength

afterEach(() => cluster.reset())
after(() => client.shutdown().then(() => cluster.stop()))

test("a session ends after an hour", async () => {
  await logIn()
  await cluster.advance("55m")
  assert.equal(await sessions(), 1)
  await cluster.advance("6m")
  assert.equal(await sessions(), 0)
})

test("a timeout reaches the application", async () => {
  await cluster.fault("reply --table app.sessions --error WriteTimeout --once")
  await assert.rejects(logIn(), { code: types.responseErrorCodes.writeTimeout })
  await logIn()
})
