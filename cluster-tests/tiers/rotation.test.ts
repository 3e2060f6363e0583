import { matchesGlob } from "node:path"
import { expect, test } from "vitest"
import { FILES } from "../checks/repository.ts"
import { ALWAYS_RUN, leftOut } from "./rotation.ts"

const TESTS = FILES.filter((file) => file.endsWith(".test.ts"))
const FIRST = 0xffffffd
const SAMPLES = [0, 1, 2, 3, 4].map((step) => leftOut(TESTS, FIRST + step, new Set()))
const ROTATING = [...new Set(SAMPLES.flat())]

test.for([0, 1, 2])("every file runs within three successive samples, from step %i", (step) => {
  const three = SAMPLES.slice(step, step + 3)
  expect(ROTATING.filter((file) => three.every((omitted) => omitted.includes(file)))).toEqual([])
})

test.for([".slow.test.ts", ".processes.test.ts", "/page/", "/containers/"])(
  "each sample leaves out two thirds of the rotating files with %s",
  (part) => {
    const count = (files: readonly string[]): number => files.filter((file) => file.includes(part)).length
    expect(count(ROTATING)).toBeGreaterThan(0)
    for (const omitted of SAMPLES) expect(Math.abs(count(omitted) - (2 / 3) * count(ROTATING))).toBeLessThan(1)
  },
)

test.for([...ALWAYS_RUN, "cluster-tests/local-cluster/main-job.test.ts"])("%s runs in every sample", (pattern) => {
  expect(TESTS.some((file) => matchesGlob(file, pattern))).toBe(true)
  expect(ROTATING.filter((file) => matchesGlob(file, pattern))).toEqual([])
})

test("a changed file runs, and does not displace another", () => {
  const [changed, ...others] = SAMPLES[0]!
  expect(leftOut(TESTS, FIRST, new Set([changed!]))).toEqual(others)
})
