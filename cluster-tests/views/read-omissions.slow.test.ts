// Compares SELECTs whose replicas omit hidden view entries or unselected collections with the same SELECTs without
// omissions, while replicas differ, data expires, and files are flushed, compacted and lost.
import { afterEach, beforeEach, expect, test, vi } from "vitest"
import { declineGroupScans } from "./declined-scans.ts"
import { ReadReconciler } from "../../coordinator/reads/read-reconciler.ts"
import { VERB } from "../../coordinator/requests/messages.ts"
import { Scrubber } from "../../coordinator/views/scrub/scrubber.ts"
import { CONSISTENCY } from "../../cql/errors.ts"
import type { CommandSink, RequestObserver } from "../../cql/request-observer.ts"
import { SelectPlan } from "../../cql/select/run/select-plan.ts"
import type { RowSink } from "../../data/store/local-store.ts"
import { DEFAULT_SIZES } from "../../data/support/internal-sizes.ts"
import { VIEW_PURGE_AFTER_SECONDS } from "../../data/entries/view-message-age.ts"
import { ReadCapture } from "../../node/recording/read-capture.ts"
import { spied } from "../../node/recording/spied.ts"
import { SimulatedRandom } from "../../runtime/simulated/simulated-random.ts"
import type { ClusterOptions } from "../../simulation/cluster/cluster.ts"
import { FAULT_FREE_KNOBS } from "../../simulation/cluster/environment.ts"
import { drawSizes } from "../../simulation/cluster/shrunken-sizes.ts"
import type { ClientOptions } from "../../simulation/cluster/simulated-client.ts"
import { ColumnRuns } from "../../storage/merge/column-runs.ts"
import { HiddenBuckets } from "../../storage/merge/hidden-buckets.ts"
import { HiddenRangeSpace, HiddenRanges } from "../../storage/merge/hidden-ranges.ts"
import { PartitionMerge } from "../../storage/merge/partition-merge.ts"
import { commandOf } from "../../storage/testing.ts"
import { pass } from "../simulated/purging.ts"
import { operate } from "../simulated/members.ts"
import { forSeeds } from "../simulated/seeds.ts"
import { type Values, ViewSession, scrub, valuesOf } from "../simulated/view-session.ts"

const ONE = { consistency: CONSISTENCY.one }
const QUORUM = { consistency: CONSISTENCY.quorum }
const HEAD = "SELECT p FROM k.v WHERE a = 0 LIMIT 2"
const SETS = "CREATE TABLE k.s (p int, c int, a int, e set<int>, m map<int, int>, z int, PRIMARY KEY (p, c))"
/** The comparisons need requests that succeed, so these histories inject their own faults. */
const { diskReads: _reads, sizes: _sizes, sync: _sync, ...KNOBS } = FAULT_FREE_KNOBS

// A background scrub could repair a replica between two reads that are compared, so the histories run their own.
beforeEach(() => void vi.spyOn(Scrubber.prototype, "start").mockReturnValue())
afterEach(() => void vi.restoreAllMocks())

const numbers = (count: number): string => Array.from({ length: count }, (_, index) => index).join()

async function allPages(session: ViewSession, text: string, options: ClientOptions, node: number): Promise<Values[]> {
  let page = await session.run(text, options, node)
  let rows = valuesOf(page)
  while (page.pagingState !== null) {
    page = await session.run(text, { ...options, pagingState: page.pagingState }, node)
    rows = rows.concat(valuesOf(page))
  }
  return rows
}

/** Reads on the general path, without omissions and without scans of groups. */
async function withoutOmissions(
  session: ViewSession,
  text: string,
  options: ClientOptions,
  node: number,
): Promise<Values[]> {
  const { coordinator, store } = session.cluster.node(node).parts
  const read = coordinator.read.bind(coordinator)
  const spies = [
    vi.spyOn(coordinator, "read").mockImplementation((command, level, sink, completion) => {
      read(command, level, Object.defineProperty(sink, "omissions", { value: undefined }), completion)
    }),
    declineGroupScans(() => true),
    vi.spyOn(store, "readDirect").mockReturnValue(false),
  ]
  const rows = await session.rows(text, options, node)
  for (const spy of spies) spy.mockRestore()
  return rows
}

