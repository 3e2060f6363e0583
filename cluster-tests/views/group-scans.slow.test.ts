// Compares scans over the groups of aggregate views with sums over an ordinary read of the views' entries, while rows
// change and expire and the replicas differ. group-histories.slow.test.ts covers crashes and network faults.
import { expect } from "vitest"
import { liveRows } from "../../coordinator/views/aggregates/aggregate-messages.ts"
import { CONSISTENCY } from "../../cql/errors.ts"
import { RowReader } from "../../cql/select/run/select-row-reader.ts"
import { Buffer } from "../../runtime/pure.ts"
import type { Random } from "../../runtime/random.ts"
import { SimulatedRandom } from "../../runtime/simulated/simulated-random.ts"
import { type SimulatedCluster, wholeTable } from "../../simulation/cluster/cluster.ts"
import type { ClientOptions } from "../../simulation/cluster/simulated-client.ts"
import type { Store } from "../../storage/store.ts"
import { loseEntries } from "./lost-entries.ts"
import { forSeeds } from "../simulated/seeds.ts"

interface Group {
  readonly a: number
  readonly b: number
  readonly token: number
  count: number
  total: number
}

const SELECT = "SELECT a, count, total FROM k.v"

forSeeds("scans over groups", 3, async (seed, environment) => {
  const random = new SimulatedRandom(`group scans ${seed}`)
  const pick = <T>(...from: T[]): T => from[random.below(from.length)] as T
  const aggregateSizes = {
    leafBits: pick(2, 4),
    fanoutBits: 1,
    blockBytes: pick(1, 300, 16_000),
    pageBytes: pick(1, 1000, 100_000),
    entriesPerRead: pick(3, 20, 4096),
    maxBytes: pick(8000, 1 << 24, 1 << 24),
  }
  const cluster = await environment.start({
    configure: () => ({ hasViewExtensions: true, tuning: { aggregateSizes } }),
  })
  const [partitions, isClustered] = [pick(3, 12, 300), pick(true, true, false)]
  const keyed = isClustered ? "a IS NOT NULL AND b IS NOT NULL" : "a IS NOT NULL"
  const grouping = isClustered ? `a, b WITH CLUSTERING ORDER BY (b ${pick("ASC", "DESC")})` : "a"
  await rowsOf(cluster, `CREATE KEYSPACE k WITH replication = ${environment.replicationText}`)
  await rowsOf(cluster, "CREATE TABLE k.t (p int, id int, a int, b int, n int, PRIMARY KEY (p, id))")
  await rowsOf(
    cluster,
    `CREATE MATERIALIZED VIEW k.v AS SELECT count(*), coalesce(sum(n), 0) AS total FROM k.t WHERE ${keyed} GROUP BY ${grouping}`,
  )
  await rowsOf(cluster, "WAIT FOR VIEW k.v")
  const write = (ttl: number): string => {
    const row = `WHERE p = 0 AND id = ${random.below(300)}`
    const update = `UPDATE k.t USING TTL ${pick(0, ttl)} SET n = ${random.below(100)}`
    const move = `${update}, a = ${random.below(partitions)}, b = ${random.below(8)} ${row}`
    return pick(move, move, move, move, `${update} ${row}`, `DELETE FROM k.t ${row}`)
  }
  for (let round = 0; round < 6; round++) {
    const writes = Array.from({ length: round === 0 ? 200 : pick(2, 40) }, () => write(round === 0 ? 0 : pick(3, 8)))
    await rowsOf(cluster, `BEGIN UNLOGGED BATCH ${writes.join("; ")} APPLY BATCH`)
    do await cluster.sleep(1000)
    while (cluster.running.some(({ views }) => views.pending > 0))
    if (round === 0 && aggregateSizes.maxBytes > 8000 && aggregateSizes.entriesPerRead > 3) await expectCached(cluster)
    await cluster.wait((pick(...cluster.running).store as Store).flush())
    if (round === 3) await loseEntries(cluster, "v", pick(...environment.nodes), random)
    const groups = await mergedGroups(cluster, isClustered)
    const queries = queriesOver(groups, isClustered, random).filter(() => pick(true, false))
    const answers: [string, string[]][] = []
    for (const [text] of queries)
      answers.push([text, await rowsOf(cluster, `${SELECT} ${text}`, { pageSize: pick(3, 20, 5000) })])
    // Cells expired during the queries.
    if (JSON.stringify(await mergedGroups(cluster, isClustered)) !== JSON.stringify(groups)) continue
    expect(answers).toEqual(
      queries.map(([text, rows]) => [text, rows.map(({ a, count, total }) => `${a} ${count} ${total}`)]),
    )
    for (const { coordinator } of cluster.running)
      expect(coordinator.aggregateCache.blocks.bytes).toBeLessThanOrEqual(aggregateSizes.maxBytes)
  }
})

