// Tests that nodes measure each other's clock skew, and that a node whose clock is ahead does not purge data early.
import { expect, test } from "vitest"
import { CONSISTENCY } from "../../cql/errors.ts"
import { startOperated } from "../simulated/disk-copies.ts"
import { operate, run } from "../simulated/members.ts"
import { pass } from "../simulated/purging.ts"

test("a wrong clock is measured from both sides, and logged once", async () => {
  const { cluster, log } = await startOperated()
  cluster.node(3).process.clock.skewMicros = 90e6
  await cluster.sleep(20_000)
  const skew = (from: number, to: number): number =>
    Math.round(cluster.node(from).parts.clockSkew.skewMs(to)! / 1000) + 0
  expect([skew(1, 3), skew(3, 1), skew(1, 2)]).toEqual([90, -90, 0])
  expect(log.filter((line) => line.startsWith("1: "))).toEqual([
    expect.stringMatching(/clock of 10\.0\.0\.3:7000 is 90\.0 s ahead/),
  ])
  cluster.node(3).process.clock.skewMicros = 0
  await cluster.sleep(5000)
  expect([skew(1, 3), skew(3, 1)]).toEqual([0, 0])
})

test("a link that is slow in one direction is not reported as skew", async () => {
  const { cluster, log } = await startOperated()
  cluster.simulation.hub.setConditions(3, 1, { delayMinMs: 6000, delayMaxMs: 6000, dropRate: 0, duplicateRate: 0 })
  await cluster.sleep(40_000)
  expect(log).toEqual([])
})

test("a clock that is weeks ahead does not purge a row that has not expired yet", async () => {
  const { cluster } = await startOperated()
  await run(cluster, 1, "INSERT INTO ks.t (k, v) VALUES (1, 1) USING TTL 3600", CONSISTENCY.all)
  const table = cluster.table("ks", "t")
  const compacted = async (): Promise<number> => {
    for (const verb of ["flush", "compact"]) await operate(cluster, 2, verb, { keyspace: "ks" })
    return (await cluster.contents(2, table)).length
  }
  cluster.node(2).process.clock.skewMicros = 20 * 86_400e6
  expect(await compacted()).toBeGreaterThan(0)
  cluster.simulation.scheduler.jump(11 * 86_400e6)
  await cluster.sleep(5000)
  // No repair completes while the clocks differ, so even the expired row stays.
  expect(await compacted()).toBeGreaterThan(0)
  cluster.node(2).process.clock.skewMicros = 0
  await pass(cluster, 60)
  expect(await compacted()).toBe(0)
})