async function expectSameRows(session: ViewSession, random: SimulatedRandom, text: string): Promise<void> {
  const { cluster } = session
  const node = 1 + random.below(3)
  const options = random.below(2) === 0 ? ONE : {}
  // Start with a new second, so that nothing expires between the two reads.
  await cluster.sleep(1005 - (Math.floor(cluster.simulation.clock.nowMicros() / 1000) % 1000))
  const rows = await allPages(session, text, { ...options, pageSize: random.below(2) === 0 ? 3 : 100 }, node)
  expect(rows, `${text} on node ${node}`).toEqual(await withoutOmissions(session, text, options, node))
}

async function disturbFiles({ cluster }: ViewSession, random: SimulatedRandom, table: string): Promise<void> {
  const { store } = cluster.node(1 + random.below(3))
  const { id } = cluster.table("k", table)
  if (random.below(2) === 0) await cluster.wait(store.flush(id))
  if (random.below(6) === 0) await cluster.wait(store.compact(id))
  if (random.below(30) === 0) await cluster.wait(store.truncate(id))
}

/** Every other seed has responses so small that they are cut. */
function seededOptions(seed: number): Partial<ClusterOptions> {
  return { configure: () => (seed % 2 === 0 ? { tuning: { maxHeldAnswerBytes: 32 << 10 } } : {}) }
}

forSeeds(
  "reads that skip hidden entries",
  6,
  async (seed, environment) => {
    const random = new SimulatedRandom(`hidden ${seed}`)
    const pick = (...choices: string[]): string => choices[random.below(choices.length)]!
    const drawn = drawSizes(seed, "mixed")
    // A run is remembered only if it fits in one chunk.
    const sizes = { ...drawn, hiddenRunEntries: Math.min(drawn.rowsPerChunk, 1 + random.below(3)) }
    const session = await ViewSession.start(0, environment.clusterOptions({ ...seededOptions(seed), sizes }))
    await session.run("CREATE TABLE k.q (g int, p int, a int, b int, PRIMARY KEY (g, p))")
    const [definition, partition, order] = (
      [
        ["PRIMARY KEY (a, p, g)", "a", "p"],
        ["PRIMARY KEY (g, b, p) WITH CLUSTERING ORDER BY (b DESC, p ASC)", "g", "b"],
        ["WHERE a = 0 PRIMARY KEY (g, p)", "g", "p"],
      ] as const
    )[seed % 3]!
    await session.run(`CREATE MATERIALIZED VIEW k.v AS SELECT * FROM k.q ${definition}`)
    await session.run("WAIT FOR VIEW k.v")
    const lookups = vi.spyOn(HiddenRanges.prototype, "get")
    let feed = (): void => undefined
    for (let round = 0; round < 30; round++) {
      if (round % 6 === 5) {
        feed()
        await session.run("WAIT FOR VIEW k.v")
        if (round > 6) await scrub(session.cluster, "v", true)
        feed = isolateWrites(session, 2 + random.below(2))
      }
      for (let count = round === 0 ? 60 : 8; count > 0; count--) {
        const p = random.below(30)
        const text = pick(
          `INSERT INTO k.q (g, p, a, b) VALUES (0, ${p}, 0, ${random.below(30)}) USING TTL ${pick("0", "0", "2", "9")}`,
          `UPDATE k.q SET ${pick("a = 1", "a = 1", "a = 0", "a = null", `b = ${random.below(30)}`)} WHERE g = 0 AND p = ${p}`,
          `DELETE FROM k.q WHERE g = 0 AND p = ${p}`,
        )
        await session.run(text, QUORUM)
      }
      await session.cluster.sleep(2000)
      await disturbFiles(session, random, "v")
      for (let count = 0; count < 6; count++) {
        const slice = pick("", `AND ${order} ${pick("<", "<=", "=", ">=", ">")} ${random.below(30)}`)
        const several = `AND ${order} IN (${Array.from({ length: 12 }, (_, at) => (round + 7 * at) % 30).join()})`
        const where = `WHERE ${partition} = 0 ${count === 5 ? several : slice} ORDER BY ${order} ${pick("ASC", "DESC")}`
        await expectSameRows(
          session,
          random,
          `SELECT * FROM k.v ${count === 0 ? "" : where} LIMIT ${pick("1", "4", "99")}`,
        )
      }
    }
    expect(lookups.mock.results.some(({ value }) => value.length > 0)).toBe(true)
  },
  KNOBS,
)

