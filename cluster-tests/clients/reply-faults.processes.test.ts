// Tests reply rules through the Node.js driver: what its retry policy is told, and what the replicas hold afterwards.
import { Client, policies, types } from "cassandra-driver"
import { afterAll, afterEach, expect, test, vi } from "vitest"
import { startCluster } from "../../simulation/embedded/start-cluster.ts"

const { one, two, quorum, all, serial, localSerial } = types.consistencies
const { writeTimeout, readTimeout, readFailure, invalid, unavailableException } = types.responseErrorCodes
const cluster = await startCluster({
  nodes: 3,
  schema: `CREATE KEYSPACE ks WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 3}; USE ks;
    CREATE TABLE t (k int PRIMARY KEY, v int, l list<int>);
    CREATE TABLE plain (k int PRIMARY KEY, v int);
    CREATE TABLE c (k int PRIMARY KEY, v counter);
    CREATE MATERIALIZED VIEW by_v AS SELECT k, v FROM t WHERE v IS NOT NULL AND k IS NOT NULL PRIMARY KEY (v, k);
    CREATE KEYSPACE single WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1};
    CREATE TABLE single.c (k int PRIMARY KEY, v counter)`,
})
const client = new Client({
  ...cluster.clientOptions,
  policies: {
    timestampGeneration: null as never,
    retry: new policies.retry.FallthroughRetryPolicy(),
    reconnection: new policies.reconnection.ConstantReconnectionPolicy(10),
  },
})
await client.connect()

const INSERT = "INSERT INTO ks.t (k, v) VALUES (1, 5)"
const OTHER_INSERT = "INSERT INTO ks.t (k, v) VALUES (2, 5)"
const INCREMENT = "UPDATE ks.c SET v = v + 1 WHERE k = 1"
const SELECT = "SELECT v FROM ks.t WHERE k = 1"
const LOGGED = `BEGIN BATCH ${INSERT}; ${OTHER_INSERT}; APPLY BATCH`

function ask(text: string, options: object = {}, node = 1): Promise<types.ResultSet> {
  const host = client.hosts.get(cluster.contactPoints[node - 1]!)
  return client.execute(text, [], { consistency: quorum, host, ...options })
}
function errorOf(text: string, options: object = {}, node = 1): Promise<unknown> {
  return ask(text, options, node).then(
    () => null,
    (error: unknown) => error,
  )
}
/** Reads `v` at ONE through each node, which answers from its own replica. */
function onReplicas(select = SELECT): Promise<(number | null)[]> {
  return Promise.all(
    [1, 2, 3].map(async (node) => {
      const row = (await ask(select, { consistency: one }, node)).first()
      return row === null ? null : Number(row["v"])
    }),
  )
}
const eventually = <T>(check: () => Promise<T>): Promise<T> => vi.waitFor(check, { timeout: 30_000, interval: 10 })

afterEach(() => cluster.reset())
afterAll(() => client.shutdown().then(cluster.stop))

test.each([
  ["--applied", INSERT, { writeType: "SIMPLE", consistencies: quorum, received: 1, blockFor: 2 }],
  ["--applied", `${INSERT} IF NOT EXISTS`, { writeType: "CAS", consistencies: serial, received: 1, blockFor: 2 }],
  ["--applied", `BEGIN BATCH ${INSERT} IF NOT EXISTS APPLY BATCH`, { writeType: "CAS", consistencies: serial }],
  ["--applied", INCREMENT, { writeType: "COUNTER" }],
  ["--applied", LOGGED, { writeType: "BATCH", consistencies: quorum }],
  ["--applied", LOGGED.replace("BATCH", "UNLOGGED BATCH"), { writeType: "UNLOGGED_BATCH" }],
  ["--applied", "UPDATE ks.t SET v = 1 WHERE k IN (1, 2)", { writeType: "UNLOGGED_BATCH" }],
  ["--applied", `BEGIN BATCH ${INSERT}; ${INSERT}; APPLY BATCH`, { writeType: "SIMPLE" }],
  ["--applied", "UPDATE ks.t SET l = l - [1] WHERE k = 1", { writeType: "SIMPLE" }],
  ["--applied", "INSERT INTO ks.t (k, v) VALUES (null, 1)", { code: invalid }],
  ["--error WriteTimeout", LOGGED, { writeType: "BATCH_LOG", consistencies: two, received: 1, blockFor: 2 }],
  ["--error WriteTimeout", "UPDATE ks.t SET l[3] = 1 WHERE k = 1", { writeType: "SIMPLE" }],
  ["--error WriteTimeout", SELECT, { code: readTimeout, received: 1, blockFor: 2 }],
  ["--error WriteFailure", SELECT, { code: readFailure }],
  ["--error ReadTimeout", INSERT, { writeType: "SIMPLE" }],
  ["--error CasWriteUnknown", INSERT, { writeType: "SIMPLE" }],
])("reply %s answers %s as Cassandra would", async (rule, statement, fields) => {
  await cluster.fault(`reply ${rule}`)
  expect(await errorOf(statement)).toMatchObject({ code: writeTimeout, ...fields })
})

