// Tests scans whose replicas filter and aggregate (coordinator/scans/), mostly against the ordinary read.
import { expect, onTestFinished, test, vi } from "vitest"
import { ReadPath } from "../../coordinator/reads/read-path.ts"
import { VERB } from "../../coordinator/requests/messages.ts"
import { ReducedScan } from "../../coordinator/scans/reduced-scan.ts"
import { CONSISTENCY } from "../../cql/errors.ts"
import { SelectRun } from "../../cql/select/run/select-run.ts"
import { DEFAULT_SIZES } from "../../data/support/internal-sizes.ts"
import { SimulatedRandom } from "../../runtime/simulated/simulated-random.ts"
import { drawSizes } from "../../simulation/cluster/shrunken-sizes.ts"
import { oneIn, pick } from "../../simulation/operator/draws.ts"
import { forSeeds } from "../simulated/seeds.ts"
import { ViewSession } from "../simulated/view-session.ts"

const SELECTIONS = [
  ["p, c, d, s, v, x", ""],
  ["p, c, d, writetime(v)", ""],
  ["count(*), count(v), sum(v), avg(x), min(x), max(v)", ""],
  ["p, c, d, count(*), sum(s), max(p), min(d)", ""],
  ["sum(v + 1), count(*)", ""],
  ["p, d, s, count(*), sum(v)", "GROUP BY p"],
  ["p, c, d, count(v), max(x)", "GROUP BY p, c"],
  ["p, c", "GROUP BY p, c"],
  ["p, c, count(*)", "GROUP BY p, c PER PARTITION LIMIT 2"],
  ["p, c, d", "PER PARTITION LIMIT 2"],
] as const
const CONDITIONS = [
  "v = 1",
  "v > 0 AND v <= 2",
  "v IN (0, 3)",
  "x < 2.5",
  "s = 1",
  "s > 0 AND v = 2",
  "p > 3",
  "c = 1",
  "c >= 1 AND d < 2",
  "d = 1",
  "(c, d) > (1, 0)",
  "e CONTAINS 1 AND v < 3",
  "token(p) > 0",
]

function randomWrite(random: SimulatedRandom): string {
  const [p, c, d, v] = [random.below(8), random.below(3), random.below(4), random.below(4)]
  const row = `p = ${p} AND c = ${c} AND d = ${d}`
  const ttl = pick(random, [0, 0, 1, 100_000])
  if (!oneIn(random, 3))
    return `INSERT INTO k.r (p, c, d, v, x, e) VALUES (${p}, ${c}, ${d}, ${v}, ${v}.1, {${d}}) USING TTL ${ttl}`
  return pick(random, [
    `UPDATE k.r USING TTL ${ttl} SET s = ${v} WHERE p = ${p}`,
    `UPDATE k.r SET s = ${v} WHERE p = ${p + 4}`,
    `UPDATE k.r SET v = null WHERE ${row}`,
    `DELETE FROM k.r WHERE ${row}`,
    `DELETE FROM k.r WHERE p = ${p} AND c = ${c} AND d >= ${d}`,
    `DELETE FROM k.r WHERE p = ${p}${oneIn(random, 3) ? "" : ` AND c = ${c}`}`,
  ])
}

async function allPages(session: ViewSession, query: string, pageSize: number, node: number): Promise<string[]> {
  const lines: string[] = []
  for (let pagingState: Buffer | null = null, pages = 0; pages++ === 0 || pagingState !== null;) {
    const page = await session.run(query, { pageSize, pagingState }, node)
    lines.push(...page.rows.map((row) => row.map((value) => value?.toString("hex")).join()))
    pagingState = page.pagingState && Buffer.from(page.pagingState)
    expect(pages).toBeLessThan(200)
  }
  return lines
}

forSeeds("a reduced scan returns the rows of the ordinary read", { all: 40, sample: [1, 2, 3] }, async (seed) => {
  const random = new SimulatedRandom(`reduced scans ${seed}`)
  const [nodes, factor] = pick(random, [
    [1, 1],
    [3, 3],
    [3, 3],
    [4, 3],
    [3, 2],
  ] as const)
  const session = await ViewSession.start(
    0,
    { seed, nodes, sizes: drawSizes(seed, seed % 4 === 0 ? "mixed" : "small") },
    factor,
  )
  const { cluster } = session
  await session.run(
    "CREATE TABLE k.r (p int, c int, d int, s int STATIC, v int, x double, e set<int>, PRIMARY KEY (p, c, d))",
  )
  const reduction = vi.spyOn(SelectRun.prototype, "reduction")
  onTestFinished(() => reduction.mockRestore())
  for (let left = 60; left > 0; left--) await session.run(randomWrite(random))
  for (let left = 40; left > 0; left--) {
    // Replicas come to differ in a few rows, until a read repairs them.
    for (let count = pick(random, [0, 1, 3]); count > 0; count--)
      if (nodes === factor) await session.writeBypassingViews(randomWrite(random), [1 + random.below(nodes)])
      else await session.run(randomWrite(random))
    if (oneIn(random, 8)) await cluster.wait(cluster.node(1 + random.below(nodes)).store.flush())
    await cluster.sleep(2000)
    const [columns, rest] = pick(random, SELECTIONS)
    const where = oneIn(random, 4) ? "" : `WHERE ${pick(random, CONDITIONS)}`
    const query = `SELECT ${columns} FROM k.r ${where} ${rest} ${oneIn(random, 4) ? "LIMIT 5" : ""} ALLOW FILTERING`
    const [pageSize, node] = [pick(random, [1, 2, 7, 5000]), 1 + random.below(nodes)]
    const reduced = await allPages(session, query, pageSize, node)
    reduction.mockReturnValue(null)
    expect(reduced, query).toEqual(await allPages(session, query, 5000, node))
    reduction.mockReset()
  }
})

