// The compaction engine on modelled tables of up to a terabyte.
import { expect, test } from "vitest"
import { totalBytes } from "./choice.ts"
import { ModelTable } from "./testing-model.ts"
import { MIB, optionsOf, tableOf } from "./testing.ts"

const GIB = 2 ** 30

function written(strategy, totalGiB, flushMiB, liveGiB = Infinity) {
  const model = Object.assign(new ModelTable(optionsOf(strategy)), { liveBytes: liveGiB * GIB })
  const flushes = (totalGiB * 1024) / flushMiB
  let widths = 0
  for (let flush = 0; flush < flushes; flush++) {
    model.flush({ bytes: flushMiB * MIB })
    for (const { firstToken, lastToken } of model.settle().sstables) widths += Number(lastToken - firstToken) / 2 ** 64
  }
  return { model, writes: 1 + model.writtenBytes / totalGiB / GIB, reads: widths / flushes }
}

/** Disjoint files that cover the ring. */
function run(firstNumber, count, more) {
  const startOf = (at) => (BigInt(at) << 64n) / BigInt(count) - 2n ** 63n
  return Array.from({ length: count }, (_, at) =>
    tableOf(firstNumber + at, { firstToken: startOf(at), lastToken: startOf(at + 1) - 1n, ...more }),
  )
}

// The limits are a quarter above what the separate strategies of release 0.6.0 need in this model.
test.each([
  ["SizeTiered", Infinity, 5.7, 7.5],
  ["SizeTiered", 3, 4.3, 7.5],
  ["Leveled", Infinity, 16, 3.7],
  ["Leveled", 3, 10.7, 3.6],
])("%s with %s GiB of keys has the amplification of its kind", (strategy, liveGiB, maxWrites, maxReads) => {
  const { model, writes, reads } = written(strategy, 30, 20, liveGiB)
  expect(writes).toBeLessThan(1.25 * maxWrites)
  expect(reads).toBeLessThan(1.25 * maxReads)
  expect(model.largestStepBytes).toBeLessThanOrEqual(6 * GIB)
})

test.each([63, 1023])("%i GiB on a disk that is nine tenths full are compacted in steps of a few GiB", (gibibytes) => {
  const { sstables } = written("SizeTiered", gibibytes, 1024).model
  for (const [strategy, finish, depth] of [
    ["SizeTiered", "major", 1],
    ["Leveled", "settle", 4],
  ]) {
    const model = new ModelTable(optionsOf(strategy, { sstable_size_in_mb: "1024" }), sstables)
    model.diskBytes = totalBytes(sstables) / 0.9
    expect(model.depth).toBeGreaterThan(8)
    expect(model[finish]().depth).toBeLessThanOrEqual(depth)
    expect(model.largestStepBytes).toBeLessThanOrEqual(6 * GIB)
    expect(model.writtenBytes / totalBytes(sstables)).toBeLessThan(3)
    expect(model.sstables.length).toBeLessThan(3 * gibibytes)
  }
})

test.each(["SizeTiered", "Leveled", "TimeWindow", "Unified"])(
  "%s: a small table's major compaction leaves one file",
  (name) => {
    expect(new ModelTable(optionsOf(name), [...run(1, 20), ...run(21, 3)]).major().sstables).toHaveLength(1)
  },
)

test("small files are merged even if each has another partition", () => {
  const model = new ModelTable(optionsOf("SizeTiered"))
  for (let token = 0n; token < 100n; token++) {
    model.flush({ bytes: 1000, firstToken: token << 50n, lastToken: token << 50n })
    expect(model.settle().sstables.length).toBeLessThan(4)
  }
})

test("the files of an earlier release stay until new data reaches their level", () => {
  const tiers = [60, 60, 60, 150].map((gibibytes, at) => tableOf(at + 1, { bytes: gibibytes * GIB }))
  expect(new ModelTable(optionsOf("SizeTiered"), tiers).settle().writtenBytes).toBe(0)
  const old = { bytes: 160 * MIB, hasStoredLevel: true }
  const levels = [...run(1, 101, old), ...run(200, 300, old)]
  expect(new ModelTable(optionsOf("Leveled"), levels).settle().writtenBytes).toBe(0)
  const reached = [...levels, ...run(600, 128, { bytes: 160 * MIB })]
  expect(new ModelTable(optionsOf("Leveled"), reached).settle().sstables.filter((one) => levels.includes(one))).toEqual(
    [],
  )
})

test("an oversized file is split if it fits, and otherwise does not hold up the others", () => {
  const giants = [1, 2].map((number) => tableOf(number, { bytes: 100 * GIB }))
  const roomy = Object.assign(new ModelTable(optionsOf("SizeTiered"), giants), { diskBytes: 310 * GIB })
  expect(roomy.major().largestStepBytes).toBeLessThanOrEqual(110 * GIB)
  const runs = [100, 200, 300, 400].flatMap((number) => run(number, 64, { bytes: GIB }))
  const full = Object.assign(new ModelTable(optionsOf("SizeTiered"), [...giants, ...runs]), { diskBytes: 480 * GIB })
  expect(full.settle().depth).toBe(3)
})

test.each([50, 500])("a flush does not rewrite %i files that each hold one large partition", (count) => {
  const points = run(1, count, { bytes: 400 * MIB }).map((one) => ({ ...one, firstToken: one.lastToken }))
  const model = new ModelTable(optionsOf("Leveled"), points)
  model.flush({ bytes: 200 * MIB })
  expect(model.settle().writtenBytes).toBe(0)
})
