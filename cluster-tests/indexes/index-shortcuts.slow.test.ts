// Tests the shortcuts of index reads: shards that term filters skip, and lookups that are sent in batches.
import { expect, test, vi } from "vitest"
import { VERB } from "../../coordinator/requests/messages.ts"
import { CONSISTENCY, RequestError } from "../../cql/errors.ts"
import { shardRange, termPrefix } from "../../data/indexes/index-table.ts"
import { DEFAULT_SIZES } from "../../data/support/internal-sizes.ts"
import { NO_LIMIT, type ReadCommand } from "../../data/store/read-command.ts"
import { MAX_TOKEN, MIN_TOKEN } from "../../data/ring/token.ts"
import { RowCollector } from "../../coordinator/indexes/row-entries.ts"
import { prefixSlice } from "../../coordinator/indexes/row-lookups.ts"
import type { SimulatedCluster } from "../../simulation/cluster/cluster.ts"
import { TermFilters } from "../../storage/tables/term-filters.ts"
import { everyPage, writeToTwo } from "../simulated/index-cluster.ts"
import { pick } from "../simulated/random-views.ts"
import { forSeeds } from "../simulated/seeds.ts"
import { runNemesis } from "../simulated/view-nemesis.ts"
import { ReadRun } from "../../storage/read/read-run.ts"
import { ViewSession } from "../simulated/view-session.ts"

const QUORUM = { consistency: CONSISTENCY.quorum }
/** Enough searches to fill the filters of a small index. */
const SEARCHES = 70
const TERMS = 12

async function indexed(rows: number, nodes: number): Promise<ViewSession> {
  const session = await ViewSession.start(rows, { nodes }, nodes)
  await session.run("ALTER TABLE k.t WITH speculative_retry = 'NONE'")
  for (const column of "ab") await session.run(`CREATE INDEX ON k.t (${column}) USING 'sai'`)
  await session.cluster.sleep(10_000)
  return session
}

/** Runs a query at QUORUM on node 1, and counts its rows and the reads that the node sends. */
async function cost(session: ViewSession, text: string): Promise<{ rows: number; reads: number }> {
  const { network } = session.cluster.node(1).parts
  const send = network.send.bind(network)
  let reads = 0
  network.send = (to, lane, bytes) => {
    if (bytes[0] === VERB.read) reads++
    return send(to, lane, bytes)
  }
  const { length } = await session.rows(text, QUORUM)
  network.send = send
  return { rows: length, reads }
}

/** Returns the number of entries for an int term in the first index of k.t on one node. */
async function entryCount(cluster: SimulatedCluster, node: number, term: number): Promise<number> {
  const command: ReadCommand = {
    table: cluster.table("k", "t").indexes[0]!.table,
    nowSeconds: 0,
    target: { kind: "range", range: shardRange({ start: MIN_TOKEN, end: MAX_TOKEN }) },
    slices: [prefixSlice(termPrefix(Buffer.from([0, 0, 0, term])))],
    reversed: false,
    limit: NO_LIMIT,
    perPartitionLimit: NO_LIMIT,
    after: null,
  }
  const sink = new RowCollector()
  await cluster.node(node).store.read(command, sink)
  return sink.take().length
}

test("an index read takes two round trips, for one match or hundreds", async () => {
  const session = await indexed(600, 3)
  for (const [where, rows] of Object.entries({ "b = 7": 1, "b < 5": 5, "a = 1": 120, "b >= 0": 600 }))
    expect(await cost(session, `SELECT * FROM k.t WHERE ${where}`), where).toEqual({ rows, reads: 2 })

  // Only the row on which the replicas differ is read again, first for a digest and then for data. That repairs it.
  await writeToTwo(session.cluster, `DELETE FROM k.t USING TIMESTAMP ${2 ** 52} WHERE p = 6`, 0)
  expect(await cost(session, "SELECT * FROM k.t WHERE a = 1")).toEqual({ rows: 119, reads: 4 })
  expect(await cost(session, "SELECT * FROM k.t WHERE a = 1")).toEqual({ rows: 119, reads: 2 })
})

test("a scan of a join reads each side once", async () => {
  const session = await ViewSession.start(200)
  const join = "k.t x JOIN k.t y ON x.p = y.b PRIMARY KEY (x.p, q) WITH speculative_retry = 'NONE'"
  await session.run(`CREATE MATERIALIZED VIEW k.v AS SELECT y.p AS q FROM ${join}`)
  await session.run("WAIT FOR VIEW k.v")
  expect(await cost(session, "SELECT * FROM k.v")).toEqual({ rows: 200, reads: 2 })
})

