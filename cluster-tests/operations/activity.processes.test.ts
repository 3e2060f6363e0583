// Enables and queries the activity log on real nodes, as docs/reference/activity.md describes.
import { types } from "cassandra-driver"
import { expect, onTestFinished, test } from "vitest"
import { FIRST_ADDRESS, startCluster } from "../processes/cluster.ts"
import { belvedere } from "../processes/launcher.ts"

test("recent statements are available through CQL and the admin port until the log is turned off", async () => {
  const cluster = await startCluster({ nodes: 2, nodeArguments: ["--activity-log", "2"] })
  onTestFinished(() => cluster.stop())
  const ask = (after: number | string): Promise<Response> =>
    fetch(`http://${FIRST_ADDRESS}:${cluster.local.node(1).adminPort}/activity?after=${after}`)
  const entries = async (after = 0) =>
    ((await (await ask(after)).json()) as { activity: { sequence: number }[] }).activity
  const client = await cluster.client(1)
  await client.execute("CREATE KEYSPACE ks WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 2}")
  await client.execute("CREATE TABLE ks.t (k int PRIMARY KEY)")
  const statements = ["INSERT INTO ks.t (k) VALUES (1)", "SELECT k FROM ks.t WHERE k = 1"]
  for (const statement of statements) await client.execute(statement, [], { consistency: types.consistencies.all })
  const replicas = expect.arrayContaining(cluster.local.nodes.map(({ address }) => address))
  await expect
    .poll(() => entries(), { timeout: 30_000 })
    .toMatchObject(statements.map((statement) => ({ statement, consistency: "ALL", replicas })))
  const [first, second] = await entries()
  expect(await entries(first!.sequence)).toEqual([second])
  expect((await ask("x")).status).toBe(400)
  expect(
    (await client.execute("SELECT statement FROM system_views.activity")).rows.map((row) => row["statement"]),
  ).toEqual(statements)
  expect(await belvedere("nodetool", "-h", FIRST_ADDRESS, "setactivitylog", "0")).toMatchObject({ code: 0 })
  await client.execute(statements[0]!)
  expect(await entries()).toEqual([])
})
