import { readFileSync } from "node:fs"
import { expect, test } from "vitest"
import { type SeedLedger, nextSeed, readLedger, tableOf, withRange } from "./seed-ledger.ts"

test("ranges of one commit grow together, others stay apart", () => {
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
  expect(tableOf(ledger)).toContain("| a | 30 | 10 | 1 |")
  expect(tableOf(ledger)).toContain("| all | 40 | 10 | 1 |")
})

test("docs/internals/testing.md shows what the ledger holds", () => {
  expect(readFileSync(new URL("../docs/internals/testing.md", import.meta.url), "utf8")).toContain(
    `<!-- seeds -->\n${tableOf(readLedger())}<!-- /seeds -->`,
  )
})
