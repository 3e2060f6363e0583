// Tests runs of tombstones and expired rows that are larger than one internode message. Streaming, repairs and reads
// page through them. A row that cannot be sent at all fails with an error that gives the reason.
import { expect, test, vi } from "vitest"
import { CONSISTENCY, ReadFailureError } from "../../cql/errors.ts"
import { PageRetries } from "../../coordinator/moves/page-retries.ts"
import { SimulatedCluster } from "../../simulation/cluster/cluster.ts"
import { operate, run, untilMembers } from "../simulated/members.ts"
import { NOTHING_FOUND, ViewSession } from "../simulated/view-session.ts"
import { everyNth } from "../tiers/sample.ts"

/** The simulated network drops larger messages. */
const MESSAGE_BYTES = 128 << 10
/** The number of dead items. Together they are more than twice MESSAGE_BYTES. */
const ITEMS = 300
const text = (number: number): string => `'${String(number).padStart(1000, "0")}'`

const DEAD_DATA: Readonly<Record<string, (number: number) => string>> = {
  "expired rows of one partition": (n) => `INSERT INTO ks.t (k, c, v) VALUES ('k', ${text(n)}, 1) USING TTL 1`,
  "expired partitions": (n) => `INSERT INTO ks.t (k, c, v) VALUES (${text(n)}, 'c', 1) USING TTL 1`,
  "row tombstones": (n) => `DELETE FROM ks.t WHERE k = 'k' AND c = ${text(n)}`,
  "range tombstones of one partition": (n) =>
    `DELETE FROM ks.t WHERE k = 'k' AND c > ${text(n)} AND c < ${text(n + 1)}`,
  "range tombstones of many partitions": (n) => `DELETE FROM ks.t WHERE k = '${n}' AND c < ${text(n)}`,
  "partition tombstones": (n) => `DELETE FROM ks.t WHERE k = ${text(n)}`,
}

async function start(nodes: number, factor: number, maxQueueBytes = MESSAGE_BYTES): Promise<SimulatedCluster> {
  const cluster = await SimulatedCluster.start({
    seed: 1,
    nodes,
    simulation: { maxQueueBytes },
    warned: () => undefined,
    configure: () => ({ tuning: { maxHeldAnswerBytes: maxQueueBytes / 2 }, tokensPerNode: 1, hasViewExtensions: true }),
  })
  const replication = `{'class': 'SimpleStrategy', 'replication_factor': ${factor}}`
  await run(cluster, 1, `CREATE KEYSPACE ks WITH replication = ${replication}`)
  await run(cluster, 1, "CREATE TABLE ks.t (k text, c text, s int static, v int, PRIMARY KEY (k, c))")
  return cluster
}

/** Writes dead data of the given kind through node 1, followed by one live row. */
async function write(cluster: SimulatedCluster, kind: string): Promise<void> {
  const statement = DEAD_DATA[kind] as (number: number) => string
  for (let number = 0; number < ITEMS; number++) await run(cluster, 1, statement(number), CONSISTENCY.one)
  await run(cluster, 1, "INSERT INTO ks.t (k, c, v) VALUES ('k', 'z', 7)", CONSISTENCY.one)
  await cluster.sleep(2000)
}

async function expectEqualReplicas(cluster: SimulatedCluster): Promise<void> {
  const table = cluster.table("ks", "t")
  const [first, second] = [await cluster.contents(1, table), await cluster.contents(2, table)]
  expect(first.length).toBeGreaterThan(2 * MESSAGE_BYTES)
  expect(second.equals(first)).toBe(true)
}

/** Node 2 misses all writes and their hints. */
async function startWithEmptyReplica(kind: string): Promise<SimulatedCluster> {
  const cluster = await start(2, 2)
  vi.spyOn(cluster.node(1).hints, "add").mockReturnValue(false)
  cluster.partition([1], [2])
  await write(cluster, kind)
  cluster.heal()
  await cluster.simulation.run(() => cluster.isStable)
  return cluster
}

test.each(everyNth(Object.keys(DEAD_DATA), 2, 0))("a joining node streams %s", async (kind) => {
  const cluster = await start(1, 2)
  await write(cluster, kind)
  void cluster.startNode(2)
  await untilMembers(cluster, 2)
  await expectEqualReplicas(cluster)
})

test.each(everyNth(Object.keys(DEAD_DATA), 2, 1))("repair sends %s", async (kind) => {
  const cluster = await startWithEmptyReplica(kind)
  const { repairs } = cluster.node(2).parts
  for (const session of repairs.sessions({ tables: [cluster.table("ks", "t")], isPrimary: false, range: null })) {
    await cluster.wait(repairs.run(session, false))
  }
  await expectEqualReplicas(cluster)
})

