import { expect, test } from "vitest"
import { type Operation, whyNotLinearizable } from "./linearizability.ts"

const write = (calledMs: number, respondedMs: number, value: number): Operation<number> => ({
  calledMs,
  respondedMs,
  text: `write ${value}`,
  apply: () => value,
})
const read = (calledMs: number, respondedMs: number, value: number): Operation<number> => ({
  calledMs,
  respondedMs,
  text: `read ${value}`,
  apply: (state) => (state === value ? state : null),
})

test("a register", () => {
  expect(whyNotLinearizable([write(0, 10, 1), read(1, 2, 0), read(3, 4, 1), read(5, 6, 1)], 0)).toBeNull()
  expect(whyNotLinearizable([write(0, 10, 1), read(1, 2, 1), read(3, 4, 0)], 0), "a value that goes back").toContain(
    "read 0",
  )
  expect(whyNotLinearizable([write(0, 1, 1), read(2, 3, 0)], 0), "a lost write").not.toBeNull()
  expect(
    whyNotLinearizable([write(0, Infinity, 1), read(1, 2, 0), read(50, 60, 1)], 0),
    "without a response it may apply late",
  ).toBeNull()
  expect(whyNotLinearizable([write(0, Infinity, 1), read(1, 2, 0)], 0), "or never").toBeNull()
  expect(
    whyNotLinearizable([write(0, Infinity, 1), write(10, 11, 2), read(20, 21, 1), read(22, 23, 2)], 0),
    "but once",
  ).not.toBeNull()
})
