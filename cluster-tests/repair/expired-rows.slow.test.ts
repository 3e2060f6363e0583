// Checks that automatic compaction frees the space of expired rows, in tables and in views.
import { expect, test } from "vitest"
import { BY_G, ExpiringCluster, GRACE, windowsOf } from "./expiring-cluster.ts"

const TIERS = "{'class': 'SizeTieredCompactionStrategy'}"
/** As on a large node, files of different sizes are not merged. */
const SEPARATE_TIERS = "{'class': 'SizeTieredCompactionStrategy', 'min_sstable_size': 0}"

test("one row in a hundred with a long TTL does not keep the others on disk", async () => {
  const session = await ExpiringCluster.create(1, 1, TIERS)
  await session.insert(198, 500)
  await session.insert(2, 500, "USING TTL 31536000")
  await session.flush()
  const before = session.bytesOf("t")
  await session.pass(12, 12)
  expect(await session.deadData()).toEqual([{ table_name: "t", cause: "compaction" }])
  await session.pass(24, 12)
  expect(session.bytesOf("t")).toBeLessThan(before / 10)
  expect(await session.deadData()).toEqual([])
  expect(await session.one("SELECT count(*) FROM ks.t")).toEqual({ count: 2 })
})

test("the report promises no compaction for a few expired rows", async () => {
  const session = await ExpiringCluster.create(1, 0, TIERS)
  await session.insert(90, 500)
  await session.insert(3, 500, "USING TTL 60")
  await session.flush()
  const before = session.bytesOf("t")
  await session.pass(72, 24)
  expect([session.bytesOf("t"), await session.deadData()]).toEqual([before, [{ table_name: "t", cause: "threshold" }]])
})

test.each([
  ["time windows", 1, windowsOf(1)],
  ["time windows", 3, windowsOf(1)],
  ["size tiers", 1, SEPARATE_TIERS],
  ["size tiers", 3, TIERS],
])("with %s on %i nodes, a view keeps about as many short-lived rows as its table", async (_, nodes, compaction) => {
  const session = await ExpiringCluster.create(nodes, 1, compaction)
  await session.run(`${BY_G} WITH ${GRACE} AND compaction = ${compaction}`)
  const sizes = { t: [] as number[], v: [] as number[] }
  for (let hour = 0; hour < 14; hour++) {
    await session.insert(20, 1000)
    await session.flush()
    for (const name of ["t", "v"] as const) sizes[name].push(session.bytesOf(name))
    await session.pass(1)
  }
  const [tableHours, viewHours] = [sizes.t, sizes.v].map((all) => Math.max(...all) / all[0]!)
  expect(tableHours).toBeLessThan(9)
  expect(viewHours).toBeLessThan(tableHours! + 1.5)
  await session.pass(7)
  expect([session.bytesOf("t"), session.bytesOf("v")]).toEqual([0, 0])
})

test("a view's expired file leaves although a later entry repeats an older cell", async () => {
  const session = await ExpiringCluster.create(1, 1, windowsOf(1))
  await session.run("INSERT INTO ks.t (k, at, g) VALUES (-1, -1, 0) USING TTL 0")
  await session.run(`${BY_G} WITH ${GRACE} AND compaction = ${windowsOf(1)}`)
  await session.pass(2)
  await session.insert(50, 1000)
  await session.flush()
  const before = session.bytesOf("v")
  await session.pass(2)
  await session.run("UPDATE ks.t USING TTL 0 SET v = 0x00 WHERE k = -1 AND at = -1")
  await session.flush()
  await session.pass(4)
  expect(session.bytesOf("v")).toBeLessThan(before / 5)
  expect(await session.rows("SELECT k FROM ks.v")).toEqual([{ k: -1 }])
})
