// Compares system.size_estimates and system.table_estimates with known data, and their ranges with the nodes' tokens.
import { expect, test, vi } from "vitest"
import { CONSISTENCY } from "../../cql/errors.ts"
import { runControl } from "../../node/admin/controls.ts"
import { SimulatedCluster } from "../../simulation/cluster/cluster.ts"
import type { ClientOptions } from "../../simulation/cluster/simulated-client.ts"
import { operate, run } from "../simulated/members.ts"
import { securedNode } from "../simulated/secured-node.ts"

const MIN = -(2n ** 63n)
const NODES = [1, 2, 3]
const PARTITIONS = 1500
const VALUE_BYTES = 1000
const COLUMNS = "range_start, range_end, partitions_count, mean_partition_size"
const SPARK = `SELECT ${COLUMNS} FROM system.size_estimates WHERE keyspace_name = 'ks' AND table_name = 't'`

interface Estimate {
  readonly start: bigint
  readonly end: bigint
  readonly count: number
  readonly mean: number
}

async function start(nodes: number, replication: string, inFirst = nodes): Promise<SimulatedCluster> {
  const configure = (node: number) => ({
    tokensPerNode: 4,
    autoRepair: false,
    dataCenter: node <= inFirst ? "dc1" : "dc2",
  })
  const cluster = await SimulatedCluster.start({ seed: 1, nodes, configure })
  await run(cluster, 1, `CREATE KEYSPACE ks WITH replication = {${replication}}`)
  await run(cluster, 1, "CREATE TABLE ks.t (k int PRIMARY KEY, v text)")
  return cluster
}

async function select(cluster: SimulatedCluster, node: number, text: string, pageSize = 5000): Promise<Buffer[][]> {
  const rows: Buffer[][] = []
  let pagingState: Buffer | null = null
  do {
    const options: ClientOptions = { consistency: CONSISTENCY.one, pageSize, pagingState }
    const page = await cluster.wait(cluster.client(node).query(text, options))
    rows.push(...(page.rows as Buffer[][]))
    pagingState = page.pagingState
  } while (pagingState !== null)
  return rows
}

async function estimates(cluster: SimulatedCluster, nodes: readonly number[], text = SPARK): Promise<Estimate[]> {
  const rows: Buffer[][] = []
  for (const node of nodes) rows.push(...(await select(cluster, node, text)))
  return rows.map(([from, to, count, mean]) => ({
    start: BigInt(String(from)),
    end: BigInt(String(to)),
    count: Number(count!.readBigInt64BE()),
    mean: Number(mean!.readBigInt64BE()),
  }))
}

function ofType(type: string): string {
  return `${SPARK.replace("size_estimates", "table_estimates")} AND range_type = '${type}'`
}

/** Checks that the ranges cover the ring once, and end at the tokens of these nodes. */
function expectRing(cluster: SimulatedCluster, ranges: readonly Estimate[], dataCenter: string): void {
  const tokens = cluster.state.nodes
    .filter((node) => node.dataCenter === dataCenter)
    .flatMap((node) => node.tokens.map(BigInt))
  const bounds = [...new Set([MIN, ...tokens])].sort((a, b) => Number(a - b))
  const sorted = ranges.toSorted((a, b) => Number(a.start - b.start))
  expect(sorted.map((range) => [range.start, range.end])).toEqual(
    bounds.map((bound, i) => [bound, bounds[i + 1] ?? MIN]),
  )
}

function total(ranges: readonly Estimate[], of: (range: Estimate) => number): number {
  return ranges.reduce((sum, range) => sum + of(range), 0)
}