const SCANNED_VIEWS = [
  "SELECT * FROM k.o WHERE a IS NULL",
  "SELECT o.p, q.c, q.b FROM k.o o LEFT JOIN k.q q ON q.p = o.p WHERE o.a = 0",
  "SELECT * FROM k.q WHERE a = 0 PRIMARY KEY (c, p)",
  "SELECT * FROM k.q PRIMARY KEY (b, p, c)",
  "SELECT q.p, q.c, o.b FROM k.q q JOIN k.o o ON q.p = o.p",
]

forSeeds(
  "scans that skip hidden partitions",
  10,
  async (seed, environment) => {
    const random = new SimulatedRandom(`partitions ${seed}`)
    const pick = (...choices: string[]): string => choices[random.below(choices.length)]!
    const hidden = { hiddenRunEntries: 1, hiddenBucketBits: 5 + random.below(4), rowsPerChunk: 8 + random.below(60) }
    const sizes = { ...drawSizes(seed, "mixed"), ...hidden }
    const session = await ViewSession.start(0, environment.clusterOptions({ ...seededOptions(seed), sizes }))
    await session.run("CREATE TABLE k.o (p int PRIMARY KEY, a int, b int)")
    await session.run("CREATE TABLE k.q (p int, c decimal, a int, b int, PRIMARY KEY (p, c))")
    await session.run(`CREATE MATERIALIZED VIEW k.v AS ${SCANNED_VIEWS[seed % SCANNED_VIEWS.length]}`)
    const skips = vi.spyOn(HiddenBuckets.prototype, "isMarked")
    let feed = (): void => undefined
    for (let round = 0; round < 18; round++) {
      if (round % 6 === 0) {
        feed()
        await session.run("WAIT FOR VIEW k.v")
        if (round > 6) await scrub(session.cluster, "v", true)
      } else if (round % 6 === 2) feed = isolateWrites(session, 2 + random.below(2))
      for (let count = round === 0 ? 80 : 14; count > 0; count--) {
        const [p, b, c] = [random.below(20), random.below(30), `${random.below(12)}.${pick("5", "50")}`]
        const ttl = `USING TTL ${pick("0", "2", "9")}`
        const text = pick(
          `INSERT INTO k.q (p, c, a, b) VALUES (${p}, ${c}, ${pick("0", "1")}, ${b}) ${ttl}`,
          `UPDATE k.o ${ttl} SET ${pick("a = 0", "a = 0", "a = 1", "a = null", `b = ${b}`)} WHERE p = ${p}`,
          `DELETE FROM ${pick("k.o WHERE", "k.q WHERE", `k.q WHERE c ${pick("=", "<")} ${c} AND`)} p = ${p}`,
        )
        await session.run(text, QUORUM)
      }
      await session.cluster.sleep(2000)
      await disturbFiles(session, random, pick("v", "q"))
      for (const limit of ["", "LIMIT 1", "PER PARTITION LIMIT 1 LIMIT 4"])
        await expectSameRows(session, random, `SELECT * FROM k.v ${limit}`)
    }
    expect(skips.mock.results.some(({ value }) => value === true)).toBe(true)
  },
  KNOBS,
)

