import { expect, test } from "vitest"
import { type Lifetime, NO_EXPIRIES, mergedExpiries } from "./bucket-lifetimes.ts"

const ageAt = (all: readonly Lifetime[], timeMs: number): number =>
  Math.min(...all.filter(({ fromMs, toMs }) => fromMs <= timeMs && timeMs < toMs).map(({ ageSeconds }) => ageSeconds))

test("merging bounds the list, extends no lifetime, and keeps a short one local", () => {
  const given = Array.from({ length: 500 }, (_, at) => {
    const fromMs = (at * 389) % 1000
    return { fromMs, toMs: fromMs + 1 + (at % 3), ageSeconds: at === 0 ? 0 : 1 + (at % 7) }
  })
  const all = given.reduce((known, each) => mergedExpiries(known, { readings: [each], joined: [] }), NO_EXPIRIES)
  expect(all.readings.length).toBeLessThanOrEqual(100)
  for (let timeMs = 0; timeMs < 1003; timeMs++)
    expect(ageAt(all.readings, timeMs)).toBeLessThanOrEqual(ageAt(given, timeMs))
  expect(ageAt(all.readings, 50)).toBeGreaterThan(0)
  expect(mergedExpiries(all, { readings: given, joined: [] })).toEqual(all)
})