const SIZES = { ...DEFAULT_SIZES, scanStepRows: 20 }

/** Counts the rows that ordinary reads return. */
function watchOrdinaryReads(): { rows: number } {
  const seen = { rows: 0 }
  const { read } = ReadPath.prototype
  const spy = vi.spyOn(ReadPath.prototype, "read").mockImplementation(function (this: ReadPath, command, ...rest) {
    if (command.table.name === "t") seen.rows += command.limit
    read.call(this, command, ...rest)
  })
  onTestFinished(() => spy.mockRestore())
  return seen
}

test("a changed row costs its leaf, and is repaired", async () => {
  const session = await ViewSession.start(1000, { sizes: SIZES })
  const seen = watchOrdinaryReads()
  const total = "SELECT count(*) AS n, sum(b) AS b FROM k.t WHERE a < 5 ALLOW FILTERING"
  expect([await session.one(total), seen.rows]).toEqual([{ n: 1000, b: 499_500 }, 0])
  await session.writeBypassingViews("UPDATE k.t SET b = 1007 WHERE p = 7", [2])
  await session.writeBypassingViews("DELETE FROM k.t WHERE p = 5000", [3])
  expect(await session.one(total)).toEqual({ n: 1000, b: 500_500 })
  expect(seen.rows).toBe(2 * (SIZES.scanStepRows + 2))
  expect([await session.one(total), seen.rows]).toEqual([{ n: 1000, b: 500_500 }, 2 * (SIZES.scanStepRows + 2)])
})

test("the ordinary read takes over from a replica that does not respond", async () => {
  const session = await ViewSession.start(100, { sizes: SIZES, configure: () => ({ dialect: "scylla" }) })
  const { network } = session.cluster.node(1).parts
  const send = network.send.bind(network)
  network.send = (to, lane, bytes) => bytes[0] === VERB.scan || send(to, lane, bytes)
  for (const using of ["", "USING TIMEOUT 200ms"])
    expect(await session.rows(`SELECT count(*) AS n FROM k.t ${using}`, { consistency: CONSISTENCY.quorum })).toEqual([
      { n: 100 },
    ])
})

test("a static value that changes within a wide partition moves no row into another group", async () => {
  const session = await ViewSession.start(0, { nodes: 1, sizes: { ...SIZES, rowsPerChunk: 20 } }, 1)
  await session.run("CREATE TABLE k.r (p int, c int, d int, s int STATIC, PRIMARY KEY (p, c, d))")
  // Partition 1 precedes partition 2 in the ring.
  await session.run("INSERT INTO k.r (p, c, d, s) VALUES (1, 0, 0, 1)")
  for (let d = 0; d < 200; d++) await session.run(`INSERT INTO k.r (p, c, d, s) VALUES (2, ${d >> 3}, ${d}, 0)`)
  const { store } = session.cluster.node(1)
  let steps = 0
  store.prefetch = () => (++steps === 3 ? session.send("UPDATE k.r SET s = 1 WHERE p = 2").then(() => {}) : undefined)
  const groups = await session.rows("SELECT p, c, count(*) AS n FROM k.r WHERE s = 1 GROUP BY p, c ALLOW FILTERING")
  expect([groups[0], groups.at(-1)]).toEqual([
    { p: 1, c: 0, n: 1 },
    { p: 2, c: 24, n: 8 },
  ])
})

test("a scan without enough replicas is unavailable", async () => {
  const session = await ViewSession.start(10)
  session.cluster.kill(3)
  await session.cluster.sleep(15_000)
  await expect(session.run("SELECT count(*) FROM k.t")).rejects.toThrow("Cannot achieve consistency level ALL")
})

test("EXPLAIN says that replicas filter and aggregate exactly when they do", async () => {
  let session = await ViewSession.start(10)
  const { cluster } = session
  const { parts } = cluster.node(1)
  const scans = vi.spyOn(ReducedScan.prototype, "run")
  onTestFinished(() => scans.mockRestore())
  const check = async (isReduced: boolean, table = "t", options = {}) => {
    const query = `SELECT count(*) FROM k.${table} WHERE a = 1 ALLOW FILTERING`
    scans.mockClear()
    await session.run(query, options)
    const plan = await session.rows(`EXPLAIN ${query}`, options)
    const steps = plan.filter(({ detail }) => String(detail).includes("on the replicas"))
    expect([scans.mock.calls.length > 0, steps.length]).toEqual([isReduced, isReduced ? 2 : 0])
  }
  await check(true)
  await session.run(
    "CREATE TABLE k.s (p int PRIMARY KEY, a int) WITH transactional_mode = 'full' AND serial_scans = true",
  )
  await check(false, "s", { consistency: CONSISTENCY.serial })
  const damaged = vi.spyOn(parts.coordinator, "knowsOfDamage", "get").mockReturnValue(true)
  await check(false)
  damaged.mockRestore()
  session = await ViewSession.start(10, { configure: () => ({ guardrails: { tombstone_warn_threshold: 1000 } }) })
  await check(false)
})
