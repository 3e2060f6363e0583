// The recorded cost of each test file of `.ci/run`, and the budgets that `npm run check` holds their sums to.
// record-costs.ts defines the unit. costs.json is { file: cost }.
import { existsSync, readFileSync, writeFileSync } from "node:fs"

export type Costs = Readonly<Record<string, number>>

/** By project. Make room for a new test by sampling or by making a test cheaper, and do not raise these. */
export const BUDGETS: Costs = {
  checks: 20,
  quick: 350,
  "main-job": 30,
  slow: 1440,
  processes: 1730,
  page: 360,
  containers: 90,
}

const LEDGER = new URL("costs.json", import.meta.url)

export function readCosts(): Costs {
  return JSON.parse(readFileSync(LEDGER, "utf8")) as Costs
}

/** Adds or replaces these costs, and forgets the files that no longer exist. */
export function saveCosts(measured: Costs): void {
  const entries = Object.entries({ ...readCosts(), ...measured })
    .filter(([file]) => existsSync(new URL(`../../${file}`, import.meta.url)))
    .sort(([a], [b]) => (a < b ? -1 : 1))
  writeFileSync(LEDGER, `${JSON.stringify(Object.fromEntries(entries), null, 2)}\n`)
}

/** Explains why the files of a project do not fit its budget, or returns null if they do. */
export function budgetProblem(files: readonly string[], costs: Costs, budget: number): string | null {
  const missing = files.filter((file) => costs[file] === undefined)
  if (missing.length > 0) return `Costs are missing. Run: RECORD_COSTS=1 npx vitest run ${missing.join(" ")}`
  const sum = files.reduce((all, file) => all + costs[file]!, 0)
  if (sum <= budget) return null
  const largest = files.toSorted((a, b) => costs[b]! - costs[a]!).slice(0, 5)
  return (
    `The files cost ${sum.toFixed(1)}, and the budget is ${budget}. Sample a test or make it cheaper, and record it ` +
    `again. The largest are ${largest.map((file) => `${file} (${costs[file]})`).join(", ")}`
  )
}
