import { expect, test } from "vitest"
import { SimulatedClock } from "../../runtime/simulated/simulated-clock.ts"
import { SimulatedRandom } from "../../runtime/simulated/simulated-random.ts"
import { BlockCache, type CachedBlock, CachedFile } from "./block-cache.ts"

class TestBlock implements CachedBlock {
  readonly bytes: Buffer
  readonly start: number
  readonly size: number
  isUsed = false
  constructor(bytes: Buffer, start: number, size: number) {
    this.bytes = bytes
    this.start = start
    this.size = size
  }
  movedTo(bytes: Buffer, start: number): TestBlock {
    return new TestBlock(bytes, start, this.size)
  }
  get content(): string {
    return this.bytes.toString("latin1", this.start, this.start + this.size)
  }
}

function put(cache: BlockCache, file: CachedFile<TestBlock>, index: number, content: string): TestBlock {
  cache.reserve(content.length)
  const block = new TestBlock(cache.reservedBytes, cache.reservedAt, content.length)
  block.bytes.write(content, block.start, "latin1")
  cache.put(file, index, block)
  return block
}

const CAPACITY = 256 << 10
const textOf = (index: number): string => String(index % 10).repeat(1000 + (index % 7) * 50)

test("cached blocks stay intact when they move, and frequently used ones are kept", async () => {
  const clock = new SimulatedClock()
  const cache = new BlockCache(CAPACITY, clock)
  const file = new CachedFile<TestBlock>()
  let hits = 0
  for (let index = 1; index < 2000; index++) {
    put(cache, file, index, textOf(index))
    for (const wanted of [1, 2, 3]) {
      const block = cache.get(file, wanted)
      if (block === null) continue
      hits++
      expect(block.content).toBe(textOf(wanted))
    }
    expect(cache.bytes).toBeLessThanOrEqual(CAPACITY)
    // End the event loop iteration, so that evicted slabs can be reused.
    if (index % 50 === 0) await clock.run(() => true)
  }
  expect(hits).toBeGreaterThan(1990 * 3)
  let held = 0
  for (let index = 0; index < 2000; index++) {
    const block = cache.get(file, index)
    if (block === null) continue
    held++
    expect(block.content).toBe(textOf(index))
  }
  expect(held).toBeGreaterThan(150)
  expect(held).toBeLessThan(270)
})

test("the bytes of an evicted block stay valid until the event loop iteration ends", async () => {
  const clock = new SimulatedClock()
  const cache = new BlockCache(CAPACITY, clock)
  const file = new CachedFile<TestBlock>()
  const first = put(cache, file, 0, "first".repeat(100))
  for (let index = 1; index < 1000; index++) put(cache, file, index, textOf(index))
  expect(cache.get(file, 0)).toBe(null)
  expect(first.content).toBe("first".repeat(100))
  // In a later iteration, its slab is reused for other blocks.
  let turns = 0
  clock.after(1, () => turns++)
  await clock.run(() => turns > 0)
  for (let index = 1000; index < 2000; index++) put(cache, file, index, textOf(index))
  expect(first.content).not.toBe("first".repeat(100))
})

test("without a clock, slabs are never reused", () => {
  const cache = new BlockCache(CAPACITY)
  const file = new CachedFile<TestBlock>()
  const blocks = Array.from({ length: 3000 }, (_, index) => put(cache, file, index, textOf(index)))
  blocks.forEach((block, index) => expect(block.content === textOf(index)).toBe(true))
  expect(cache.bytes).toBeLessThanOrEqual(CAPACITY)
})

test("blocks larger than a slab or than the whole cache can be stored", () => {
  const cache = new BlockCache(CAPACITY)
  const file = new CachedFile<TestBlock>()
  put(cache, file, 0, "small")
  put(cache, file, 1, "l".repeat(100_000))
  put(cache, file, 2, "x".repeat(2 * CAPACITY))
  expect(cache.get(file, 2)?.size).toBe(2 * CAPACITY)
  put(cache, file, 3, "after")
  expect(cache.get(file, 3)?.content).toBe("after")
  expect(cache.bytes).toBeLessThanOrEqual(CAPACITY)
})