test.each([1, 2, 3])(
  "at replication factor %i, three nodes' estimates add up to within 10% of the data",
  async (factor) => {
    const cluster = await start(3, `'class': 'SimpleStrategy', 'replication_factor': ${factor}`)
    const value = "x".repeat(VALUE_BYTES)
    for (let from = 0; from < PARTITIONS; from += 4) {
      const inserts = [0, 1, 2, 3].map((i) => `INSERT INTO ks.t (k, v) VALUES (${from + i}, '${value}');`)
      await run(cluster, 1, `BEGIN UNLOGGED BATCH ${inserts.join(" ")} APPLY BATCH`, CONSISTENCY.all)
    }
    const tokens = (await select(cluster, 1, "SELECT token(k) FROM ks.t")).map(([token]) => token!.readBigInt64BE())
    for (const place of ["memtables", "SSTables"]) {
      if (place === "SSTables") for (const node of NODES) await operate(cluster, node, "flush")
      const ranges = await estimates(cluster, NODES)
      expectRing(cluster, ranges, "dc1")
      expect(Math.abs(total(ranges, ({ count }) => count) / PARTITIONS - 1), place).toBeLessThan(0.1)
      const bytes = total(ranges, ({ count, mean }) => count * mean)
      expect(Math.abs(bytes / (PARTITIONS * VALUE_BYTES) - 1), place).toBeLessThan(0.1)
      for (const range of ranges) {
        const actual = tokens.filter((token) => token > range.start && (token <= range.end || range.end === MIN)).length
        // A range's true count varies by its square root.
        expect(Math.abs(range.count - actual), place).toBeLessThanOrEqual(4 * Math.sqrt(actual) + 2)
      }
      for (const type of ["primary", "local_primary"])
        expect(await estimates(cluster, NODES, ofType(type))).toEqual(ranges)
    }
    await run(cluster, 1, "TRUNCATE ks.t")
    await cluster.sleep(500)
    expect(total(await estimates(cluster, NODES), ({ count, mean }) => count + mean)).toBe(0)
    await run(cluster, 1, "DROP TABLE ks.t")
    expect(await estimates(cluster, [1])).toEqual([])
  },
)

test("primary ranges follow the keyspace, local primary ranges the data centre, and one partition counts once", async () => {
  const cluster = await start(3, "'class': 'NetworkTopologyStrategy', 'dc1': 2", 2)
  await run(cluster, 1, "INSERT INTO ks.t (k, v) VALUES (1, 'one')", CONSISTENCY.all)
  for (const node of NODES) await operate(cluster, node, "flush")
  await cluster.wait(runControl(cluster.node(1).parts, "refreshsizeestimates", new URLSearchParams(), Buffer.alloc(0)))
  expect(await estimates(cluster, [3])).toEqual([])
  expect(total(await estimates(cluster, [1, 2]), ({ count }) => count)).toBe(1)
  for (const [nodes, dataCenter, partitions] of [
    [[1, 2], "dc1", 1],
    [[3], "dc2", 0],
  ] as const) {
    const ranges = await estimates(cluster, nodes, ofType("local_primary"))
    expectRing(cluster, ranges, dataCenter)
    expect(total(ranges, ({ count }) => count)).toBe(partitions)
  }
})

test("pages, slices, limits and reverse order agree with a full read, and only selected tables are estimated", async () => {
  const cluster = await start(1, "'class': 'SimpleStrategy', 'replication_factor': 1")
  for (let i = 0; i < 60; i++) await run(cluster, 1, `CREATE TABLE ks.t${i} (k int PRIMARY KEY)`)
  const lines = async (clauses: string, pageSize?: number): Promise<string[]> => {
    const text = `SELECT keyspace_name, table_name, range_type, range_start FROM system.table_estimates ${clauses}`
    return (await select(cluster, 1, text, pageSize)).map((row) => row.join(" "))
  }
  const all = await lines("")
  const own = all.filter((line) => line.startsWith("ks "))
  expect(own).toEqual([...new Set(own)].sort())
  expect(own.length).toBe(61 * 2 * (await estimates(cluster, [1])).length)
  const keyspaces = new Set(all.map((line) => line.split(" ")[0]))
  expect(keyspaces).toEqual(new Set(["ks", "system_auth", "system_distributed", "system_traces"]))
  expect(await lines("", 7)).toEqual(all)
  expect(await lines("LIMIT 13", 5)).toEqual(all.slice(0, 13))
  expect(await lines("PER PARTITION LIMIT 2", 3)).toHaveLength(2 * keyspaces.size)
  const where = "WHERE keyspace_name = 'ks'"
  expect(await lines(`${where} ORDER BY table_name DESC`, 7)).toEqual(own.toReversed())
  expect(await lines(`${where} AND table_name > 't58' AND table_name <= 't7'`, 7)).toEqual(
    own.filter((line) => /^ks t(59|6|7) /.test(line)),
  )
  const estimate = vi.spyOn(cluster.node(1).parts.system.estimator!, "estimate")
  expect(await lines(`${where} AND table_name IN ('t1', 't30')`)).toEqual(
    own.filter((line) => /^ks t(1|30) /.test(line)),
  )
  expect(new Set(estimate.mock.calls.map(([table]) => table)).size).toBe(2)
})

test("a role without permissions may read the estimates", async () => {
  const node = await securedNode()
  await node.prepareWith("CREATE ROLE spark WITH LOGIN = true")
  for (const table of ["size_estimates", "table_estimates"])
    expect((await node.ask("spark", `SELECT * FROM system.${table} LIMIT 1`)).rows).toHaveLength(1)
})
