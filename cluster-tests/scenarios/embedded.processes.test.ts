import { Client, types } from "cassandra-driver"
import { afterAll, afterEach, expect, test, vi } from "vitest"
import { canBind } from "../../node/local/local-cluster.ts"
import { startCluster } from "../../simulation/embedded/start-cluster.ts"

const SCHEMA = `CREATE KEYSPACE ks WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 3}; USE ks;
  CREATE TABLE t (k int PRIMARY KEY, v int);
  CREATE MATERIALIZED VIEW by_v AS SELECT * FROM t WHERE v IS NOT NULL AND k IS NOT NULL PRIMARY KEY (v, k)`
const INSERT = "INSERT INTO ks.t (k, v) VALUES (?, ?)"
const { all, quorum } = types.consistencies
const cluster = await startCluster({ nodes: 3, schema: SCHEMA, activity: true })
const client = new Client(cluster.clientOptions)
await client.connect()
const host = client.hosts.get(cluster.contactPoints[0]!)
// The driver prepares on any host, even one whose pool is still empty after a restart, so prepare only to bind values.
const ask = async (text: string, values: unknown[] = [], consistency = all): Promise<types.Row[]> =>
  (await client.execute(text, values, { consistency, host, prepare: values.length > 0 })).rows

afterEach(() => cluster.reset())
afterAll(() => client.shutdown().then(cluster.stop))

test("a large write times out under a limited bandwidth, until it is healed", async () => {
  await cluster.execute("CREATE TABLE IF NOT EXISTS ks.blobs (k int PRIMARY KEY, b blob)")
  const write = () => ask("INSERT INTO ks.blobs (k, b) VALUES (1, ?)", [Buffer.alloc(200_000)])
  await cluster.fault("bandwidth 100kbit")
  await expect(write()).rejects.toThrow(/timeout/i)
  await cluster.heal()
  await write()
})

test("the activity log names replicas, hints, views and errors, and writes no traces", async () => {
  await cluster.reset()
  await cluster.kill("node3")
  await ask(INSERT, [1, 2], quorum)
  await expect(ask("SELECT * FROM ks.t WHERE k = 1")).rejects.toThrow()
  await expect(cluster.execute("CREATE ROLE a WITH PASSWORD 'secret'")).rejects.toThrow()
  const log = await cluster.activity()
  expect(log[0]).toMatchObject({
    statement: INSERT,
    values: ["1", "2"],
    consistency: "QUORUM",
    coordinator: "node1",
    replicas: ["node1", "node2"],
    hinted: ["node3"],
    viewUpdates: [
      { view: "ks.by_v", node: "node1" },
      { view: "ks.by_v", node: "node2" },
    ],
    error: null,
  })
  expect(log[1]).toMatchObject({ consistency: "ALL", replicas: [], error: expect.stringContaining("Cannot achieve") })
  expect(JSON.stringify(log)).not.toContain("secret")
  const rows = await ask("SELECT statement, replicas FROM system_views.activity", [], types.consistencies.one)
  expect(rows.map((row) => row["statement"])).toEqual(log.map(({ statement }) => statement))
  expect(String(rows[0]!["replicas"])).toBe("127.0.0.1,127.0.0.2")
  await cluster.start("node3")
  expect(await ask("SELECT * FROM system_traces.events")).toEqual([])
})

test("a paused node responds once it is resumed", async () => {
  await cluster.pause("node1")
  const answered = vi.fn()
  const writing = ask(INSERT, [1, 1], quorum).then(answered)
  await cluster.execute("INSERT INTO ks.t (k, v) VALUES (2, 2)")
  expect(answered).not.toHaveBeenCalled()
  await cluster.resume("node1")
  await writing
})

test("advancing the clock expires a TTL, and a later write wins over a conditional one", async () => {
  await ask(`${INSERT} USING TTL 86400`, [1, 1])
  await cluster.advance("2d")
  expect(await ask("SELECT v FROM ks.by_v")).toEqual([])
  await ask(`${INSERT} IF NOT EXISTS`, [1, 2])
  await ask(INSERT, [1, 3])
  expect(await ask("SELECT v FROM ks.t")).toMatchObject([{ v: 3 }])
})

test("now() follows advance, which fills the buckets that close on its way", async () => {
  await cluster.execute(`
    CREATE TABLE ks.r (d int, ts timestamp, v int, PRIMARY KEY (d, ts)) WITH default_time_to_live = 172800;
    CREATE TABLE ks.h (d int, hour timestamp, v int, PRIMARY KEY (d, hour));
    CREATE MATERIALIZED VIEW ks.open AS SELECT d, date_trunc('hour', ts) AS hour, max(v) AS v FROM ks.r GROUP BY 1, 2
      WITH fills = {'table': 'h'}`)
  const before = await cluster.now()
  await client.execute("INSERT INTO ks.r (d, ts, v) VALUES (1, ?, 7)", [before], { prepare: true })
  await cluster.advance("30d")
  expect(Math.floor((Number(await cluster.now()) - Number(before)) / 86_400_000)).toBe(30)
  expect([await ask("SELECT v FROM ks.r"), await ask("SELECT v FROM ks.h")]).toMatchObject([[], [{ v: 7 }]])
  expect(await ask("SELECT cause FROM system_views.listed_intervals")).toMatchObject([{ cause: "unverified" }])
})

test("reset empties tables and views regardless of active faults", async () => {
  await ask(INSERT, [1, 1])
  await cluster.partition("node2")
  await cluster.kill("node3")
  await cluster.reset()
  expect([await ask("SELECT * FROM ks.t"), await ask("SELECT * FROM ks.by_v")]).toEqual([[], []])
  await cluster.reset({ dropSchema: true })
  await cluster.execute(SCHEMA)
})

test("reset removes a tombstone, which would hide the next test's row", async () => {
  await ask(`DELETE FROM ks.t USING TIMESTAMP ${2 ** 52} WHERE k = 1`)
  await cluster.reset()
  await ask(INSERT, [1, 1])
  expect(await ask("SELECT v FROM ks.t")).toMatchObject([{ v: 1 }])
})

test("invalid calls are rejected, and a stopped cluster frees its port", async () => {
  await expect(cluster.kill("node9")).rejects.toThrow("there is no node9")
  await expect(cluster.advance(-1)).rejects.toThrow("expected a time")
  await expect(startCluster({ nodes: 0 })).rejects.toThrow(RangeError)
  const other = await startCluster()
  await other.stop()
  await expect(other.heal()).rejects.toThrow("the cluster is stopped")
  expect(await canBind("127.0.0.1", other.clientOptions.protocolOptions.port)).toBe(true)
})

test("a query that would compute for hours ends at its time limit", async () => {
  const rows = Array.from({ length: 2000 }, (_, k) => `INSERT INTO ks.t (k, v) VALUES (${k}, ${k});`)
  while (rows.length > 0) await cluster.execute(`BEGIN UNLOGGED BATCH ${rows.splice(0, 50).join("")} APPLY BATCH`)
  const query = cluster.execute("PREVIEW SELECT count(*) FROM ks.t a, t b, t c")
  await expect(query).rejects.toThrow("cannot run for more than")
})
