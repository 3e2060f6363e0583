// Tests the partial aggregates that serve reads of aggregate views: what reads cost, and that they stay exact when
// replicas differ or when entries change other than through writes.
import { expect, test } from "vitest"
import { liveRows } from "../../coordinator/views/aggregates/aggregate-messages.ts"
import { CONSISTENCY, type Consistency } from "../../cql/errors.ts"
import { ByteReader } from "../../data/support/bytes.ts"
import type { Row } from "../../data/rows/row.ts"
import { decodeRow } from "../../data/rows/row-format.ts"
import { tokenOf } from "../../data/ring/token.ts"
import type { AggregateSizes } from "../../data/views/view-groups.ts"
import { Buffer } from "../../runtime/pure.ts"
import { SimulatedCluster, wholeTable } from "../../simulation/cluster/cluster.ts"
import type { ClientOptions } from "../../simulation/cluster/simulated-client.ts"
import type { Store } from "../../storage/store.ts"
import { mutationOf } from "../../coordinator/views/entries/entry-mutation.ts"

const ROWS = 300
const KEY = Buffer.from("a")
const SIZES: AggregateSizes = {
  leafBits: 2,
  fanoutBits: 2,
  entriesPerRead: 100,
  blockBytes: 200,
  pageBytes: 500,
  maxBytes: 1 << 20,
}

/** Starts a cluster with one group of ROWS rows, whose partial aggregates are cached on every node. */
async function start(nodes: number, sizes: (node: number) => Partial<AggregateSizes> = () => ({})) {
  const cluster = await SimulatedCluster.start({
    seed: 1,
    nodes,
    configure: (node) => ({
      hasViewExtensions: true,
      // This guardrail wraps every SELECT, and must pass the aggregates on.
      guardrails: { tombstone_warn_threshold: 1000 },
      tuning: { aggregateSizes: { ...SIZES, ...sizes(node) } },
    }),
  })
  const run = (text: string, options: ClientOptions = {}, node = 1) =>
    cluster.wait(cluster.client(node).query(text, { consistency: CONSISTENCY.all, ...options }))
  const write = async (...statements: string[]): Promise<void> => {
    await run(`BEGIN UNLOGGED BATCH ${statements.join("; ")} APPLY BATCH`)
    await cluster.sleep(300)
  }
  /** Reads all pages of a query, and decodes the last four bytes of each value as an integer. */
  const ints = async (text: string, options: ClientOptions = {}, node = 1): Promise<string[]> => {
    const { rows, pagingState } = await run(text, options, node)
    const page = rows.map((row) => row.map((value) => value?.readInt32BE(value.length - 4)).join(" "))
    return pagingState === null ? page : [...page, ...(await ints(text, { ...options, pagingState }, node))]
  }
  /** Reads the group by its key, and checks that a scan finds the same. */
  const shown = async (consistency: Consistency = CONSISTENCY.all, node = 1): Promise<string[]> => {
    const named = await ints("SELECT count, sum, max FROM k.v WHERE g = 'a'", { consistency }, node)
    expect(await ints("SELECT count, sum, max FROM k.v HAVING g = 'a'", { consistency }, node)).toEqual(named)
    return named
  }
  await run(`CREATE KEYSPACE k WITH replication = {'class': 'SimpleStrategy', 'replication_factor': ${nodes}}`)
  await run("CREATE TABLE k.t (p int, id int, g text, n int, PRIMARY KEY (p, id))")
  await run(
    "CREATE MATERIALIZED VIEW k.v AS SELECT count(*), sum(n), max(n) FROM k.t WHERE g IS NOT NULL GROUP BY g WITH gc_grace_seconds = 1",
  )
  await write(...Array.from({ length: ROWS }, (_, id) => `INSERT INTO k.t (p, id, g, n) VALUES (0, ${id}, 'a', ${id})`))
  for (let read = 0; read < 2; read++) expect(await shown()).toEqual(["300 44850 299"])
  const view = cluster.table("k", "v")
  const store = (node: number) => cluster.node(node).store as Store
  const queried = () => ints("SELECT count(*), sum(n), max(n) FROM k.t WHERE g = 'a' ALLOW FILTERING")
  return {
    cluster,
    view,
    run,
    write,
    ints,
    shown,
    queried,
    store,
    /** Compares the view with its query, and returns how many entries node 1 had to aggregate for that read. */
    cost: async (): Promise<number> => {
      const { aggregateCache } = cluster.node(1).coordinator
      const before = aggregateCache.entriesCounted
      expect(await shown()).toEqual(await queried())
      return aggregateCache.entriesCounted - before
    },
    /** Returns the group's view entries on node 1, including retractions. */
    entries: (): Row[] => {
      const rows: Row[] = []
      const row = (bytes: Buffer, from: number, to: number) =>
        rows.push(decodeRow(new ByteReader(Buffer.from(bytes.subarray(from, to))))) > 0
      void store(1).read(
        { ...wholeTable(view), target: { kind: "partition", token: tokenOf(KEY), key: KEY } },
        { ...liveRows(() => {}), row },
      )
      return rows
    },
  }
}

