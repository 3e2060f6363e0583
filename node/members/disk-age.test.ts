import { expect, test } from "vitest"
import { hasSeen } from "./disk-age.ts"

const RUNS = [
  { id: 11, startAge: 3 },
  { id: 12, startAge: 7 },
  { id: 13, startAge: 20 },
]

test.each([
  ["the running process", { run: 13, age: 25 }, true],
  ["an earlier run, up to its end", { run: 11, age: 7 }, true],
  ["an earlier run that went on after the copy was taken", { run: 11, age: 8 }, false],
  ["a run from before the list", { run: 5, age: 3 }, true],
  ["a run that the copy does not know", { run: 99, age: 8 }, false],
  ["a run of an older release in between", { run: 0, age: 20 }, true],
  ["a run of an older release after the copy was taken", { run: 0, age: 21 }, false],
])("a disk has seen %s: %j, %s", (_, moment, expected) => {
  expect(hasSeen(RUNS, moment)).toBe(expected)
})
