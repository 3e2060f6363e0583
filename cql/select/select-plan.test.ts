import { expect, test } from "vitest"
import type { Select } from "../plan.ts"
import { NOW_SECONDS, SelectSandbox } from "./testing-select.ts"

const RUNS = 20

/** Executes the query RUNS times concurrently, and returns how many of those `Select` objects the plan then reuses. */
function reusedRuns(query: string, valueBytes: number): number {
  const sandbox = new SelectSandbox()
  sandbox.run("CREATE TABLE ks.t (k int PRIMARY KEY, v text)")
  sandbox.put("t", { k: 1, v: "x".repeat(valueBytes) })
  const { plan, variables } = sandbox.compile(query)
  const options = sandbox.options(variables, [])
  const start = (): Select[] => Array.from({ length: RUNS }, () => plan.bind(options, NOW_SECONDS))
  const first = start()
  for (const run of first) sandbox.finish(run)
  return start().filter((run) => first.includes(run)).length
}

test.each(["SELECT v FROM ks.t", "SELECT count(v) FROM ks.t"])(
  "the pool of idle runs of %s is bounded in bytes",
  (query) => {
    expect(reusedRuns(query, 100)).toBe(RUNS)
    expect(reusedRuns(query, 1 << 20)).toBeLessThanOrEqual(4)
  },
)
