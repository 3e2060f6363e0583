// Tests scans over the groups of aggregate views with several kinds of keys, with clock skew, and under admission control.
import { expect, test, vi } from "vitest"
import { CONSISTENCY } from "../../cql/errors.ts"
import { CachedGroups } from "../../cql/select/sources/cached-groups.ts"
import { STORED_ROWS } from "../../cql/select/run/row-source.ts"
import { SimulatedRandom } from "../../runtime/simulated/simulated-random.ts"
import { SimulatedCluster } from "../../simulation/cluster/cluster.ts"
import type { ClientOptions } from "../../simulation/cluster/simulated-client.ts"

/** Reads all pages at QUORUM. */
async function rowsOf(cluster: SimulatedCluster, text: string, options: ClientOptions = {}): Promise<string[]> {
  const { rows, pagingState } = await cluster.client(1).query(text, { consistency: CONSISTENCY.quorum, ...options })
  const page = rows.map((row) => row.map((value) => String(value)).join(" "))
  return pagingState === null ? page : [...page, ...(await rowsOf(cluster, text, { ...options, pagingState }))]
}

/** Runs a query so that it adds up the rows of its groups. */
function withoutCaches(read: () => Promise<string[]>): Promise<string[]> {
  vi.spyOn(CachedGroups.prototype, "read").mockImplementation((command, sink) => STORED_ROWS.read(command, sink))
  return read().finally(() => vi.restoreAllMocks())
}

async function start(nodes: number, statements: readonly string[]): Promise<SimulatedCluster> {
  const cluster = await SimulatedCluster.start({
    seed: 1,
    nodes,
    configure: () => ({ hasViewExtensions: true, tuning: { maxHeldAnswerBytes: 200_000 } }),
  })
  const keyspace = "CREATE KEYSPACE k WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 3}"
  for (const text of [keyspace, ...statements]) await cluster.wait(rowsOf(cluster, text))
  do await cluster.sleep(1000)
  while (cluster.running.some(({ views }) => views.pending > 0))
  return cluster
}

test("scans queue while too many response bytes are held, and all of them complete", async () => {
  const cluster = await start(3, [
    "CREATE TABLE k.t (id int PRIMARY KEY, g int, s text)",
    "CREATE MATERIALIZED VIEW k.v AS SELECT count(*), max(s) FROM k.t GROUP BY g",
    "WAIT FOR VIEW k.v",
    ...Array.from({ length: 10 }, (_, id) => `INSERT INTO k.t (id, g, s) VALUES (${id}, ${id}, '${"x".repeat(4000)}')`),
  ])
  const scans = Array.from({ length: 60 }, () =>
    rowsOf(cluster, "SELECT count FROM k.v").then(({ length }) => length, String),
  )
  expect(new Set(await cluster.wait(Promise.all(scans)))).toEqual(new Set([10]))
  expect(cluster.node(1).coordinator.heldResponseBytes).toBe(0)
})

test.each([
  ["int", ["1", "2", "3"]],
  ["boolean", ["true", "false", "blobAsBoolean(0x02)"]],
  ["double", ["0.0", "-0.0", "NaN", "blobAsDouble(0x7ff8000000000001)"]],
])("a scan of %s partitions with two clustering columns returns what a read of rows does", async (type, keys) => {
  const random = new SimulatedRandom(type)
  const pick = (from: string[]): string => from[random.below(from.length)] as string
  const insert = (): string =>
    `INSERT INTO k.t (id, a, b, c, n) VALUES (${random.below(60)}, ${pick(keys)}, ${pick(["''", "'x'", "'y'"])},
     ${pick(["1", "2", "3", "blobAsInt(0x)"])}, ${pick(["null", "1.5", "1.50", "7"])})`
  const cluster = await start(4, [
    `CREATE TABLE k.t (id int PRIMARY KEY, a ${type}, b text, c int, n decimal)`,
    `CREATE MATERIALIZED VIEW k.v AS SELECT count(*), sum(n) AS sum_n, min(n) AS min_n, avg(n) AS avg_n FROM k.t GROUP BY a, b, c
     WITH CLUSTERING ORDER BY (b DESC, c ASC)`,
    "WAIT FOR VIEW k.v",
    ...Array.from({ length: 60 }, insert),
  ])
  const [one, two] = [`WHERE a = ${keys[0]}`, `WHERE a IN (${keys[0]}, ${keys[1]})`]
  for (const clauses of [
    `${one} AND b = 'x' AND c > 1`,
    `${one} AND b = ''`,
    `${two} AND b < 'y'`,
    `${one} AND (b, c) >= ('x', 2)`,
    `${two} PER PARTITION LIMIT 3 LIMIT 5`,
    "WHERE count > 1 PER PARTITION LIMIT 2",
    "WHERE c = 2 PER PARTITION LIMIT 2 ALLOW FILTERING",
    `WHERE token(a) = token(${keys[1]})`,
    "ORDER BY sum_n DESC LIMIT 3",
    "",
  ]) {
    await cluster.wait(rowsOf(cluster, insert()))
    await cluster.sleep(500)
    // JSON hides the encodings of true and NaN, which a group need not preserve (`showsWrittenKey`).
    const read = (pageSize: number) => cluster.wait(rowsOf(cluster, `SELECT JSON * FROM k.v ${clauses}`, { pageSize }))
    const expected = await withoutCaches(() => read(5000))
    for (const pageSize of [1, 5000]) expect(await read(pageSize), clauses).toEqual(expected)
  }
  expect(cluster.running.some(({ coordinator }) => coordinator.aggregateCache.blocks.bytes > 0)).toBe(true)
})

test("cached groups stay exact while the time of reads moves back and forth across expiries", async () => {
  const random = new SimulatedRandom("clock skew")
  const write = (): string =>
    `UPDATE k.t USING TTL ${1000 + random.below(300)} SET n = ${random.below(100)}
     ${random.below(3) === 0 ? "" : `, g = ${Math.max(0, random.below(20) - 15)}`} WHERE id = ${random.below(150)}`
  const cluster = await start(3, [
    "CREATE TABLE k.t (id int PRIMARY KEY, g int, n int)",
    "CREATE MATERIALIZED VIEW k.v AS SELECT count(*), sum(n), max(n) FROM k.t GROUP BY g",
    "WAIT FOR VIEW k.v",
    ...Array.from({ length: 200 }, write),
  ])
  const firstExpiry = Math.floor(cluster.node(1).process.clock.nowMicros() / 1e6) + 1000
  let expected: string[] = []
  for (let step = 0; step < 120; step++) {
    if (random.below(3) === 0) await cluster.wait(rowsOf(cluster, write()))
    await cluster.sleep(200)
    const options = { nowSeconds: firstExpiry + 3 * step - random.below(8) }
    const read = () => cluster.wait(rowsOf(cluster, "SELECT JSON * FROM k.v", options))
    expected = await withoutCaches(read)
    expect(await read()).toEqual(expected)
  }
  expect(expected).toEqual([])
})
