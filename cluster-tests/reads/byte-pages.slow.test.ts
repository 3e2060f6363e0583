// Reads, repairs and streams with a byte limit of a few rows, on replicas that each have some of the writes. The
// oracle is a single node with all of the writes, whose local reads have no byte limit.
import { expect, vi } from "vitest"
import { CONSISTENCY } from "../../cql/errors.ts"
import type { Random } from "../../runtime/random.ts"
import { SimulatedCluster } from "../../simulation/cluster/cluster.ts"
import type { ClientResult } from "../../simulation/cluster/simulated-client.ts"
import { operate, run } from "../simulated/members.ts"
import { forSeeds } from "../simulated/seeds.ts"

const SEEDS = 5
const WRITES = 150
const QUERIES = 40
const KEYS = 5
const VALUES = 5
const NODES = [1, 2, 3]

interface Clusters {
  readonly cluster: SimulatedCluster
  readonly oracle: SimulatedCluster
  readonly random: Random
}

function statement(random: Random, number: number): string {
  const [k, a, b] = [random.below(KEYS), random.below(VALUES), random.below(VALUES)]
  const [after, before] = [random.below(2) === 0 ? ">" : ">=", random.below(2) === 0 ? "<" : "<="]
  const kind = random.below(60)
  if (kind < 1) return `DELETE FROM ks.t WHERE k = ${k}`
  if (kind < 3) return `DELETE FROM ks.t WHERE k = ${k} AND a ${after} ${a} AND a ${before} ${a + 1}`
  if (kind < 15) return `DELETE FROM ks.t WHERE k = ${k} AND a = ${a} AND b ${after} ${b} AND b ${before} ${b + 2}`
  if (kind < 22) return `DELETE FROM ks.t WHERE k = ${k} AND a = ${a} AND b = ${b}`
  if (kind < 26) return `UPDATE ks.t SET s = ${number} WHERE k = ${k + 2}`
  if (kind < 30) return `DELETE FROM ks.flat WHERE k = ${VALUES * a + b}`
  if (kind < 36) return `INSERT INTO ks.flat (k, v) VALUES (${VALUES * a + b}, ${number})`
  return `INSERT INTO ks.t (k, a, b, v) VALUES (${k}, ${a}, ${b}, ${number % 3})${kind < 42 ? " USING TTL 1" : ""}`
}

function query(random: Random): string {
  const [k, a] = [random.below(KEYS), random.below(VALUES)]
  const limit = random.below(2) === 0 ? "" : ` LIMIT ${1 + random.below(12)}`
  const order = random.below(2) === 0 ? "" : " ORDER BY a DESC"
  const choices = [
    "k, a, b, s, v FROM ks.t",
    `k, a, b, s, v FROM ks.t PER PARTITION LIMIT ${1 + random.below(3)}`,
    "DISTINCT k, s FROM ks.t",
    "k, v FROM ks.flat",
    `k, a, b, v FROM ks.t WHERE v = ${a % 3}`,
    `k, a, b, v FROM ks.by_v WHERE v = ${a % 3}`,
    `a, b, s, v FROM ks.t WHERE k = ${k}${order}`,
    `a, b, s, v FROM ks.t WHERE k = ${k} AND a > ${a - 2} AND a <= ${a + 2}${order}`,
    `a, b, s, v FROM ks.t WHERE k = ${k} AND a IN (0, ${a}, 3) AND b > 0${order}`,
  ]
  return `SELECT ${choices[random.below(choices.length)]}${limit}`
}

async function createSchema(cluster: SimulatedCluster, factor: number, readRepair: string): Promise<void> {
  const replication = `{'class': 'SimpleStrategy', 'replication_factor': ${factor}}`
  await run(cluster, 1, `CREATE KEYSPACE ks WITH replication = ${replication}`)
  await run(
    cluster,
    1,
    "CREATE TABLE ks.t (k int, a int, b int, s int static, v int, PRIMARY KEY (k, a, b)) " +
      `WITH CLUSTERING ORDER BY (a ASC, b DESC) AND read_repair = '${readRepair}'`,
  )
  await run(cluster, 1, `CREATE TABLE ks.flat (k int PRIMARY KEY, v int) WITH read_repair = '${readRepair}'`)
  await run(cluster, 1, "CREATE INDEX ON ks.t (v)")
  await run(
    cluster,
    1,
    "CREATE MATERIALIZED VIEW ks.by_v AS SELECT k, a, b, v FROM ks.t " +
      "WHERE v IS NOT NULL AND k IS NOT NULL AND a IS NOT NULL AND b IS NOT NULL PRIMARY KEY (v, k, a, b)",
  )
  await cluster.sleep(2000)
}