/** Returns clauses with their expected groups. Narrow queries come first, so that they leave small blocks behind. */
function queriesOver(groups: Group[], isClustered: boolean, random: Random): [string, Group[]][] {
  const { a, b, token } = groups[random.below(groups.length)] ?? { a: 0, b: 0, token: 0 }
  const partition = groups.filter((group) => group.a === a)
  const slices: [string, Group[]][] = [
    [`WHERE a = ${a} AND b > ${b}`, partition.filter((group) => group.b > b)],
    [`WHERE a = ${a} AND b >= 2 AND b < 6`, partition.filter((group) => group.b >= 2 && group.b < 6)],
    [`WHERE a = ${a} AND b <= ${b}`, partition.filter((group) => group.b <= b)],
    [`WHERE a IN (${a}, ${a + 1})`, [...partition, ...groups.filter((group) => group.a === a + 1)]],
    ["PER PARTITION LIMIT 2", groups.filter((group, index) => groups[index - 2]?.a !== group.a)],
  ]
  return [
    ...(isClustered ? slices : []),
    ["LIMIT 4", groups.slice(0, 4)],
    [`WHERE token(a) > token(${a})`, groups.filter((group) => group.token > token)],
    [`WHERE token(a) <= token(${a})`, groups.filter((group) => group.token <= token)],
    [`WHERE a >= ${a} ALLOW FILTERING`, groups.filter((group) => group.a >= a)],
    ["WHERE total > 80 LIMIT 9", groups.filter(({ total }) => total > 80).slice(0, 9)],
    ["ORDER BY total DESC LIMIT 5", groups.toSorted((x, y) => y.total - x.total).slice(0, 5)],
    ["", groups],
  ]
}

/** Checks that repeated scans come to be served from cached blocks, without reading any entries. */
async function expectCached(cluster: SimulatedCluster): Promise<void> {
  const caches = cluster.running.map(({ coordinator }) => coordinator.aggregateCache)
  const counted = (): number[] => caches.map(({ entriesCounted }) => entriesCounted)
  for (let scan = 0; scan < 2; scan++) await rowsOf(cluster, SELECT)
  const before = counted()
  await rowsOf(cluster, SELECT)
  expect(caches.some(({ blocks }) => blocks.bytes > 0)).toBe(true)
  expect(counted()).toEqual(before)
}

async function mergedGroups(cluster: SimulatedCluster, isClustered: boolean): Promise<Group[]> {
  const view = cluster.table("k", "v")
  const nowSeconds = Math.floor(cluster.node(1).process.clock.nowMicros() / 1e6)
  const reader = new RowReader(
    view,
    ["n", "b"].flatMap((wanted) => view.columns.filter(({ name }) => name === wanted)),
    false,
  )
  const groups: Group[] = []
  let partition = { a: 0, token: 0 }
  const sink = liveRows((bytes, from) => {
    reader.row(bytes, from, nowSeconds)
    const b = isClustered ? (reader.value(1) as Buffer).readInt32BE() : 0
    if (groups.at(-1)?.a !== partition.a || groups.at(-1)?.b !== b) groups.push({ ...partition, b, count: 0, total: 0 })
    const group = groups.at(-1) as Group
    group.count++
    group.total += reader.value(0)?.readInt32BE() ?? 0
  })
  sink.partition = ({ high }, key) => void (partition = { a: Buffer.from(key).readInt32BE(), token: high })
  const { promise, resolve } = Promise.withResolvers<unknown>()
  cluster.node(1).coordinator.read({ ...wholeTable(view), nowSeconds }, CONSISTENCY.all, sink, { done: resolve })
  expect(await cluster.wait(promise)).toBeNull()
  return groups
}

/** Reads all pages at ALL, and decodes the last four bytes of each value of a SELECT as an integer. */
async function rowsOf(cluster: SimulatedCluster, text: string, options: ClientOptions = {}): Promise<string[]> {
  const { rows, pagingState } = await cluster.wait(
    cluster.client(1).query(text, { consistency: CONSISTENCY.all, ...options }),
  )
  if (!text.startsWith("SELECT")) return []
  const page = rows.map((row) => row.map((value) => value?.readInt32BE(value.length - 4)).join(" "))
  return pagingState === null ? page : [...page, ...(await rowsOf(cluster, text, { ...options, pagingState }))]
}
