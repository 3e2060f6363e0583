import { expect, test } from "vitest"
import type { Clock } from "./clock.ts"
import { TurnBudget } from "./turn-budget.ts"

test.each([
  { minTurnMs: 0, rowsPerMs: 1, pausesMs: [4, 8, 12, 16, 20] },
  { minTurnMs: 10, rowsPerMs: 1, pausesMs: [10, 20] },
  { minTurnMs: 10, rowsPerMs: 15, pausesMs: [7, 14] },
])("in slices of 4 ms, a budget of 100 rows yields as in %j", async ({ minTurnMs, rowsPerMs, pausesMs }) => {
  let nowMs = 0
  const pauses: number[] = []
  const clock: Partial<Clock> = {
    monotonicMs: () => nowMs,
    isSliceOver: (begunMs) => nowMs - begunMs >= 4,
    nextSlice: async () => void pauses.push(nowMs),
  }
  const budget = new TurnBudget(clock as Clock, 100, minTurnMs)
  while (++nowMs <= 20) await budget.spend(rowsPerMs, 0)
  expect(pauses).toEqual(pausesMs)
})
