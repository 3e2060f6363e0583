// Tests the throttling of writers that outrun compaction. Sizes and rates are scaled down by a factor of a thousand.
import { expect, test, vi } from "vitest"
import { CompactionControl } from "../compaction/compaction-rate-limiter.ts"
import { CompactionBehindError } from "../directory/errors.ts"
import type { CompactSpec } from "../jobs/compact.ts"
import { StoreRig, itemMutation, strategyOf, tableWith } from "../testing-store.ts"
import { COLUMN } from "../testing.ts"
import { BASE_THROUGHPUT_BYTES, SLOW_FROM } from "./write-throttle.ts"

const OPTIONS = { memtableSpaceBytes: 64 << 10, compactionThroughputBytes: 64 << 10, commitlogSegmentBytes: 1 << 20 }
const OTHER = 1001

function row(number: number, id = 1000): Buffer {
  return itemMutation(`key ${number}`, 1, { kind: "value", clustering: 0, column: COLUMN.a, value: "x".repeat(60) }, id)
}
function tableOf(strategy: string, texts: Readonly<Record<string, string>> = {}): ReturnType<typeof tableWith> {
  return tableWith({ compaction: strategyOf(strategy, texts), compression: { enabled: "false" } })
}

/**
 * Writes the rows as fast as the store accepts them, fifty at a time. Resolves with the largest compaction backlog, in
 * SSTables.
 */
async function write(rig: StoreRig, rows: number): Promise<number> {
  let maxBehind = 0
  for (let number = 0; number < rows; number += 50) {
    await Promise.all(Array.from({ length: 50 }, (_, index) => rig.store.apply(row(number + index), "client", null)))
    maxBehind = Math.max(maxBehind, rig.store.stats(1000).sstablesBehind)
  }
  return maxBehind
}

test.each(["SizeTiered", "Leveled", "TimeWindow", "Unified"])(
  "%s: writers are throttled to the rate of compaction",
  async (strategy) => {
    const rig = await new StoreRig([tableOf(strategy)], { options: { ...OPTIONS, waitingWriteMs: 60_000 } }).open()
    const maxBehind = await rig.settle(write(rig, 10_000))
    expect(maxBehind).toBeGreaterThanOrEqual(SLOW_FROM)
    expect(maxBehind).toBeLessThanOrEqual(20)
    await rig.quiet()
    expect(rig.store.stats(1000).sstablesBehind).toBe(0)
    expect(
      rig.store.operations
        .sstableStats(1000)
        .reduce((sum, { partitions }) => sum + partitions, rig.store.stats(1000).memtablePartitions),
    ).toBe(10_000)
    expect(
      Array.from({ length: 50 }, (_, number) => rig.store.apply(row(number), "client", null)).some(
        (each) => each instanceof Promise,
      ),
    ).toBe(false)
  },
)

test("a write that would wait too long is rejected unapplied; other or uncompacted tables are not slowed", async () => {
  const other = tableWith({}, { id: OTHER })
  const reported: string[] = []
  const events = { writesSlowed: ({ name }: { name: string }) => void reported.push(name) }
  const rig = await new StoreRig([tableOf("SizeTiered", { enabled: "false" }), other], {
    options: OPTIONS,
    events,
  }).open()
  const { store } = rig
  expect(await rig.settle(write(rig, 5000))).toBe(0)
  await rig.flush()
  store.setTables([tableOf("SizeTiered"), other])
  expect(reported).toEqual(["t1000"])
  const burst = Promise.allSettled(
    Array.from({ length: 200 }, (_, number) => store.apply(row(number), "client", null, 400)),
  )
  expect(store.apply(row(0, OTHER), "client", null)).not.toBeInstanceOf(Promise)
  const refused = (await rig.settle(burst)).filter((each) => each.status === "rejected")
  expect(refused[0]?.reason).toBeInstanceOf(CompactionBehindError)
  expect(store.stats(1000).memtablePartitions).toBe(200 - refused.length)
  await rig.settle(store.truncate(1000))
  expect(store.stats(1000).sstablesBehind).toBe(0)
})

test("compaction throughput rises with the backlog, unless an operator has set it", async () => {
  const rig = await new StoreRig([tableOf("SizeTiered", { enabled: "false" })], {
    options: { commitlogSegmentBytes: 1 << 20 },
  }).open()
  const { compactor } = rig.store.operations
  const run = vi.spyOn(rig.process.jobs, "run")
  /**
   * Builds a backlog of `sstables`, and returns the rate limit given to the compaction job, as a multiple of the base
   * rate.
   */
  const rateBehind = async (sstables: number): Promise<number> => {
    rig.store.setTables([tableOf("SizeTiered", { enabled: "false" })])
    while (rig.store.stats(1000).sstables < sstables + 3) {
      rig.write(row(0))
      await rig.flush()
    }
    rig.store.setTables([tableOf("SizeTiered")])
    expect(rig.store.stats(1000).sstablesBehind).toBe(sstables)
    await rig.quiet()
    return new CompactionControl((run.mock.lastCall![1] as CompactSpec).control).bytesPerSecond / BASE_THROUGHPUT_BYTES
  }
  expect([await rateBehind(4), await rateBehind(6), await rateBehind(8), await rateBehind(1)]).toEqual([1, 2, 4, 1])
  compactor.throughputBytes = BASE_THROUGHPUT_BYTES
  expect(await rateBehind(8)).toBe(1)
})

test("a running compaction returns to the base rate when the backlogged table is truncated", async () => {
  const tables = (enabled: string) =>
    [1000, OTHER].map((id) => tableWith({ compaction: strategyOf("SizeTiered", { enabled }) }, { id }))
  const rig = await new StoreRig(tables("false")).open()
  for (let flushes = 0; flushes < 15; flushes++) {
    for (const id of flushes < 4 ? [1000, OTHER] : [1000]) rig.write(row(0, id))
    await rig.flush()
  }
  const run = vi.spyOn(rig.process.jobs, "run").mockImplementation(() => new Promise(() => undefined))
  rig.store.setTables(tables("true"))
  await rig.pass(1)
  const rate = (): number =>
    Math.max(...run.mock.calls.map(([, spec]) => new CompactionControl((spec as CompactSpec).control).bytesPerSecond))
  expect(rate()).toBeGreaterThan(BASE_THROUGHPUT_BYTES)
  await rig.settle(rig.store.truncate(1000))
  expect(rate()).toBeLessThanOrEqual(BASE_THROUGHPUT_BYTES)
})

test("a small compaction runs beside a much larger one on the only compactor, with most of the throughput", async () => {
  const large = tableWith({ compression: { enabled: "false" } }, { id: OTHER })
  const options = { compactionThroughputBytes: 20_000, concurrentCompactors: 1, commitlogSegmentBytes: 1 << 20 }
  const rig = await new StoreRig([tableOf("SizeTiered"), large], { options }).open()
  for (let number = 0; number < 15_000; number++) rig.write(row(number, OTHER))
  await rig.flush()
  const major = rig.store.compact(OTHER)
  for (let flushes = 0; flushes < 4; flushes++) {
    for (let number = 0; number < 1000; number++) rig.write(row(number))
    await rig.flush()
  }
  const small = rig.store.compactions().find(({ table }) => table === 1000)
  // With only half of the throughput, the small compaction would not finish in this time.
  await rig.pass((1.5 * small!.totalBytes) / options.compactionThroughputBytes)
  expect(rig.store.compactions().map(({ table }) => table)).toEqual([OTHER])
  expect(rig.store.stats(1000).sstables).toBe(1)
  await rig.settle(major)
})
