// Compares distinct counts with sets of the base table's values, with spans of a few entries, while rows change and
// expire and one replica lacks entries.
import { expect } from "vitest"
import { CONSISTENCY } from "../../cql/errors.ts"
import type { Buffer } from "../../runtime/pure.ts"
import { SimulatedRandom } from "../../runtime/simulated/simulated-random.ts"
import type { SimulatedCluster } from "../../simulation/cluster/cluster.ts"
import { loseEntries } from "./lost-entries.ts"
import { forSeeds } from "../simulated/seeds.ts"

type Row = (number | null)[]

const COUNTS = "count(*) AS n, count(DISTINCT x) AS xs, count(DISTINCT x) FILTER (WHERE y IS NULL) AS bare"
const SELECT = "SELECT a, CAST(b AS int), n, xs, bare FROM k.v"
const READS: readonly [string, (group: Row) => boolean][] = [
  ["", () => true],
  ["WHERE a = 0 AND b = 0", ([a, b]) => a === 0 && b === 0],
  ["WHERE a = 0 ORDER BY b DESC", ([a]) => a === 0],
  ["WHERE a IN (0, 1) AND b IN (0, 2)", ([a, b]) => (a === 0 || a === 1) && (b === 0 || b === 2)],
  ["WHERE b > 0 ALLOW FILTERING", ([, b]) => b !== 0 && b !== null],
  ["WHERE bare > 0", (group) => group[4] !== 0],
]

forSeeds("distinct counts", 3, async (seed, environment) => {
  const random = new SimulatedRandom(`distinct counts ${seed}`)
  const pick = <T>(...from: T[]): T => from[random.below(from.length)] as T
  const aggregateSizes = {
    leafBits: 2,
    fanoutBits: pick(1, 2),
    blockBytes: pick(1, 300, 16_000),
    pageBytes: pick(1000, 100_000),
    entriesPerRead: pick(10, 4096, 4096),
    maxBytes: pick(8000, 1 << 24, 1 << 24),
  }
  const cluster = await environment.start({
    configure: () => ({ hasViewExtensions: true, tuning: { aggregateSizes } }),
  })
  const [partitions, clusterings, values, type] = [pick(1, 2, 100), pick(1, 4), pick(5, 60), pick("int", "decimal")]
  const literal = (below: number): string => `${random.below(below)}${type === "int" ? "" : pick("", ".0")}`
  await rowsOf(cluster, `CREATE KEYSPACE k WITH replication = ${environment.replicationText}`)
  await rowsOf(cluster, `CREATE TABLE k.t (p int, id int, a int, b ${type}, x ${type}, y int, PRIMARY KEY (p, id))`)
  await rowsOf(cluster, `CREATE MATERIALIZED VIEW k.v AS SELECT ${COUNTS} FROM k.t GROUP BY a, b`)
  await rowsOf(cluster, "WAIT FOR VIEW k.v")
  const write = (ttl: number): string => {
    const [update, row] = [`UPDATE k.t USING TTL ${ttl} SET`, `WHERE p = 0 AND id = ${random.below(300)}`]
    const move = `${update} a = ${random.below(partitions)}, b = ${literal(clusterings)}, x = ${literal(values)} ${row}`
    return pick(move, move, move, `${update} y = 1 ${row}`, `DELETE ${pick("", "x")} FROM k.t ${row}`)
  }
  const counted = (): number[] => cluster.running.map(({ coordinator }) => coordinator.aggregateCache.entriesCounted)
  for (let round = 0; round < 5; round++) {
    const writes = Array.from({ length: round === 0 ? 300 : pick(2, 40) }, () => write(round === 0 ? 0 : pick(0, 3)))
    while (writes.length > 0)
      await rowsOf(cluster, `BEGIN UNLOGGED BATCH ${writes.splice(0, 50).join("; ")} APPLY BATCH`)
    await rowsOf(cluster, "WAIT FOR VIEW k.v")
    if (round === 3 && environment.knobs.copies > 1)
      await loseEntries(cluster, "v$distinct1", pick(...environment.nodes), random)
    // Fill the caches before cells expire.
    await rowsOf(cluster, SELECT)
    await cluster.sleep(5000)
    const groups = await expectedGroups(cluster)
    for (const [clauses, selects] of READS) {
      const rows = await rowsOf(cluster, `${SELECT} ${clauses}`, pick(3, 5000, 5000))
      expect(rows.map(String).toSorted(), clauses).toEqual(groups.filter(selects).map(String).toSorted())
    }
    if (round > 0 || partitions > 2 || aggregateSizes.maxBytes === 8000 || aggregateSizes.entriesPerRead === 10)
      continue
    const before = counted()
    await rowsOf(cluster, `${SELECT} WHERE a = 0 AND b = 0`)
    expect(counted(), "a cached group needs no entries").toEqual(before)
  }
})

async function expectedGroups(cluster: SimulatedCluster): Promise<Row[]> {
  const rows = await rowsOf(cluster, "SELECT a, CAST(b AS int), CAST(x AS int), y FROM k.t")
  const distinct = (some: Row[]): number => new Set(some.flatMap(([, , x]) => x ?? [])).size
  const groups = Map.groupBy(rows, ([a, b]) => `${a} ${b}`)
  return Array.from(groups.values(), (group) => [
    ...(group[0] as Row).slice(0, 2),
    group.length,
    distinct(group),
    distinct(group.filter((row) => row[3] === null)),
  ])
}

/** Reads all pages, and decodes the last four bytes of each value as an integer. */
async function rowsOf(
  cluster: SimulatedCluster,
  text: string,
  pageSize = 5000,
  pagingState: Buffer | null = null,
): Promise<Row[]> {
  const page = await cluster.wait(
    cluster.client(1).query(text, { consistency: CONSISTENCY.all, pageSize, pagingState }),
  )
  const rows = page.rows.map((row) => row.map((value) => value?.readInt32BE(value.length - 4) ?? null))
  return page.pagingState === null ? rows : [...rows, ...(await rowsOf(cluster, text, pageSize, page.pagingState))]
}
