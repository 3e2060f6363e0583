import { expect, test } from "vitest"
import { PageSize } from "./page-size.ts"

/** Feeds a hundred pages of 1 KiB rows to `size`, and returns the page size that it settles on, in rows. */
function settled(size: PageSize, tookMs: (rows: number) => number): number {
  for (let left = 100; left > 0; left--) size.received(size.rows, size.rows << 10, tookMs(size.rows))
  return size.rows
}

test.each([0, 300])("pages shrink only while the source is slow, with a latency of %i ms", (awayMs) => {
  const size = new PageSize()
  expect(settled(size, (rows) => awayMs + rows / 10)).toBe(512)
  expect(settled(size, (rows) => awayMs + rows * 2)).toBeLessThan(64)
  expect(settled(size, (rows) => awayMs + rows / 10)).toBe(512)
})

test("a row larger than the page limit is fetched alone", () => {
  const size = new PageSize()
  size.received(1, 10 << 20, 1)
  size.failed()
  expect(size.rows).toBe(1)
})
