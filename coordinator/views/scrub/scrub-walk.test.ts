import { expect, test } from "vitest"
import { addCounts, noCounts } from "./scrub-walk.ts"

test("findings are kept up to a limit in bytes, and all are counted", () => {
  const counts = noCounts()
  const page = { ...noCounts(), checked: 1, findings: ["x".repeat(1 << 20)] }
  for (let count = 0; count < 100; count++) addCounts(counts, page)
  expect([counts.checked, counts.findings.length]).toEqual([100, 16])
})
