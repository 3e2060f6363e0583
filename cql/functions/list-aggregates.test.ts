import { expect, test } from "vitest"
import { encodeInt32 } from "../../data/types/integers.ts"
import { Buffer } from "../../runtime/pure.ts"
import type { Accumulator } from "./accumulators.ts"
import { native } from "./function.ts"
import { MAX_LIST_BYTES, MAX_LIST_ROWS, listAggregate } from "./list-aggregates.ts"

function stateOf(isDistinct: boolean, values: readonly Uint8Array[]): Accumulator {
  const found = listAggregate({ name: "array_agg", argumentTypes: [native("blob")] }, [], isDistinct, false)
  const state = found.newState() as Accumulator
  for (const value of values) state.add([value])
  return state
}

test("a list that exceeds a limit is an error, and holds no memory", () => {
  const values = Array.from({ length: MAX_LIST_ROWS }, (_, at) => encodeInt32(at))
  const full = stateOf(false, values)
  expect(full.compute()).toHaveLength(4 + 8 * MAX_LIST_ROWS)
  full.add([null])
  for (const state of [full, stateOf(false, [Buffer.alloc(MAX_LIST_BYTES)])]) {
    expect(() => state.compute()).toThrow("array_agg cannot collect more than 100000 values or 4 MiB for one group")
    expect(state.extraBytes).toBeLessThan(1000)
  }
})

test("with DISTINCT, repeated values do not count towards the limit, and a state above it cannot shrink", () => {
  const [half, other] = [Buffer.alloc(MAX_LIST_BYTES / 2), Buffer.alloc(MAX_LIST_BYTES / 2, 1)]
  const state = stateOf(true, [half, half, half])
  expect(state.merge(stateOf(true, [half]), -1)).toBe(true)
  expect(state.compute()).toHaveLength(8 + half.length)
  state.merge(stateOf(true, [other]), 1)
  expect(state.merge(stateOf(true, [other]), -1)).toBe(false)
})
