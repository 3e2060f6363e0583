// Scheduled repair over simulated weeks, while a replica is down, cannot store writes or has a wrong clock.
import { ownReplicaSet } from "../../coordinator/cluster/replica-set.ts"
import { expect, test, vi } from "vitest"
import { CONSISTENCY } from "../../cql/errors.ts"
import { SimulatedCluster } from "../../simulation/cluster/cluster.ts"
import { run } from "../simulated/members.ts"

const DAY_SECONDS = 86_400
const KEYS = 40
/**
 * Long enough for a round of scheduled repair: the schedule checks once a minute, and a repair that fails takes some
 * seconds.
 */
const ROUND_MS = 130_000

async function start(): Promise<SimulatedCluster> {
  const cluster = await SimulatedCluster.start({
    seed: 1,
    nodes: 3,
    warned: () => undefined,
    onError: () => undefined,
    configure: () => ({ tokensPerNode: 1 }),
  })
  await run(cluster, 1, "CREATE KEYSPACE ks WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 3}")
  await run(cluster, 1, "CREATE TABLE ks.t (k int PRIMARY KEY, pad text)")
  await run(cluster, 1, "CREATE TABLE ks.filler (k int PRIMARY KEY, pad text) WITH gc_grace_seconds = 0")
  // The rows are large enough that the differences between replicas take several pages.
  const pad = "x".repeat(100_000)
  for (let k = 0; k < KEYS; k++) {
    await run(cluster, 1, `INSERT INTO ks.t (k, pad) VALUES (${k}, '${pad}')`, CONSISTENCY.all)
  }
  return cluster
}

async function passDays(cluster: SimulatedCluster, days: number): Promise<void> {
  cluster.simulation.scheduler.jump(days * DAY_SECONDS * 1e6)
  await cluster.sleep(ROUND_MS)
}

/** Deletes all rows on `node` only. The hints for the other replicas are lost. */
async function deleteOnlyOn(cluster: SimulatedCluster, node: number): Promise<void> {
  const hints = vi.spyOn(cluster.node(node).hints, "add").mockReturnValue(false)
  cluster.partition(
    [node],
    [1, 2, 3].filter((other) => other !== node),
  )
  for (let k = 0; k < KEYS; k++) await run(cluster, node, `DELETE FROM ks.t WHERE k = ${k}`, CONSISTENCY.one)
  await cluster.sleep(5000)
  hints.mockRestore()
  cluster.heal()
}

async function localRows(cluster: SimulatedCluster, node: number): Promise<number> {
  return (await run(cluster, node, "SELECT k FROM ks.t", CONSISTENCY.one)).length
}

/**
 * Returns, for each running node, the seconds since the last complete repair of all its ranges, or Infinity if there
 * was none.
 */
function repairAges(cluster: SimulatedCluster): number[] {
  const nowSeconds = cluster.simulation.clock.nowMicros() / 1e6
  return cluster.running.map(({ parts }) => {
    const repairedBefore = Math.min(
      ...ownReplicaSet(parts.metadata.current(), "ks", parts.self).shared.map((range) =>
        parts.repairRecords.repairedAt(cluster.table("ks", "t").id, range),
      ),
    )
    return repairedBefore === 0 ? Infinity : nowSeconds - repairedBefore
  })
}

function expectJustRepaired(cluster: SimulatedCluster): void {
  expect(repairAges(cluster).filter((age) => age < 0 || age > 3600)).toEqual([])
}

function setClock(cluster: SimulatedCluster, node: number, days: number): void {
  cluster.node(node).process.clock.skewMicros = days * DAY_SECONDS * 1e6
}

test("live replicas repair each other while one is down, and that does not count as a complete repair", async () => {
  const cluster = await start()
  await passDays(cluster, 1)
  expectJustRepaired(cluster)
  cluster.kill(3)
  await passDays(cluster, 3)
  await deleteOnlyOn(cluster, 1)
  expect(await localRows(cluster, 2)).toBe(KEYS)
  await passDays(cluster, 3)
  expect(await localRows(cluster, 2)).toBe(0)
  expect(Math.min(...repairAges(cluster))).toBeGreaterThan(6 * DAY_SECONDS)
  await cluster.restart(3)
  await cluster.sleep(ROUND_MS)
  expect(await localRows(cluster, 3)).toBe(0)
  expectJustRepaired(cluster)
})

test("a replica that returns after a day is repaired at once, before its ranges are due", async () => {
  const cluster = await start()
  await passDays(cluster, 1)
  cluster.kill(3)
  await deleteOnlyOn(cluster, 1)
  await cluster.sleep(ROUND_MS)
  await passDays(cluster, 1)
  await cluster.restart(3)
  await cluster.sleep(ROUND_MS)
  expect(await localRows(cluster, 3)).toBe(0)
  expectJustRepaired(cluster)
})

test("the other replicas repair each other while one has a full disk", async () => {
  const cluster = await start()
  await passDays(cluster, 1)
  cluster.simulation.disk(3).capacityBytes = 0
  // Use up the space that the commit log has already allocated, which a full node would keep for repair.
  const isFull = vi.spyOn(cluster.node(3).parts.reserve, "isFull", "get").mockReturnValue(false)
  for (const size of [60_000, 1000, 10]) {
    const pad = "x".repeat(size)
    for (let k = 0; k < 100; k++) await run(cluster, 1, `INSERT INTO ks.filler (k, pad) VALUES (${k}, '${pad}')`)
  }
  isFull.mockRestore()
  await deleteOnlyOn(cluster, 1)
  await passDays(cluster, 3)
  expect(await localRows(cluster, 2)).toBe(0)
  expect(Math.min(...repairAges(cluster))).toBeGreaterThan(3 * DAY_SECONDS)
  cluster.simulation.disk(3).capacityBytes = null
  await cluster.sleep(2 * ROUND_MS)
  expect(await localRows(cluster, 3)).toBe(0)
  expectJustRepaired(cluster)
})

test.each([8, -8])("a clock that is off by %i days stops no repairs and leaves no wrong records", async (days) => {
  const cluster = await start()
  await passDays(cluster, 1)
  await deleteOnlyOn(cluster, 1)
  setClock(cluster, 3, days)
  await passDays(cluster, 4)
  expect(await localRows(cluster, 2)).toBe(0)
  expect(Math.min(...repairAges(cluster))).toBeGreaterThan(0)
  setClock(cluster, 3, 0)
  await passDays(cluster, 3)
  expect(await localRows(cluster, 3)).toBe(0)
  expectJustRepaired(cluster)
})

test("records that were made while all clocks were ahead are forgotten when the clocks are corrected", async () => {
  const cluster = await start()
  for (const node of [1, 2, 3]) setClock(cluster, node, 8)
  await passDays(cluster, 1)
  expect(Math.max(...repairAges(cluster))).toBeLessThan(-7 * DAY_SECONDS)
  for (const node of [1, 2, 3]) setClock(cluster, node, 0)
  expect(repairAges(cluster)).toEqual([Infinity, Infinity, Infinity])
  await cluster.sleep(ROUND_MS)
  expectJustRepaired(cluster)
})
