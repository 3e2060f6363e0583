import { expect, test } from "vitest"
import { type SeedLedger, nextSeed, withRange } from "./seed-ledger.ts"

test("adjacent ranges of one commit are merged, and others stay separate", () => {
  let ledger: SeedLedger = {}
  expect(nextSeed(ledger)).toBe(1)
  ledger = withRange(ledger, "a", { from: 1, to: 10, commit: "x", failed: [] })
  ledger = withRange(ledger, "a", { from: 11, to: 20, commit: "x", failed: [13] })
  ledger = withRange(ledger, "b", { from: 11, to: 20, commit: "x", failed: [] })
  ledger = withRange(ledger, "a", { from: 21, to: 30, commit: "y", failed: [] })
  expect(ledger["a"]).toEqual([
    { from: 1, to: 20, commit: "x", failed: [13] },
    { from: 21, to: 30, commit: "y", failed: [] },
  ])
  expect(nextSeed(ledger)).toBe(31)
})
