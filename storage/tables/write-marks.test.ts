import { expect, test } from "vitest"
import { SimulatedRandom } from "../../runtime/simulated/simulated-random.ts"
import { WriteMarks } from "./write-marks.ts"

const TOKENS_BY_BUCKET: readonly (readonly [number, number[]])[] = [
  [0, [-(2 ** 31), 1 - 2 ** 31]],
  [2047, [-1, -2, -3, -4, -(2 ** 20)]],
  [4095, [2 ** 31 - 1]],
]

test("a bucket lists exactly the tokens written since a mark, unless they exceed its limit", () => {
  const random = new SimulatedRandom("write marks")
  const all = TOKENS_BY_BUCKET.flatMap(([, tokens]) => tokens)
  const marks = new WriteMarks(3)
  const model: { mark: number; written: Set<number> }[] = []
  for (let round = 0; round < 200; round++) {
    model.push({ mark: marks.since(0).mark, written: new Set() })
    for (let left = random.below(9); left > 0; left--) {
      const token = all[random.below(all.length)]!
      marks.written(token)
      for (const { written } of model) written.add(token)
    }
    for (const { mark, written } of model.slice(-3)) {
      const { buckets } = marks.since(mark)
      for (const [bucket, tokens] of TOKENS_BY_BUCKET) {
        const expected = new Set(tokens.filter((token) => written.has(token)))
        const listed = marks.tokensSince(mark, bucket)
        expect(listed && new Set(listed)).toEqual(expected.size > 3 ? null : expected)
        expect(buckets.includes(bucket)).toBe(expected.size > 0)
      }
    }
  }
  const { mark } = marks.since(0)
  marks.allWritten()
  expect([marks.tokensSince(mark, 7), marks.since(mark).buckets.length]).toEqual([null, 4096])
})
