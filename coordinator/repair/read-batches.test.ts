import { expect, test, vi } from "vitest"
import { type PageRead, ReadBatches } from "./read-batches.ts"

test.each([
  ["double up to the limit", 1, [1, 2, 4, 8, 8, 1]],
  ["fit the largest page", 20, [1, 2, 4, 5, 5, 5, 2]],
  ["start again after an error, and repeat only the failed read", null, [1, 2, 4, "failed", 1, 2, 4, 8, 3]],
])("batches %s", async (_, fifthPageBytes, expected) => {
  let pages = 0
  const read = vi.fn<PageRead>(async () => {
    const bytes = ++pages === 5 ? fifthPageBytes : 1
    if (bytes === null) throw new Error("failed")
    return { bytes, next: null }
  })
  const queue = Array.from({ length: 24 }, () => read)
  const batches = new ReadBatches(100)
  const seen: unknown[] = []
  while (queue.length > 0) {
    read.mockClear()
    const batch = batches.runNext(queue, 8)
    seen.push(read.mock.calls.length)
    await batch.catch((error: Error) => seen.push(error.message))
  }
  expect(seen).toEqual(expected)
})
