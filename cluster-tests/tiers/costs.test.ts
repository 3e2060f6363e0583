import { expect, test } from "vitest"
import { budgetProblem } from "./costs.ts"

test("a project fits its budget only if every file is recorded, and their sum is within it", () => {
  const costs = { a: 1.5, b: 2.5, ofAnotherProject: 100 }
  expect(budgetProblem(["a", "b"], costs, 4)).toBeNull()
  expect(budgetProblem(["a", "b"], costs, 3.9)).toMatch(/cost 4.0, and the budget is 3.9.* b \(2.5\), a \(1.5\)$/)
  expect(budgetProblem(["a", "c"], costs, 4)).toMatch(/RECORD_COSTS=1 npx vitest run c$/)
})
