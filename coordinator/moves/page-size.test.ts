import { expect, test } from "vitest"
import { PageSize } from "./page-size.ts"

/** Rows of 1 KiB after a hundred more pages. */
function settled(size: PageSize, tookMs: (rows: number) => number): number {
  for (let left = 100; left > 0; left--) size.came(size.rows, size.rows << 10, tookMs(size.rows))
  return size.rows
}

test.each([0, 300])("pages are small while sources make them wait, and only then: %i ms away", (awayMs) => {
  const size = new PageSize()
  expect(settled(size, (rows) => awayMs + rows / 10)).toBe(512)
  expect(settled(size, (rows) => awayMs + rows * 2)).toBeLessThan(64)
  expect(settled(size, (rows) => awayMs + rows / 10)).toBe(512)
})

test("a row that is larger than any page comes alone", () => {
  const size = new PageSize()
  size.came(1, 10 << 20, 1)
  size.failed()
  expect(size.rows).toBe(1)
})
