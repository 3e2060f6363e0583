// Tests that view scrubs compare digests and read only what differs, and that a range movement is followed by one scrub
// of the ranges that moved. view-scrub.slow.test.ts checks that they find every kind of damage.
import { afterEach, expect, test, vi } from "vitest"
import { ALL_BUCKETS, bucketOf, bucketsTouching } from "../../coordinator/cluster/ring-buckets.ts"
import { DirtyRanges } from "../../coordinator/views/outbox/dirty-ranges.ts"
import { AgreedRows } from "../../coordinator/views/scrub/agreed-row.ts"
import { DigestTask } from "../../coordinator/views/scrub/digest-task.ts"
import { movedBuckets } from "../../coordinator/views/state/moved-buckets.ts"
import { replicatedRanges } from "../../coordinator/views/state/range-job.ts"
import { CONSISTENCY } from "../../cql/errors.ts"
import { DEFAULT_SIZES } from "../../data/support/internal-sizes.ts"
import { tokenOf } from "../../data/ring/token.ts"
import { drawSizes } from "../../simulation/cluster/shrunken-sizes.ts"
import { untilMembers } from "../simulated/members.ts"
import { NOTHING_FOUND, ViewSession, scrub } from "../simulated/view-session.ts"

afterEach(() => void vi.restoreAllMocks())

/** Returns a function that counts the scrubs' reads of base rows at ALL from now on. */
function countReadsAtAll(): () => number {
  const read = vi.spyOn(AgreedRows.prototype, "read")
  return () => read.mock.calls.filter(([, , level]) => level !== CONSISTENCY.one).length
}

function bucketOfInt(value: number): bigint {
  const key = Buffer.alloc(4)
  key.writeInt32BE(value)
  return bucketOf(tokenOf(key).high)
}

test("correct views of any shape need no read at ALL, also if messages are lost and repeated", async () => {
  const session = await ViewSession.start(0, { sizes: drawSizes(1) }, 2)
  const { cluster } = session
  await session.run("CREATE TABLE k.w (p int, q int, c decimal, a int, b int, s set<int>, PRIMARY KEY ((p, q), c))")
  const views = [
    "* FROM k.w PRIMARY KEY (a, p, q, c)",
    "p, q, c, b FROM k.w PRIMARY KEY (c, p, q)",
    "* FROM k.w WHERE b > 3 PRIMARY KEY ((a, q), p, c)",
    "a, count(*) AS n FROM k.w GROUP BY a",
    "p, q, c, e FROM k.w, UNNEST(s) AS e PRIMARY KEY (e, p, q, c)",
  ]
  for (const [index, text] of views.entries())
    await session.run(`CREATE MATERIALIZED VIEW k.v${index} AS SELECT ${text}`)
  await session.run("DELETE FROM k.w WHERE p = 0 AND q = 0")
  await session.run("DELETE FROM k.w WHERE p = 1 AND q = 0 AND c > 2")
  for (let row = 0; row < 12; row++)
    await session.run(
      `INSERT INTO k.w (p, q, c, a, b) VALUES (${row % 4}, 0, ${row}.50, ${row % 3}, ${row}) USING TTL ${(row % 2) * 9000}`,
    )
  await session.run("UPDATE k.w SET s = {1, 2}, a = 7 WHERE p = 2 AND q = 0 AND c = 6.5")
  await session.run("UPDATE k.w SET b = null WHERE p = 3 AND q = 0 AND c = 7.5")
  await session.run("DELETE FROM k.w WHERE p = 3 AND q = 0 AND c = 11.5")
  await cluster.sleep(3000)
  const reads = countReadsAtAll()
  cluster.simulation.hub.conditions = { delayMinMs: 0.1, delayMaxMs: 5, dropRate: 0.01, duplicateRate: 0.3 }
  for (const index of views.keys()) {
    const checked = expect.toSatisfy((count) => count > 0)
    expect(await scrub(cluster, `v${index}`, false)).toMatchObject({ ...NOTHING_FOUND, checked })
    expect(reads(), views[index]).toBe(0)
  }
})

test("a job and the background scrub read only the neighbours of a wrong row", async () => {
  const session = await ViewSession.start(300, { sizes: DEFAULT_SIZES })
  await session.createView()
  const reads = countReadsAtAll()
  await session.writeBypassingViews("UPDATE k.t SET a = 9 WHERE p = 7")
  expect(await scrub(session.cluster, "v", true)).toMatchObject({ ...NOTHING_FOUND, missing: 3, ghost: 3 })
  await session.writeBypassingViews("UPDATE k.t SET b = -1 WHERE p = 8")
  await session.cluster.sleep(80_000)
  expect(await session.shown("v")).toEqual(await session.shown("t"))
  expect(reads()).toBeLessThan(100)
})