test("a scan at QUORUM examines no history, even if a replica still shows a row that has left", async () => {
  const session = await ViewSession.start(0, { sizes: DEFAULT_SIZES })
  await session.run("CREATE MATERIALIZED VIEW k.v AS SELECT p FROM k.t WHERE a IS NULL")
  const examined = (): number => session.cluster.running.reduce((sum, { store }) => sum + store.rowsMerged(), 0)
  const costOf = async (rows: number): Promise<number> => {
    const before = examined()
    expect(await session.rows("SELECT * FROM k.v", QUORUM, 3)).toHaveLength(rows)
    return examined() - before
  }
  for (const size of [100, 800]) {
    await session.run(`UPDATE k.t SET a = null, b = 1 WHERE p IN (-1, -2, -3, ${numbers(size)})`)
    await session.run(`UPDATE k.t SET a = 1 WHERE p IN (${numbers(size)})`)
    await session.run("WAIT FOR VIEW k.v")
    for (let count = 0; count < 2; count++) await session.rows("SELECT * FROM k.v")
    expect(await costOf(3)).toBeLessThanOrEqual(3 * 3)
  }
  isolateWrites(session, 3)
  await session.run("UPDATE k.t SET a = 1 WHERE p = -1", QUORUM)
  await session.cluster.sleep(100)
  expect(await costOf(2)).toBeLessThan(25)
})

test("a join repairs a row that each replica shows, but that their deletions remove together", async () => {
  const session = await ViewSession.start(1, { nodes: 2 }, 2)
  await session.run("CREATE TABLE k.q (p int, c int, a int, b int, PRIMARY KEY (p, c))")
  await session.run("CREATE MATERIALIZED VIEW k.v AS SELECT q.p, q.c, t.b FROM k.t t JOIN k.q q ON q.p = t.p")
  await session.run("WAIT FOR VIEW k.v")
  for (const read of ["SELECT * FROM k.v", "SELECT * FROM k.v WHERE p = 0"]) {
    await session.run("UPDATE k.q SET a = 1, b = 1 WHERE p = 0 AND c = 0")
    await session.writeBypassingViews("DELETE a FROM k.q WHERE p = 0 AND c = 0", [1])
    await session.writeBypassingViews("DELETE b FROM k.q WHERE p = 0 AND c = 0", [2])
    expect(await session.rows(read, ONE)).toHaveLength(1)
    expect(await session.rows(read)).toEqual([])
    for (const node of [1, 2]) expect(await session.rows(read, ONE, node)).toEqual([])
  }
})

forSeeds(
  "reads that omit collections",
  4,
  async (seed, environment) => {
    const random = new SimulatedRandom(`collections ${seed}`)
    const pick = (...choices: string[]): string => choices[random.below(choices.length)]!
    const session = await ViewSession.start(0, environment.clusterOptions(seededOptions(seed)))
    await session.run(SETS)
    const lookups = vi.spyOn(ColumnRuns.prototype, "cached")
    for (let round = 0; round < 40; round++) {
      const feed = isolateWrites(session, 2 + random.below(3))
      for (let count = 0; count < 6; count++) {
        const c = random.below(6)
        const ttl = `USING TTL ${pick("0", "0", "4")}`
        const row = `WHERE p = 0 AND c = ${c}`
        const text = pick(
          `UPDATE k.s ${ttl} SET e = ${pick("", "e +", "e -")} {${numbers(30 + random.below(10))}} ${row}`,
          `UPDATE k.s ${ttl} SET ${pick("a", "z", "m[1]", "m[2]")} = ${pick("null", String(round))} ${row}`,
          pick(
            `DELETE ${pick("", "e", "m", "a, z")} FROM k.s ${row}`,
            `DELETE FROM k.s WHERE p = 0 AND c > ${c}`,
            `INSERT INTO k.s (p, c, e, z) VALUES (0, ${c}, {${numbers(33)}}, 7) ${ttl}`,
          ),
        )
        await session.run(text, QUORUM)
      }
      feed()
      if (round === 25) for (const change of ["DROP a", "ADD a int"]) await session.run(`ALTER TABLE k.s ${change}`)
      await disturbFiles(session, random, "s")
      for (let count = 0; count < 4; count++) {
        const selected = pick("c", "c, a", "z, m", "e", "writetime(z), ttl(a)", "count(*)", "m[1]")
        const where = pick(
          "",
          "WHERE p = 0 ORDER BY c DESC LIMIT 2",
          `WHERE p = 0 AND c = ${random.below(6)}`,
          "WHERE e CONTAINS 32 ALLOW FILTERING",
        )
        await expectSameRows(session, random, `SELECT ${selected} FROM k.s ${where}`)
      }
    }
    expect(lookups.mock.results.some(({ value }) => value !== null)).toBe(true)
  },
  KNOBS,
)