test("partial aggregates follow writes, flushes and purges; a deleted maximum or an expired cell recomputes one span", async () => {
  const { cluster, view, run, write, store, cost, entries } = await start(1)
  await cluster.wait(store(1).flush())
  await write("UPDATE k.t SET n = 1000 WHERE p = 0 AND id = 7", "INSERT INTO k.t (p, id, g, n) VALUES (0, 999, 'a', 5)")
  await run("CREATE TABLE k.other (k int PRIMARY KEY)")
  expect(await cost()).toBe(0)
  await write("DELETE FROM k.t WHERE p = 0 AND id = 7", "UPDATE k.t USING TTL 3 SET n = 2 WHERE p = 0 AND id = 100")
  expect(await cost()).toSatisfy((counted: number) => counted > 0 && counted < 40)
  await cluster.wait(store(1).flush())
  await cluster.sleep(300_000)
  expect(await cost()).toSatisfy((counted: number) => counted > 0 && counted < 20)
  await cluster.wait(store(1).compact(view.id))
  expect(entries(), "the retraction is purged").toHaveLength(ROWS)
  expect(await cost()).toBe(0)
})

test("scattered expiry costs a few entries for each expired row", async () => {
  const { cluster, write, cost } = await start(1, () => ({ leafBits: 6, entriesPerRead: 1000 }))
  const expire = (id: number, ttl: number): string =>
    `UPDATE k.t USING TTL ${ttl} SET g = 'a' WHERE p = 0 AND id = ${id}`
  // Five rows expire every ten seconds.
  await write(...Array.from({ length: ROWS }, (_, id) => expire(id, 5 + 10 * (id % 60))))
  let counted = 0
  for (let round = 0; round < 30; round++) {
    // One row is saved just before it expires, and another expires earlier than planned.
    if (round === 3) await write(expire(4, 0), expire(290, 5))
    await cluster.sleep(10_000)
    counted += await cost()
  }
  expect(counted).toBeLessThan(10 * 5 * 30)
})

test("partial aggregates reflect entries that a view scrub removes, that are streamed in, and that are truncated", async () => {
  const { cluster, view, run, store, shown, entries } = await start(1)
  const last = entries().at(-1) as Row
  const clustering = Buffer.from(last.clustering)
  const { scrub } = store(1)
  await cluster.wait(
    scrub.replace(view.id, [{ watch: scrub.watch(view.id, KEY, clustering), key: KEY, clustering, mutation: null }]),
  )
  expect(await shown()).toEqual(["299 44551 298"])
  const mutation = mutationOf({ view, key: KEY }, last)
  const memory = new SharedArrayBuffer(mutation.length)
  mutation.copy(Buffer.from(memory))
  const endCopy = store(1).operations.suspendPurging(view.id)
  await cluster.wait(
    store(1).operations.ingest(view.id, [{ memory: new Uint8Array(memory), isTruncatedOrDropped: () => false }]),
  )
  endCopy()
  expect(await shown()).toEqual(["300 44850 299"])
  await run("TRUNCATE k.t")
  expect(await shown()).toEqual([])
  expect(cluster.node(1).coordinator.aggregateCache.bytes).toBe(0)
})