test("filters that were filled before or during an index build are replaced", async () => {
  const session = await ViewSession.start(100, { nodes: 1 }, 1)
  const { cluster } = session
  const { store } = cluster.node(1)
  const apply = store.apply.bind(store)
  const resumed = Promise.withResolvers<void>()
  store.apply = (mutation, ...rest) => {
    const copy = Buffer.from(mutation)
    return resumed.promise.then(() => apply(copy, ...rest))
  }
  await session.run("CREATE INDEX ON k.t (a) USING 'sai'")
  for (let count = 0; count < SEARCHES; count++) expect(await cluster.wait(entryCount(cluster, 1, 1))).toBe(0)
  resumed.resolve()
  await cluster.sleep(10_000)
  expect(await session.rows("SELECT * FROM k.t WHERE a = 1")).toHaveLength(20)
})

test("filters find equal values with different bytes, and grow with their shard", async () => {
  const session = await ViewSession.start(0, { nodes: 1, sizes: { ...DEFAULT_SIZES, rowsPerChunk: 20 } }, 1)
  await session.run("CREATE TABLE k.d (p int, c int, v decimal, PRIMARY KEY (p, c))")
  await session.run("CREATE INDEX ON k.d (v) USING 'sai'")
  await session.cluster.sleep(10_000)
  // Descending values arrive behind the scan that fills the filter.
  for (let c = 200; c > 0; c--) {
    await session.run(`INSERT INTO k.d (p, c, v) VALUES (0, ${c}, ${c}.5)`)
    expect(await session.rows(`SELECT c FROM k.d WHERE v = ${c}.50`)).toEqual([{ c }])
  }
  for (let c = 200; c > 0; c--) expect(await session.rows(`SELECT c FROM k.d WHERE v = ${c}.500`)).toEqual([{ c }])
  const read = vi.spyOn(ReadRun.prototype, "begin")
  await session.run("SELECT count(*) FROM k.d WHERE v = 1.5")
  const partitions = read.mock.calls.filter(([{ target }]) => target.kind === "partition")
  expect(partitions.map(([{ table }]) => table.kind)).toEqual(["index", "table"])
  read.mockRestore()
})

forSeeds("index reads equal a filtered scan after faults", 2, async (_, environment) => {
  const cluster = await environment.start({})
  const session = new ViewSession(cluster)
  const random = cluster.simulation.random.child("statements")
  const { clock } = cluster.simulation
  await session.run(`CREATE KEYSPACE k WITH replication = ${environment.replicationText}`)
  // `copy` always equals `v`, and has no index.
  await session.run("CREATE TABLE k.t (p int, c int, v int, copy int, PRIMARY KEY (p, c))")
  await session.run("CREATE INDEX ON k.t (v) USING 'sai'")
  const write = (): string => {
    const [p, c, v] = [random.below(30), random.below(4), random.below(TERMS)]
    if (random.below(8) === 0) return `DELETE FROM k.t WHERE p = ${p} AND c >= ${c}`
    return `INSERT INTO k.t (p, c, v, copy) VALUES (${p}, ${c}, ${v}, ${v})`
  }
  const fillFilters = async (): Promise<void> => {
    for (const { node } of cluster.running)
      for (let count = 0; count < SEARCHES; count++) await cluster.wait(entryCount(cluster, node, TERMS))
  }
  const compare = async (): Promise<void> => {
    const condition = `${pick(random, ["=", "=", "=", ">"])} ${random.below(TERMS)} LIMIT ${pick(random, [3, 1000])}`
    const read = (column: string, pageSize: number): Promise<string[]> => {
      const text = `SELECT * FROM k.t WHERE ${column} ${condition} ALLOW FILTERING`
      return everyPage(cluster, pick(random, cluster.running).node, text, CONSISTENCY.all, pageSize)
    }
    expect(await read("v", pick(random, [2, 7, 100])), condition).toEqual(await read("copy", 0))
  }
  await cluster.sleep(2000)
  await fillFilters()

  environment.startBackgroundFaults(cluster)
  const endMs = clock.monotonicMs() + 4000
  const isOver = (): boolean => clock.monotonicMs() >= endMs
  const requests = async (): Promise<void> => {
    for (; !isOver(); await clock.sleep(random.float() * 50)) {
      if (cluster.running.length === 0) continue
      const text = random.below(4) === 0 ? `SELECT * FROM k.t WHERE v = ${random.below(TERMS)}` : write()
      session
        .send(text, QUORUM, pick(random, cluster.running).node)
        .catch((error: unknown) => expect(error).toBeInstanceOf(RequestError))
    }
  }
  const faults = { isOver, truncated: "k.t", note: () => undefined }
  await cluster.wait(Promise.all([requests(), runNemesis(cluster, environment, random.child("nemesis"), faults)]))
  await environment.settle(cluster, 12_000)

  for (let count = 0; count < 4; count++) await compare()
  await fillFilters()
  for (let count = 0; count < 30; count++) await session.run(write())
  for (let count = 0; count < 6; count++) await compare()
  const mayContain = vi.spyOn(TermFilters.prototype, "mayContain")
  await session.run("SELECT count(*) FROM k.t WHERE v = 0")
  const skipped = mayContain.mock.results.filter(({ value }) => value === false).length
  mayContain.mockRestore()
  expect(skipped).toBeGreaterThan(0)
})
