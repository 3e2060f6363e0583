import { expect, test } from "vitest"
import { withLongerTtls } from "./correct-table.ts"

test("a guessed TTL does not shorten an element's life", () => {
  const cells = (...ttls) => ttls.map((ttlSeconds, at) => ({ key: null, value: Buffer.of(at), ttlSeconds }))
  expect(withLongerTtls(cells(60, 60, 60, 0, 60), cells(0, 90, 30, 30))).toEqual(cells(0, 90, 60, 0, 60))
})