test("forgetting a file frees its memory and keeps the blocks of other files", () => {
  const cache = new BlockCache(CAPACITY)
  const kept = new CachedFile<TestBlock>()
  const gone = new CachedFile<TestBlock>()
  put(cache, kept, 0, "kept")
  for (let index = 0; index < 60; index++) put(cache, gone, index, textOf(index))
  const before = cache.bytes
  cache.forget(gone)
  expect(cache.bytes).toBeLessThan(before)
  expect(cache.get(gone, 5)).toBe(null)
  expect(cache.get(kept, 0)?.content).toBe("kept")
  put(cache, kept, 1, "more")
  expect(cache.get(kept, 1)?.content).toBe("more")
  cache.forget(kept)
  expect(cache.bytes).toBe(0)
})

/**
 * Runs random reads, each of one data block and one of 3,000 index blocks, all of 1 KiB. Returns the miss rate of each
 * kind over the last 10,000 reads.
 */
function reads(
  cache: BlockCache,
  dataBlocks: number,
  indexFile: CachedFile<TestBlock> | null,
): { data: number; index: number } {
  const random = new SimulatedRandom(1)
  const dataFile = new CachedFile<TestBlock>()
  const missed = (from: BlockCache, file: CachedFile<TestBlock>, index: number): number => {
    const content = String(index).padEnd(1024)
    const found = from.get(file, index)
    if (found === null) put(from, file, index, content)
    // Get the block again, as a read does after it has waited for the disk.
    if (from.get(file, index)?.content !== content) expect.fail(`block ${index} is not what was put`)
    return found === null ? 1 : 0
  }
  const misses = { data: 0, index: 0 }
  for (let read = 0; read < 60_000; read++) {
    if (read === 50_000) misses.data = misses.index = 0
    if (indexFile !== null) misses.index += missed(cache.index, indexFile, random.below(3000)) / 10_000
    misses.data += missed(cache, dataFile, random.below(dataBlocks)) / 10_000
    if (cache.bytes + cache.index.bytes > 6 << 20) expect.fail("the caches have more than their budget")
  }
  return misses
}

test("index blocks take memory from rarely reused data blocks, and return it when no longer read", () => {
  const cache = new BlockCache(4 << 20)
  expect(reads(cache, 1_000_000, new CachedFile()).index).toBe(0)
  expect(cache.stats.capacityBytes).toBeLessThan(3.2 * 2 ** 20)
  expect(reads(cache, 3600, null).data).toBeLessThan(0.01)
  expect(cache.index.bytes).toBeLessThan(2.5 * 2 ** 20)
})

test("a block used only by the read that loaded it gets no second chance at eviction", () => {
  const cache = new BlockCache(CAPACITY)
  const file = new CachedFile<TestBlock>()
  for (let index = 0; index < 300; index++) {
    put(cache, file, index, textOf(index))
    cache.get(file, index)
  }
  expect(Array.from({ length: 30 }, (_, index) => cache.get(file, index)).filter((block) => block !== null)).toEqual([])
})

test.each([
  ["gone", 5],
  ["no longer read", 300],
])("scans regain memory from an index that is %s, even though they never hit in the smaller cache", (fate, scans) => {
  const cache = new BlockCache(4 << 20)
  const indexFile = new CachedFile<TestBlock>()
  reads(cache, 1_000_000, indexFile)
  if (fate === "gone") cache.index.forget(indexFile)
  const file = new CachedFile<TestBlock>()
  let misses = 0
  for (let scan = 0; scan < scans; scan++) {
    misses = 0
    for (let index = 0; index < 3600; index++) {
      if (cache.get(file, index) !== null) continue
      put(cache, file, index, "x".repeat(1024))
      misses++
    }
  }
  expect(misses).toBe(0)
})
