// Streams that take repaired data from one source. Node 4 leaves, so it is the first source of every range. The other three
// then own everything, and each must have every row by itself.
import { afterEach, expect, test, vi } from "vitest"
import { BlockClient } from "../../coordinator/moves/block-client.ts"
import { CONSISTENCY } from "../../cql/errors.ts"
import { DEFAULT_SIZES } from "../../data/support/internal-sizes.ts"
import { SimulatedCluster } from "../../simulation/cluster/cluster.ts"
import { SegmentWriter } from "../../storage/tables/incoming-segment.ts"
import { firstRows, operate, rowsOf, run, startOperation, untilMembers } from "../simulated/members.ts"

const ROWS = 60
const STAYING = [1, 2, 3]
const ALL = [...STAYING, 4]
const sizes = { ...DEFAULT_SIZES, streamBlocksFromBytes: 1, repairBaselineFromBytes: 1, maxBlockBytes: 200 }
const insert = (k: number): string => `INSERT INTO ks.t (k, v) VALUES (${k}, ${k})`
const keys = (from: number, to: number): number[] => Array.from({ length: to - from }, (_, at) => from + at)

afterEach(() => void vi.restoreAllMocks())

async function start(): Promise<SimulatedCluster> {
  const configure = () => ({ tokensPerNode: 1, autoRepair: false })
  const cluster = await SimulatedCluster.start({
    seed: 1,
    nodes: 4,
    sizes,
    configure,
    warned: () => undefined,
  })
  await run(cluster, 1, "CREATE KEYSPACE ks WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 3}")
  const options = "gc_grace_seconds = 130 AND compaction = {'class': 'SizeTieredCompactionStrategy', 'enabled': false}"
  await run(cluster, 1, `CREATE TABLE ks.t (k int PRIMARY KEY, v int) WITH ${options}`)
  vi.spyOn(cluster.node(1).hints, "add").mockReturnValue(false)
  await write(cluster, keys(0, ROWS).map(insert))
  await repair(cluster)
  return cluster
}

async function write(cluster: SimulatedCluster, statements: string[]): Promise<void> {
  for (const statement of statements) await run(cluster, 1, statement)
  await cluster.sleep(3000)
}

async function missOnLeaving(cluster: SimulatedCluster, statements: string[]): Promise<void> {
  cluster.kill(4)
  await write(cluster, statements)
  await cluster.sleep(20_000)
  await cluster.restart(4)
  await cluster.simulation.run(() => cluster.isStable, { maxMs: 60_000 })
}

async function repair(cluster: SimulatedCluster): Promise<void> {
  for (const node of ALL) {
    const { repairs } = cluster.node(node).parts
    for (const session of repairs.sessions({ tables: [cluster.table("ks", "t")], isPrimary: true, range: null }))
      await cluster.wait(repairs.repair(session, { isFull: false, isSlow: false }))
  }
  await cluster.sleep(6000)
}

async function expectOnEach(cluster: SimulatedCluster, rows: string[]): Promise<void> {
  await untilMembers(cluster, 3)
  for (const node of STAYING) {
    cluster.partition(
      [node],
      STAYING.filter((other) => other !== node),
    )
    expect(await rowsOf(cluster, node, "t", CONSISTENCY.one), `node ${node}`).toEqual(rows)
    cluster.heal()
  }
}

/** Returns the number of slices that further sources sent for each of the first source. */
async function leave(cluster: SimulatedCluster, rows: string[]): Promise<number> {
  const { mock } = vi.spyOn(SegmentWriter.prototype, "beginSlice")
  await operate(cluster, 4, "decommission")
  await expectOnEach(cluster, rows)
  const ofFirst = mock.calls.filter(([, isFirst]) => isFirst).length
  return (mock.calls.length - ofFirst) / ofFirst
}

test("repaired data comes from one source", async () => {
  expect(await leave(await start(), firstRows(ROWS))).toBe(0)
})

test("newer data comes from both sources", async () => {
  const cluster = await start()
  await write(cluster, keys(ROWS, 2 * ROWS).map(insert))
  expect(await leave(cluster, firstRows(2 * ROWS))).toBeCloseTo(0.5, 1)
})

test.for<[string, string[], number]>([
  ["writes", keys(ROWS, 90).map(insert), 90],
  ["writes with an old timestamp", keys(ROWS, 90).map((k) => `${insert(k)} USING TIMESTAMP 1`), 90],
  ["deletions", keys(30, ROWS).map((k) => `DELETE FROM ks.t WHERE k = ${k}`), 30],
  ["expired writes", keys(30, ROWS).map((k) => `${insert(k)} USING TTL 1`), 30],
  ["writes after TRUNCATE", keys(0, 30).map((k) => `${insert(k)} USING TIMESTAMP 1`), 30],
])("%s that the first source missed arrive", async ([name, statements, rows]) => {
  const cluster = await start()
  if (name.includes("TRUNCATE")) await write(cluster, ["TRUNCATE ks.t", ...keys(0, 5).map(insert)])
  await missOnLeaving(cluster, statements)
  expect(await leave(cluster, firstRows(rows))).toBeGreaterThan(0)
})

test("all sources send everything if their last repairs differ", async () => {
  const cluster = await start()
  vi.spyOn(cluster.node(4).store.operations!.baselines, "confirm").mockReturnValue()
  await write(cluster, keys(ROWS, 2 * ROWS).map(insert))
  await repair(cluster)
  expect(await leave(cluster, firstRows(2 * ROWS))).toBeGreaterThan(0.9)
})

test("a row does not arrive without its repaired tombstone, which the first source has purged", async () => {
  const cluster = await start()
  const { id } = cluster.table("ks", "t")
  const flush = () => cluster.wait(Promise.all(ALL.map((node) => cluster.node(node).store.operations!.flush([id]))))
  const future = cluster.simulation.clock.nowMicros() + 1e12
  const rewrites = keys(0, ROWS).map((k) => `${insert(k)} USING TIMESTAMP ${future}`)
  // The rewrites keep the SSTable of the deleted rows from lying below the baseline.
  await write(cluster, [...keys(ROWS, 90).map(insert), ...rewrites])
  await flush()
  await write(
    cluster,
    keys(ROWS, 90).map((k) => `DELETE FROM ks.t WHERE k = ${k}`),
  )
  await flush()
  await cluster.sleep(140_000)
  await repair(cluster)
  const before = await cluster.contents(4, cluster.table("ks", "t"))
  await cluster.wait(cluster.node(4).store.operations!.compact([id]))
  expect((await cluster.contents(4, cluster.table("ks", "t"))).length).toBeLessThan(before.length)
  await write(cluster, keys(0, ROWS).map(insert))
  await leave(cluster, firstRows(ROWS))
})

test.for([2, 4])("the stream continues after node %i loses power", async (node) => {
  const cluster = await start()
  await missOnLeaving(cluster, keys(ROWS, 90).map(insert))
  const { mock } = vi.spyOn(BlockClient.prototype, "read")
  void startOperation(cluster, 4, "decommission").catch(() => undefined)
  await cluster.simulation.run(() => mock.calls.length > 1, { maxMs: 60_000 })
  cluster.powerLoss(node)
  await cluster.restart(node)
  await expectOnEach(cluster, firstRows(90))
})
