// Compares percentiles, modes, DISTINCT sums, booleans and lists with a model, with spans of a few entries, while rows
// change and expire and one replica lacks entries.
import { expect, test, vi } from "vitest"
import { liveRows } from "../../coordinator/views/aggregates/aggregate-messages.ts"
import { DEFAULT_AGGREGATE_SIZES } from "../../coordinator/views/aggregates/spans.ts"
import { CONSISTENCY } from "../../cql/errors.ts"
import { decodeValue } from "../../data/types/type-operations.ts"
import type { Buffer } from "../../runtime/pure.ts"
import { SimulatedRandom } from "../../runtime/simulated/simulated-random.ts"
import { SimulatedCluster } from "../../simulation/cluster/cluster.ts"
import { loseEntries } from "./lost-entries.ts"
import { forSeeds } from "../simulated/seeds.ts"

type Row = Record<"id" | "a" | "x" | "y", number | null>

const xs = (rows: Row[]): number[] => rows.flatMap(({ x }) => x ?? []).sort((a, b) => a - b)
const bare = (rows: Row[]): Row[] => rows.filter(({ y }) => y === null)
const orNull = <T>(values: T[], result: unknown): unknown => (values.length === 0 ? null : result)
const discrete = (values: number[], fraction: number): unknown =>
  orNull(values, values[Math.max(Math.ceil(fraction * values.length) - 1, 0)])

function continuous(values: number[], fraction: number): unknown {
  const place = fraction * (values.length - 1)
  const [low, high] = [values[Math.floor(place)]!, values[Math.ceil(place)]!]
  return orNull(values, low + (place % 1) * (high - low))
}

function mode(values: number[]): unknown {
  const runs = [...Map.groupBy(values, (value) => value).values()]
  return runs.sort((a, b) => b.length - a.length)[0]?.[0] ?? null
}

const CACHED: readonly [string, (rows: Row[]) => unknown][] = [
  ["percentile_cont(0.95) WITHIN GROUP (ORDER BY x)", (rows) => continuous(xs(rows), 0.95)],
  ["percentile_cont(0.25) WITHIN GROUP (ORDER BY x DESC)", (rows) => continuous(xs(rows).reverse(), 0.25)],
  ["percentile_disc(0.5) WITHIN GROUP (ORDER BY x) FILTER (WHERE y IS NULL)", (rows) => discrete(xs(bare(rows)), 0.5)],
  ["percentile_disc(0.3) WITHIN GROUP (ORDER BY id)", (rows) => discrete(rows.map(({ id }) => id!).reverse(), 0.3)],
  ["mode() WITHIN GROUP (ORDER BY x)", (rows) => mode(xs(rows))],
  ["mode() WITHIN GROUP (ORDER BY x DESC)", (rows) => mode(xs(rows).reverse())],
  ["sum(DISTINCT x)", (rows) => orNull(xs(rows), BigInt([...new Set(xs(rows))].reduce((sum, x) => sum + x, 0)))],
  ["bool_and(y = 1)", (rows) => (bare(rows).length === rows.length ? null : rows.every(({ y }) => y !== 2))],
  [
    "array_agg(DISTINCT y ORDER BY y DESC)",
    (rows) => [null, 2, 1].filter((value) => rows.some(({ y }) => y === value)),
  ],
]
const COLLECTED: typeof CACHED = [
  ["array_agg(x) FILTER (WHERE y = 1)", (rows) => orNull(...twice(rows.filter(({ y }) => y === 1).map(({ x }) => x)))],
]
const twice = <T>(value: T): [T, T] => [value, value]
const ALL = [...CACHED, ...COLLECTED]