test("a conditional update fails at its own serial level, also in a BATCH message", async () => {
  await cluster.fault("reply --error Unavailable")
  const queries = ["UPDATE ks.t SET l = [1] WHERE k = 1", `${INSERT} IF NOT EXISTS`]
  const options = { consistency: all, serialConsistency: localSerial, prepare: true }
  const retry = new policies.retry.FallthroughRetryPolicy()
  await expect(client.batch(queries, { ...options, retry })).rejects.toMatchObject({
    code: unavailableException,
    consistencies: localSerial,
    required: 2,
  })
})

test("a policy that retries an applied write counts twice, and is refused its own conditional insert", async () => {
  const seen: unknown[] = []
  const retry = new policies.retry.RetryPolicy()
  retry.onWriteTimeout = (_info, consistency, received, blockFor, writeType) => {
    seen.push([consistency, received, blockFor, writeType])
    return retry.retryResult(all, true)
  }
  const options = { consistency: all, retry, isIdempotent: true }
  await cluster.fault("reply --applied --once")
  expect(await onReplicas()).toEqual([null, null, null])
  await ask(INCREMENT, options)
  expect(await onReplicas("SELECT v FROM ks.c WHERE k = 1")).toEqual([2, 2, 2])
  await cluster.fault("reply --applied --once")
  expect((await ask(`${INSERT} IF NOT EXISTS`, options)).wasApplied()).toBe(false)
  expect(seen).toEqual([
    [all, 2, 3, "COUNTER"],
    [serial, 1, 2, "CAS"],
  ])
})

test("a read repair spreads a write applied on one replica to the table and its view", async () => {
  await cluster.fault("reply --applied-on 1")
  expect(await errorOf(INSERT, { consistency: all }, 2)).toMatchObject({ code: writeTimeout, received: 1, blockFor: 3 })
  expect(await onReplicas()).toEqual([null, 5, null])
  await ask(SELECT, { consistency: all })
  expect(await onReplicas()).toEqual([5, 5, 5])
  await eventually(async () => expect(await onReplicas("SELECT v FROM ks.by_v WHERE v = 5")).toEqual([5, 5, 5]))
})

test("--applied-on limits counters, and writes that read first", async () => {
  await cluster.fault("reply --applied-on 2")
  expect(await errorOf(INCREMENT)).toMatchObject({ writeType: "COUNTER", received: 1, blockFor: 2 })
  expect((await onReplicas("SELECT v FROM ks.c WHERE k = 1")).sort()).toEqual([1, 1, null])
  expect(await errorOf("UPDATE ks.t SET v = 5, l = l - [1] WHERE k = 1")).toMatchObject({ writeType: "SIMPLE" })
  expect((await onReplicas()).sort()).toEqual([5, 5, null])
})

test("the batch log later completes a logged batch that was applied on one replica", async () => {
  await cluster.fault("reply --applied-on 1")
  expect(await errorOf(LOGGED)).toMatchObject({ writeType: "BATCH" })
  expect(await onReplicas()).toEqual([5, null, null])
  await eventually(async () => {
    await cluster.advance("10s")
    expect(await onReplicas()).toEqual([5, 5, 5])
  })
})

// The table has no view, because the view scrub that the passing time can start would repair the row.
test("a write applied on one replica gets no hints", async () => {
  await cluster.fault("reply --applied-on 1")
  expect(await errorOf(INSERT.replace("ks.t", "ks.plain"), { consistency: all }, 2)).toMatchObject({ received: 1 })
  await cluster.advance("1m")
  await cluster.heal()
  expect(await onReplicas(SELECT.replace("ks.t", "ks.plain"))).toEqual([null, 5, null])
})

test("--applied-on skips conditional updates, and counters that another node leads", async () => {
  await cluster.fault("reply --applied-on 1")
  expect(await errorOf(`${INSERT} IF NOT EXISTS`)).toBeNull()
  const errors = await Promise.all([1, 2, 3].map((node) => errorOf(INCREMENT.replace("ks.", "single."), {}, node)))
  expect(errors.filter((error) => error !== null)).toMatchObject([{ writeType: "COUNTER", received: 0, blockFor: 1 }])
})

test.each([
  ["before", [null, null, null]],
  ["after", [5, 5, 5]],
  ["after --applied-on 1", [5, null, null]],
])("--disconnect %s", async (time, values) => {
  await cluster.fault(`reply --statement insert --disconnect ${time}`)
  expect(await errorOf(INSERT, { consistency: all })).toMatchObject({ isSocketError: true })
  expect(await eventually(() => onReplicas())).toEqual(values)
})

test("--rate repeats with its seed, differs between nodes, and leaves other requests to later rules", async () => {
  const pattern = async (seed: number, node: number, halfway?: string): Promise<string> => {
    await cluster.heal()
    await cluster.fault(`reply --error ReadTimeout --rate 25% --seed ${seed}`)
    await cluster.fault("reply --error ReadFailure")
    let letters = ""
    for (let request = 0; request < 80; request++) {
      if (request === 40 && halfway !== undefined) await cluster.fault(halfway)
      const { code } = (await errorOf(SELECT, {}, node)) as { code: number }
      letters += code === readTimeout ? "T" : code === readFailure ? "." : "?"
    }
    return letters
  }
  const first = await pattern(7, 1)
  expect(first).toMatch(/^(\.*T){10,30}\.*$/)
  expect(await pattern(7, 1, "clock node2 +1ms")).toBe(first)
  expect(await pattern(8, 1)).not.toBe(first)
  expect(await pattern(7, 2)).not.toBe(first)
})