/** The node misses writes, their hints and view updates, until the returned function is called. */
function isolateWrites({ cluster }: ViewSession, node: number): () => void {
  const restores = cluster.running.map(({ parts: { network }, hints }) => {
    const { send } = network
    hints.add = () => false
    network.send = (to, lane, bytes) =>
      (to === node && (bytes[0] === VERB.view || bytes[0] === VERB.write)) || send.call(network, to, lane, bytes)
    return () => void (network.send = send)
  })
  return () => restores.forEach((restore) => restore())
}

/** A queue in the view partition a = 0. Jobs 0, 5, …, 485 are done, and 490 and 495 are waiting. */
async function workedQueue(): Promise<ViewSession> {
  const session = await ViewSession.start(500, { sizes: { ...DEFAULT_SIZES, rowsPerChunk: 200 } })
  await session.createView()
  for (let p = 0; p < 490; p += 5) await session.run(`UPDATE k.t SET a = 9 WHERE p = ${p}`)
  await session.run("WAIT FOR VIEW k.v")
  expect(await session.rows(HEAD)).toEqual([{ p: 490 }, { p: 495 }])
  return session
}

test("the head of a queue is read without its retractions, even if a replica still shows a finished job", async () => {
  const session = await workedQueue()
  const steps = vi.spyOn(PartitionMerge.prototype, "step")
  await session.rows(HEAD, ONE)
  await session.rows(HEAD)
  expect(steps).toHaveBeenCalledTimes(2 + 3 * 2)
  isolateWrites(session, 3)
  await session.run("UPDATE k.t SET a = 9 WHERE p = 490", QUORUM)
  for (const node of [1, 2]) expect(await session.rows(HEAD, ONE, node)).toEqual([{ p: 495 }])
  expect(await session.rows(HEAD, ONE, 3)).toEqual([{ p: 490 }, { p: 495 }])
  steps.mockClear()
  expect(await session.rows(HEAD, {}, 3)).toEqual([{ p: 495 }])
  expect(steps.mock.calls.length).toBeLessThan(40)
})

test.each(["ASC", "DESC"])("a row that keeps moving within a partition is read exactly once (%s)", async (order) => {
  const session = await ViewSession.start(0)
  await session.run("CREATE TABLE k.q (g int, p int, b int, PRIMARY KEY (g, p))")
  await session.run("CREATE MATERIALIZED VIEW k.v AS SELECT * FROM k.q PRIMARY KEY (g, b, p)")
  await session.run("INSERT INTO k.q (g, p, b) VALUES (0, 0, -1)")
  await session.run("WAIT FOR VIEW k.v")
  const merges = vi.spyOn(ReadReconciler.prototype, "read")
  const stop = session.keepWriting((count) => `UPDATE k.q SET b = ${count} WHERE g = 0 AND p = 0`)
  for (let count = 0; count < 200; count++) {
    const options = count % 2 === 0 ? QUORUM : {}
    expect(await session.rows(`SELECT p FROM k.v WHERE g = 0 ORDER BY b ${order}`, options, 2)).toEqual([{ p: 0 }])
  }
  await stop()
  expect(merges).toHaveBeenCalled()
})

test("rows are found between more hidden ranges than a partition keeps", async () => {
  const session = await ViewSession.start(0, { nodes: 1 }, 1)
  await session.createView()
  for (let p = 0; p < 300; p++) for (const a of [0, 1]) await session.run(`UPDATE k.t SET a = ${a} WHERE p = ${p}`)
  expect(await session.rows(HEAD)).toEqual([])
  const expected = Array.from({ length: 100 }, (_, index) => ({ p: 3 * index }))
  for (const { p } of expected) await session.run(`UPDATE k.t SET a = 0 WHERE p = ${p}`)
  const lookups = vi.spyOn(HiddenRanges.prototype, "get")
  expect(await session.rows("SELECT p FROM k.v WHERE a = 0")).toEqual(expected)
  expect(lookups.mock.results[0]?.value).toHaveLength(64)
  expect(await session.rows("SELECT p FROM k.v WHERE a = 0 ORDER BY p DESC")).toEqual(expected.toReversed())
})

