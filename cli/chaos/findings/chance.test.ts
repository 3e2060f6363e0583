import { expect, test } from "vitest"
import { chanceOfScores } from "./chance.ts"

test("the bound is at least the exact probability, and at most ten times as much", () => {
  const scores = [0, 0, 0, 1, 1, 2, 2, 3, 5, 8]
  const choices = Array.from({ length: 1024 }, (_, bits) =>
    scores.map((score, index) => ({ score, hasFailed: (bits >> index) % 2 === 1 })),
  ).filter((samples) => samples.filter(({ hasFailed }) => hasFailed).length === 4)
  const totals = choices.map((samples) => samples.reduce((sum, each) => sum + (each.hasFailed ? each.score : 0), 0))
  for (const [index, samples] of choices.entries()) {
    const exact = totals.filter((total) => total >= totals[index]!).length / totals.length
    expect(chanceOfScores(samples)).toBeGreaterThanOrEqual(exact)
    expect(chanceOfScores(samples)).toBeLessThan(10 * exact)
  }
})