forSeeds("sorted aggregates", { all: 2, sample: [1, 2] }, async (seed, environment) => {
  const random = new SimulatedRandom(`sorted aggregates ${seed}`)
  const pick = <T>(...from: T[]): T => from[random.below(from.length)] as T
  const aggregateSizes = {
    leafBits: pick(2, 6),
    fanoutBits: pick(1, 2),
    blockBytes: pick(300, 16_000),
    pageBytes: pick(1000, 100_000),
    entriesPerRead: pick(30, 4096, 4096),
    maxBytes: pick(20_000, 1 << 24, 1 << 24),
  }
  const cluster = await environment.start({
    configure: () => ({ hasViewExtensions: true, tuning: { aggregateSizes } }),
  })
  // Only a group with many different values needs a search through its spans.
  const [groups, values] = seed % 2 === 1 ? [pick(1, 2), pick(200, 1000)] : [pick(2, 20), pick(5, 200)]
  const query = (text: string): Promise<unknown[][]> => rowsOf(cluster, text, pick(3, 5000))
  const calls = ALL.map(([call], at) => `${call} AS c${at}`)
  await query(`CREATE KEYSPACE k WITH replication = ${environment.replicationText}`)
  await query(
    "CREATE TABLE k.t (p int, id int, a int, x int, y int, PRIMARY KEY (p, id)) WITH CLUSTERING ORDER BY (id DESC)",
  )
  await query(`CREATE MATERIALIZED VIEW k.v AS SELECT p, a, ${calls.join(", ")} FROM k.t GROUP BY p, a`)
  await query("CREATE MATERIALIZED VIEW k.staged AS SELECT * FROM k.v")
  const write = (ttl: number): string => {
    const [update, row] = [`UPDATE k.t USING TTL ${ttl} SET`, `WHERE p = 0 AND id = ${random.below(400)}`]
    const move = `${update} a = ${random.below(groups)}, x = ${random.below(values)} ${row}`
    return pick(
      move,
      move,
      move,
      move,
      `${update} y = ${pick(1, 1, 2)} ${row}`,
      `DELETE ${pick("", "x")} FROM k.t ${row}`,
    )
  }
  for (let round = 0; round < 4; round++) {
    for (let left = round === 0 ? 400 : pick(2, 40); left > 0; left--) await query(write(round === 0 ? 0 : pick(0, 3)))
    await query("WAIT FOR VIEW k.v")
    if (round === 3 && environment.knobs.copies > 1)
      await loseEntries(cluster, "v$distinct1", pick(...environment.nodes), random)
    // Fill the caches before cells expire.
    await query("SELECT c0, c8 FROM k.v")
    await cluster.sleep(5000)
    await query("WAIT FOR VIEW k.staged")
    const base = await rowsOf(cluster, "SELECT id, a, x, y FROM k.t", 5000)
    const rows = base.map(([id, a, x, y]) => ({ id, a, x, y }) as Row)
    const byGroup = [...Map.groupBy(rows, ({ a }) => a)].sort(([a], [b]) => (a ?? Infinity) - (b ?? Infinity))
    for (const columns of [CACHED, ALL]) {
      const select = `SELECT a, ${columns.map((_column, at) => `c${at}`).join(", ")} FROM`
      const expected = byGroup.map(([a, group]) => [a, ...columns.map(([, model]) => model(group))])
      expect(await query(`${select} k.v`)).toEqual(expected)
      expect(await query(`${select} k.v WHERE p = 0 ORDER BY a DESC`)).toEqual(expected.toReversed())
      expect(await query(`${select} k.v WHERE p = 0 AND a = 0`)).toEqual(expected.filter(([a]) => a === 0))
      expect(await query(`${select} k.staged`)).toEqual(expected)
    }
  }
})

test("after a write, the percentiles of a large group take a small part of its rows", async () => {
  const aggregateSizes = { ...DEFAULT_AGGREGATE_SIZES, leafBits: 4, fanoutBits: 2 }
  const cluster = await SimulatedCluster.start({
    nodes: 1,
    configure: () => ({ hasViewExtensions: true, tuning: { aggregateSizes } }),
  })
  const query = (text: string): Promise<unknown[][]> => rowsOf(cluster, text, 5000)
  await query("CREATE KEYSPACE k WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}")
  await query("CREATE TABLE k.t (id int PRIMARY KEY, x int)")
  await query(
    `CREATE MATERIALIZED VIEW k.v AS SELECT ${CACHED[0]![0]} AS p, sum(DISTINCT x) AS s, bool_or(x < 0) AS b FROM k.t`,
  )
  for (let id = 0; id < 2000; id++) await query(`INSERT INTO k.t (id, x) VALUES (${id}, ${id})`)
  await query("WAIT FOR VIEW k.v")
  await query("SELECT * FROM k.v")
  await query("INSERT INTO k.t (id, x) VALUES (2000, -1)")
  await query("WAIT FOR VIEW k.v")
  const { coordinator, store } = cluster.node(1)
  const counted = coordinator.aggregateCache.entriesCounted
  const read = store.read.bind(store)
  let rows = 0
  vi.spyOn(store, "read").mockImplementation((command, sink) =>
    read(command, {
      ...liveRows(() => {}),
      partition: sink.partition.bind(sink),
      partitionEnd: sink.partitionEnd.bind(sink),
      row: (...row) => ++rows > 0 && sink.row(...row),
    }),
  )
  expect(await query("SELECT p, s, b FROM k.v")).toEqual([[1899, 1999n * 1000n - 1n, true]])
  expect(rows + coordinator.aggregateCache.entriesCounted - counted).toBeLessThan(200)
})

async function rowsOf(
  cluster: SimulatedCluster,
  text: string,
  pageSize: number,
  pagingState: Buffer | null = null,
): Promise<unknown[][]> {
  const options = { consistency: CONSISTENCY.all, pageSize, pagingState }
  const page = await cluster.wait(cluster.client(1).query(text, options))
  const rows = page.rows.map((row) =>
    row.map((value, at) => value && decodeValue(page.metadata!.columns[at]!.type, value)),
  )
  return page.pagingState === null ? rows : [...rows, ...(await rowsOf(cluster, text, pageSize, page.pagingState))]
}