test("hidden ranges stay within their budget, and a partition that is being read keeps them", async () => {
  const session = await ViewSession.start(0, { nodes: 1 }, 1)
  await session.createView()
  const space = new HiddenRangeSpace(20_000)
  const cache = new HiddenRanges(session.cluster.table("k", "v"), space)
  const key = Buffer.alloc(1000)
  const ranges = [{ start: { prefix: key, side: -1 }, end: { prefix: key, side: 1 }, sinceSeconds: 0 }]
  for (let token = 0; token < 100; token++) {
    cache.set(token, key, ranges, false)
    expect(cache.get(0, key)).toEqual(ranges)
    expect(space.bytes).toBeLessThanOrEqual(20_000)
  }
  expect(cache.get(1, key)).toEqual([])
  expect(cache.get(0, Buffer.from("a colliding key"))).toEqual([])
  cache.clear()
  expect(space.bytes).toBe(0)
})

test("reads other than SELECT still see every retraction", async () => {
  const session = await workedQueue()
  expect(await countEntries(session, 0, undefined)).toBe(598)
  expect(await countEntries(session, 0, { kind: "hiddenEntries" })).toBe(500)
})

test.for([1, 10])("an earlier clock sees entries that had expired for a later one, in %i partitions", async (count) => {
  const session = await ViewSession.start(0, { sizes: { ...DEFAULT_SIZES, hiddenRunEntries: 2 } })
  await session.createView()
  for (let p = 0; p < 10; p++) await session.run(`INSERT INTO k.t (p, a) VALUES (${p}, ${p % count}) USING TTL 100`)
  for (const aheadSeconds of [200, 0, 103, 102, 101, 100, 99, 98]) {
    const plain = await countEntries(session, aheadSeconds, undefined, true)
    expect(await countEntries(session, aheadSeconds, { kind: "hiddenEntries" })).toBe(plain)
  }
})

async function countEntries(
  { cluster }: ViewSession,
  aheadSeconds: number,
  omissions: RowSink["omissions"],
  onlyVisible = false,
): Promise<number> {
  let count = 0
  const ignore = (): void => undefined
  const row: RowSink["row"] = (_bytes, _from, _to, live) => {
    if (live || !onlyVisible) count++
    return true
  }
  const nowSeconds = Math.floor(cluster.simulation.clock.nowMicros() / 1e6) + aheadSeconds
  const sink = { omissions, row, partition: ignore, rangeTombstone: ignore, partitionEnd: ignore }
  await cluster.read(1, commandOf({ table: cluster.table("k", "v"), nowSeconds }), CONSISTENCY.one, sink)
  return count
}

/** Streaming and scrubs also write the entry, which would split its range and conceal a missing invalidation. */
function disableSplits(): void {
  vi.spyOn(HiddenRanges.prototype, "written").mockReturnValue()
  vi.spyOn(HiddenBuckets.prototype, "unmark").mockReturnValue()
}

test("an entry that is streamed into a hidden range is shown", async () => {
  const session = await workedQueue()
  isolateWrites(session, 3)
  await session.run("UPDATE k.t SET a = 0 WHERE p = 100", QUORUM)
  disableSplits()
  await operate(session.cluster, 3, "rebuild")
  expect(await session.rows(HEAD, ONE, 3)).toEqual([{ p: 100 }, { p: 490 }])
})

test("an entry that is streamed into a hidden bucket is shown", async () => {
  const session = await ViewSession.start(50, { sizes: DEFAULT_SIZES })
  await session.run("CREATE MATERIALIZED VIEW k.v AS SELECT p FROM k.t WHERE a >= 0")
  await session.run(`UPDATE k.t SET a = -1 WHERE p IN (${numbers(50)})`)
  await session.run("WAIT FOR VIEW k.v")
  expect(await session.rows("SELECT p FROM k.v", ONE, 3)).toEqual([])
  isolateWrites(session, 3)
  await session.run("UPDATE k.t SET a = 0 WHERE p = 7", QUORUM)
  disableSplits()
  await operate(session.cluster, 3, "rebuild")
  expect(await session.rows("SELECT p FROM k.v", ONE, 3)).toEqual([{ p: 7 }])
})