test.each(everyNth(Object.keys(DEAD_DATA), 2, 2))(
  "a client reads past %s, and read repair sends them",
  async (kind) => {
    const cluster = await startWithEmptyReplica(kind)
    expect(await run(cluster, 2, "SELECT v FROM ks.t")).toEqual(["7"])
    await expectEqualReplicas(cluster)
    expect(await run(cluster, 2, "SELECT v FROM ks.t WHERE k = 'k' LIMIT 1")).toEqual(["7"])
  },
)

test("a page that holds only the static row of the previous page's partition does not end a stream", async () => {
  const cluster = await start(1, 2, 16 << 20)
  await run(cluster, 1, "CREATE TABLE ks.wide (k int, c int, s int static, v blob, PRIMARY KEY (k, c))")
  // Rows so large that a page has only one.
  for (let k = 0; k < 70; k++) {
    const insert = `INSERT INTO ks.wide (k, c, s, v) VALUES (${k}, 0, 1, ?)`
    const options = { consistency: CONSISTENCY.one, values: [Buffer.alloc(100_000)] }
    await cluster.wait(cluster.client(1).query(insert, options))
  }
  void cluster.startNode(2)
  await untilMembers(cluster, 2)
  expect(await run(cluster, 2, "SELECT k FROM ks.wide", CONSISTENCY.one)).toHaveLength(70)
})

test("a row that is larger than any message fails reads and streams with the reason", async () => {
  const cluster = await start(2, 2, 64 << 20)
  await run(
    cluster,
    1,
    "CREATE TABLE ks.huge (k int PRIMARY KEY, a blob, b blob, c blob) WITH compression = {'enabled': false}",
  )
  for (const column of ["a", "b", "c"]) {
    const options = { consistency: CONSISTENCY.all, values: [Buffer.alloc(12 << 20)] }
    await cluster.wait(cluster.client(1).query(`UPDATE ks.huge SET ${column} = ? WHERE k = 1`, options))
  }
  // The row could be streamed as smaller blocks while its cells are in separate SSTables.
  await operate(cluster, 1, "compact")
  const reason = /READ_SIZE from \/10\.0\.0\.1\. A row of ks\.huge does not fit in an internode message of 33 MiB/
  const error = await operate(cluster, 2, "rebuild").catch((failure: Error) => failure)
  expect(String(error)).toMatch(/Streaming ks\.huge range \(-?\d+,-?\d+\] from 10\.0\.0\.1 made no progress/)
  expect(String(error)).toMatch(reason)
  // The digests differ, so the read needs the row from the other node.
  await cluster.wait(cluster.node(2).store.truncate(cluster.table("ks", "huge").id))
  const reading = run(cluster, 2, "SELECT k FROM ks.huge WHERE k = 1")
  await expect(reading).rejects.toThrow(ReadFailureError)
  await expect(reading).rejects.toThrow(reason)
})

test("a join waits indefinitely for a source that is down", async () => {
  const cluster = await start(1, 2)
  await write(cluster, "row tombstones")
  const reads = vi.spyOn(cluster.node(1).store, "read")
  const retries = vi.spyOn(PageRetries.prototype, "failed")
  void cluster.startNode(2)
  await cluster.simulation.run(() => reads.mock.calls.some(([{ table }]) => table.name === "t"))
  cluster.kill(1)
  await cluster.sleep(300_000)
  await cluster.restart(1)
  await untilMembers(cluster, 2)
  await expectEqualReplicas(cluster)
  expect(new Set(retries.mock.results.map(({ type }) => type))).toEqual(new Set(["return"]))
  retries.mockRestore()
})

test("a view scrub compares rows that together are larger than a message", async () => {
  const cluster = await start(2, 2, 1 << 20)
  await run(cluster, 1, "CREATE TABLE ks.big (k int, c int, v int, pad blob, PRIMARY KEY (k, c))")
  await run(
    cluster,
    1,
    "CREATE MATERIALIZED VIEW ks.by_v AS SELECT * FROM ks.big " +
      "WHERE v IS NOT NULL AND k IS NOT NULL AND c IS NOT NULL PRIMARY KEY (v, k, c)",
  )
  await cluster.sleep(2000)
  for (let c = 0; c < 20; c++) {
    const options = { consistency: CONSISTENCY.all, values: [Buffer.alloc(100_000)] }
    await cluster.wait(cluster.client(1).query(`INSERT INTO ks.big (k, c, v, pad) VALUES (1, ${c}, 1, ?)`, options))
    await cluster.simulation.run(() => cluster.running.every(({ views }) => views.pending === 0))
  }
  expect(await new ViewSession(cluster).one("REPAIR MATERIALIZED VIEW ks.by_v DRY RUN")).toMatchObject(NOTHING_FOUND)
})