/**
 * Starts the oracle and a cluster whose replicas differ: each write reaches only one or two nodes, and its hints are
 * lost.
 */
async function startDiverged(seed: number): Promise<Clusters> {
  const maxHeldAnswerBytes = 256 << (seed % 4)
  const cluster = await SimulatedCluster.start({
    seed,
    nodes: NODES.length,
    storeOptions: seed % 3 === 0 ? { rowsPerChunk: 3 } : {},
    configure: () => ({ tuning: { maxHeldAnswerBytes }, tokensPerNode: 1 }),
  })
  const oracle = await SimulatedCluster.start({ seed, nodes: 1 })
  const random = cluster.simulation.random.child("pages")
  await createSchema(cluster, NODES.length, random.below(2) === 0 ? "NONE" : "BLOCKING")
  await createSchema(oracle, 1, "NONE")
  for (const { hints } of cluster.running) vi.spyOn(hints, "add").mockReturnValue(false)
  cluster.partition([1], [2], [3])
  const nowSeconds = Math.floor(cluster.simulation.clock.nowMicros() / 1e6) - 10
  for (let number = 1; number <= WRITES; number++) {
    const text = statement(random, number)
    const options = { consistency: CONSISTENCY.one, timestamp: nowSeconds * 1e6 + number, nowSeconds }
    await oracle.wait(oracle.client(1).query(text, options))
    for (const node of [1 + random.below(3), 1 + random.below(3)]) {
      await cluster.wait(cluster.client(node).query(text, options))
    }
    if (number % 40 === 0) await cluster.wait(cluster.node(1 + random.below(3)).store.flush())
  }
  cluster.heal()
  await cluster.simulation.run(() => cluster.isStable)
  return { cluster, oracle, random }
}

async function allRows(cluster: SimulatedCluster, node: number, text: string, pageSize: number): Promise<string[]> {
  const rows: string[] = []
  let pagingState: Buffer | null = null
  do {
    const options = { consistency: CONSISTENCY.all, pageSize, pagingState }
    const page: ClientResult = await cluster.wait(cluster.client(node).query(text, options))
    rows.push(...page.rows.map((row) => row.map((value) => value?.readInt32BE() ?? "null").join(" ")))
    pagingState = page.pagingState
  } while (pagingState !== null)
  return rows
}

async function compareQueries({ cluster, oracle, random }: Clusters, includesViews: boolean): Promise<void> {
  for (let count = 0; count < QUERIES; count++) {
    const text = query(random)
    if (!includesViews && text.includes("by_v")) continue
    const pageSize = random.below(2) === 0 ? 1000 : 1 + random.below(6)
    const found = await allRows(cluster, 1 + random.below(3), text, pageSize)
    expect(found, `${text}, pages of ${pageSize}`).toEqual(await allRows(oracle, 1, text, pageSize))
  }
}

async function expectEverything({ cluster, oracle }: Clusters, node: number): Promise<void> {
  for (const name of ["t", "flat"]) {
    const found = await cluster.contents(node, cluster.table("ks", name))
    const expected = await oracle.contents(1, oracle.table("ks", name))
    expect(found.toString("hex"), `${name} on node ${node}`).toBe(expected.toString("hex"))
  }
}

forSeeds(
  "reads in small pages match a single node that has all writes",
  // At seed 29366, a response reaches PER PARTITION LIMIT and its byte limit in the same partition.
  { all: SEEDS, sample: [1, 5], regressions: [29366] },
  async (seed) => {
    await compareQueries(await startDiverged(seed), false)
  },
)

forSeeds("a repair in small pages gives every replica everything", { all: SEEDS, sample: [1, 5] }, async (seed) => {
  const clusters = await startDiverged(seed)
  const { cluster } = clusters
  const { repairs } = cluster.node(1).parts
  const tables = [cluster.table("ks", "t"), cluster.table("ks", "flat")]
  for (const session of repairs.sessions({ tables, isPrimary: false, range: null })) {
    await cluster.wait(repairs.run(session, false))
  }
  for (const node of NODES) await expectEverything(clusters, node)
  await cluster.simulation.run(() => cluster.running.every(({ views }) => views.pending === 0))
  // The digests match now, so these reads page without merging.
  await compareQueries(clusters, true)
})

forSeeds("a rebuild in small pages streams all data", { all: SEEDS, sample: [1, 5] }, async (seed) => {
  const clusters = await startDiverged(seed)
  await operate(clusters.cluster, 1, "rebuild")
  await expectEverything(clusters, 1)
})