test("a row is shown again after a scrub has removed the retraction that hid it", async () => {
  const session = await workedQueue()
  const { cluster } = session
  for (const { store } of cluster.running) await cluster.wait(store.truncate(cluster.table("k", "t").id))
  await session.run("INSERT INTO k.t (p, a) VALUES (100, 0) USING TIMESTAMP 1")
  expect(await session.rows(HEAD)).toEqual([{ p: 490 }, { p: 495 }])
  disableSplits()
  await scrub(cluster, "v", true)
  expect(await session.rows(HEAD)).toEqual([{ p: 100 }])
})

test("rows that return to a hidden range are shown after a purge and after a crash", async () => {
  const session = await workedQueue()
  const { cluster } = session
  const { store } = cluster.node(1)
  const { id } = cluster.table("k", "v")
  await session.run("ALTER MATERIALIZED VIEW k.v WITH gc_grace_seconds = 1")
  await cluster.wait(store.flush(id))
  await session.rows(HEAD)
  await pass(cluster, VIEW_PURGE_AFTER_SECONDS + 60, 3)
  await cluster.wait(store.compact(id))
  expect(await countEntries(session, 0, undefined)).toBe(500)
  await session.run("UPDATE k.t SET a = 0 WHERE p = 200")
  await session.run("WAIT FOR VIEW k.v")
  expect(await session.rows(HEAD, ONE)).toEqual([{ p: 200 }, { p: 490 }])
  cluster.kill(3)
  await session.run("UPDATE k.t SET a = 0 WHERE p = 100", QUORUM)
  await cluster.restart(3)
  await session.rows(HEAD, ONE, 3)
  await session.run("WAIT FOR VIEW k.v")
  for (const node of [1, 2, 3]) expect(await session.rows(HEAD, ONE, node)).toEqual([{ p: 100 }, { p: 200 }])
})

test("digests without a collection do not depend on the files, and a read repair writes the whole row", async () => {
  const session = await ViewSession.start(0)
  const { cluster } = session
  const row = "WHERE p = 0 AND c = 0"
  await session.run(SETS)
  for (const change of ["z = 1", `e = {${numbers(100)}}`, "e = e + {-1}"]) {
    await session.run(`UPDATE k.s SET ${change} ${row}`)
    await cluster.wait(cluster.node(2).store.flush())
  }
  await cluster.wait(cluster.node(3).store.flush())
  const merges = vi.spyOn(ReadReconciler.prototype, "read")
  expect(await session.rows(`SELECT z FROM k.s ${row}`)).toEqual([{ z: 1 }])
  expect(merges).not.toHaveBeenCalled()
  isolateWrites(session, 3)
  await session.run(`UPDATE k.s SET z = 2, e = {7} ${row}`, QUORUM)
  expect(await session.rows(`SELECT z FROM k.s ${row}`)).toEqual([{ z: 2 }])
  expect(await session.rows("SELECT toJson(e) AS e FROM k.s", ONE, 3)).toEqual([{ e: "[7]" }])
})

test("a recorded read includes unselected collections, which may explain why a row is alive", async () => {
  const session = await ViewSession.start(0)
  await session.run(SETS)
  await session.run("INSERT INTO k.s (p, c, e) VALUES (0, 0, {1})")
  const capture = new ReadCapture()
  capture.begin(commandOf({ table: session.cluster.table("k", "s") }))
  const observer: RequestObserver = {
    writing: () => undefined,
    conditional: (request) => request,
    selecting: (select) => spied<CommandSink>(select, capture.spies) as typeof select,
  }
  const { bind } = SelectPlan.prototype
  vi.spyOn(SelectPlan.prototype, "bind").mockImplementation(function (this: SelectPlan, options, nowSeconds) {
    return bind.call(this, { ...options, observer }, nowSeconds)
  })
  expect(await session.rows("SELECT c FROM k.s")).toEqual([{ c: 0 }])
  expect(capture.partitions.flatMap(({ cells }) => cells.map(({ column }) => column))).toContain("e")
})