test.each([
  ["of one size", () => ({})],
  [
    "of different sizes, beyond their budget",
    (node: number) => ({ leafBits: node, entriesPerRead: 20 * node, maxBytes: 15_000 }),
  ],
])("a quorum read is exact although each replica misses different writes, with spans %s", async (_name, sizes) => {
  const { cluster, view, write, store, shown, queried, entries } = await start(3, sizes)
  const old = entries()
  const changes = [
    "DELETE FROM k.t",
    "UPDATE k.t SET g = 'b'",
    "UPDATE k.t SET n = 500",
    "UPDATE k.t SET g = 'a', n = 1",
  ]
  await write(...Array.from({ length: 26 }, (_, index) => `${changes[index % 4]} WHERE p = 0 AND id = ${13 * index}`))
  const current = entries()
  for (const { node } of cluster.running) {
    await cluster.wait(store(node).truncate(view.id))
    const some = [
      ...old.filter((_, index) => index % 50 !== node),
      ...current.filter((_, index) => index % 3 !== node - 1),
    ]
    for (const entry of some) void store(node).apply(mutationOf({ view, key: KEY }, entry), "view", null)
  }
  const expected = await queried()
  for (const { node, coordinator } of cluster.running) {
    for (const level of [CONSISTENCY.quorum, CONSISTENCY.all]) expect(await shown(level, node)).toEqual(expected)
    expect(await shown(CONSISTENCY.one, node)).not.toEqual(expected)
    expect(coordinator.aggregateCache.bytes).toBeLessThanOrEqual({ ...SIZES, ...sizes(node) }.maxBytes)
  }
})

test("groups of any size are found in both orders, in pages and with filters; DESCRIBE output recreates the same views", async () => {
  const { cluster, run, write, ints } = await start(1)
  await run("CREATE TABLE k.w (p int, c decimal, id int, n int, PRIMARY KEY (p, c, id))")
  await run("CREATE MATERIALIZED VIEW k.wv AS SELECT sum(n) AS s FROM k.w GROUP BY p, c HAVING count(*) != 16")
  for (const p of [0, 1]) {
    await write(
      ...[40, 1, 16, 210, 17, 2].flatMap((rows, c) =>
        Array.from(
          { length: rows },
          (_, id) => `INSERT INTO k.w (p, c, id, n) VALUES (${p}, ${c}${id % 2 === 0 ? ".0" : ""}, ${id}, ${id + p})`,
        ),
      ),
    )
  }
  const clauses = [
    ["", ""],
    ["", "PER PARTITION LIMIT 3 LIMIT 5"],
    ["WHERE p = 1", "ORDER BY c DESC"],
    ["WHERE p IN (0, 1, 2) AND c = 3.00", ""],
    ["WHERE p = 0 AND c IN (0, 3, 9)", "ORDER BY c DESC"],
    ["WHERE p = 0 AND c > 0 AND c <= 4", ""],
    ["WHERE p > 0 AND c >= 3", "ALLOW FILTERING"],
  ]
  for (const [where, rest] of clauses) {
    // In a reversed read, a table shows a group's key in the form that its last row has. A view shows one form in both
    // directions.
    const query = `SELECT p, c, sum(n) FROM k.w ${where} GROUP BY p, c HAVING count(*) != 16`
    const expected = rest === "ORDER BY c DESC" ? (await ints(query)).toReversed() : await ints(`${query} ${rest}`)
    for (const pageSize of [1, 2, 100])
      expect(await ints(`SELECT p, c, s FROM k.wv ${where} ${rest}`, { pageSize }), `${where} ${rest}`).toEqual(
        expected,
      )
  }
  await run("CREATE MATERIALIZED VIEW k.whole AS SELECT count(*) FROM k.t WHERE n > 1 HAVING count > 1")
  await run("CREATE MATERIALIZED VIEW k.computed AS SELECT g AS name, max(g) FROM k.t GROUP BY g, n % 2")
  for (const name of ["wv", "whole", "computed"]) {
    const before = cluster.table("k", name).view
    const { rows } = await run(`DESCRIBE MATERIALIZED VIEW k.${name}`)
    await run(`DROP MATERIALIZED VIEW k.${name}`)
    await run(String(rows[0]?.[3]))
    expect(cluster.table("k", name).view).toEqual(before)
  }
})
