import { afterEach, expect, test, vi } from "vitest"
import { SAMPLE, TURNS, seedRange } from "./sample.ts"
import type * as sampleModule from "./sample.ts"

type Sampling = typeof sampleModule

const ITEMS = seedRange(1, 7)
const CHOICES: readonly (readonly [string, (sampling: Sampling) => readonly number[], number[]])[] = [
  ["everyNth", ({ everyNth }) => everyNth(ITEMS, 3, 1), [2, 5]],
  ["rotated", ({ rotated }) => rotated(ITEMS, [1, 6]), [1, 6]],
  ["seedBlock", ({ seedBlock }) => seedBlock(3, ITEMS.length), [1, 2, 3]],
]

afterEach(() => void vi.unstubAllEnvs())

function load(sample: number | string, allSeeds = ""): Promise<Sampling> {
  vi.stubEnv("SAMPLE", String(sample))
  vi.stubEnv("ALL_SEEDS", allSeeds)
  return import(`./sample.ts?${sample}`)
}

test.for(CHOICES)(
  "the samples of %s in which a rotating file runs add up to the full run",
  async ([, choose, initial]) => {
    expect(choose(await load(0))).toEqual(initial)
    expect(choose(await load(5, "1"))).toEqual(ITEMS)
    const chosen: number[] = []
    for (const round of seedRange(0xffffff, ITEMS.length)) chosen.push(...choose(await load(round * TURNS + 1)))
    expect(new Set(chosen)).toEqual(new Set(ITEMS))
  },
)

test("a sample cannot name a case that the full run lacks", async () => {
  const { rotated } = await load(0)
  expect(() => rotated(ITEMS, [8])).toThrow("8 is in the sample")
})

test.for(["d7e03db", "-1", "0.5"])("SAMPLE=%s is refused, since it would select nothing", async (sample) => {
  await expect(load(sample)).rejects.toThrow("non-negative integer")
})

test("npm test runs sample 0, also in CI", () => {
  expect(SAMPLE).toBe(0)
})