test.each([1, 2, 3])("a scrub finds rows that need the data of base replica %i", async (node) => {
  const session = await ViewSession.start(0)
  await session.run("CREATE MATERIALIZED VIEW k.v AS SELECT * FROM k.t PRIMARY KEY (a, b, p)")
  await session.run("WAIT FOR VIEW k.v")
  await session.writeBypassingViews("INSERT INTO k.t (p, a, b) VALUES (1, 1, 1)", [node])
  await scrub(session.cluster, "v", true)
  expect(await session.shown("v")).toEqual(["1 1 1"])
  // No replica has both key columns of this row.
  await session.writeBypassingViews("UPDATE k.t SET a = 2 WHERE p = 2", [node])
  await session.writeBypassingViews("UPDATE k.t SET b = 2 WHERE p = 2", [1 + (node % 3)])
  await scrub(session.cluster, "v", true)
  expect(await session.shown("v")).toEqual(["1 1 1", "2 2 2"])
})

test.each([1, 2])("a comparison starts over if node %i restarts during it", async (node) => {
  const session = await ViewSession.start(60, { sizes: drawSizes(1) })
  await session.createView()
  await session.loseView(node)
  const { job_id: job } = await session.one("REPAIR MATERIALIZED VIEW k.v USING RATE 1 AND TIMEOUT 1s")
  expect(await session.job(job)).toMatchObject({ state: "running", checked: 0 })
  session.cluster.kill(node)
  await session.cluster.restart(node)
  await session.operate("rate", { job, rate: 0 })
  await session.run("WAIT FOR VIEW k.v")
  expect(await session.job(job)).toMatchObject({ ...NOTHING_FOUND, missing: 60 })
})

test("a join is followed by one comparison, which covers the moved ranges of the table and of the view", async () => {
  const session = await ViewSession.start(0, { sizes: DEFAULT_SIZES }, 1)
  const { cluster } = session
  const keys = Array.from({ length: 40 }, (_, p) => p)
  for (const p of keys) await session.run(`INSERT INTO k.t (p, a, b) VALUES (${p}, ${100 + p}, 0)`)
  await session.createView()
  const before = cluster.node(1).metadata.current()
  const claims = vi.spyOn(DirtyRanges.prototype, "claim")
  const results = vi.spyOn(DigestTask.prototype, "result")
  await cluster.restart(4)
  const after = cluster.node(4).metadata.current()
  const moved = replicatedRanges(after, "k", 4).reduce((all, range) => all | bucketsTouching(range), 0n)
  const isMoved = (key: number): boolean => (moved & bucketOfInt(key)) !== 0n
  for (const isOfBase of [true, false]) {
    const p = keys.find((key) => isMoved(key) === isOfBase && isMoved(100 + key) !== isOfBase)
    await session.writeBypassingViews(`UPDATE k.t SET b = 1 WHERE p = ${p}`)
  }
  await untilMembers(cluster, 4)
  await session.run("WAIT FOR VIEW k.v")
  expect(await session.shown("v")).toEqual(await session.shown("t"))
  expect(claims.mock.results.map(({ value }) => value.dirty)).toEqual([moved, moved, moved, moved])
  expect(results).toHaveBeenCalledTimes(4)
  expect(movedBuckets(before, after, "k"), "for a node that skips epochs").toBe(ALL_BUCKETS)
})

test("moved buckets survive a restart and a repair that began earlier, and a missed movement marks all", async () => {
  let saved: unknown = null
  const file = { read: () => saved, write: async (value: unknown) => void (saved = value) }
  const ranges = new DirtyRanges(file)
  await ranges.updateOwners(new Map([[7, { since: 3, before: 3, moved: 0n, lacking: null }]]))
  await ranges.suspect(7, 0b001n)
  const claim = ranges.claim(7)
  await ranges.updateOwners(new Map([[7, { since: 5, before: 3, moved: 0b100n, lacking: null }]]))
  await claim.scrubbed()
  expect(BigInt(file.read()[7].dirty)).toBe(ALL_BUCKETS)
  const restarted = new DirtyRanges(file)
  expect(restarted.claim(7)).toMatchObject({ dirty: 0b101n, moved: 0b100n })
  await restarted.updateOwners(new Map([[7, { since: 9, before: 8, moved: 0n, lacking: null }]]))
  expect(restarted.of(7).dirty).toBe(ALL_BUCKETS)
})
