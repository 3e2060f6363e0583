import { expect, test } from "vitest"
import { Model, type Outcome, type RowModel, type Value, type Write } from "./model.ts"

function write(row: RowModel, what: Write, outcome: Outcome = "done", atMs = 0): void {
  row.begin(what, atMs)(outcome, atMs + 1)
}

function allowed(row: RowModel, nowMs = 10, clockErrorMs = 0): Value[] {
  return [null, 1, 2, 3, 4, 5].filter((value) => row.allows(value, nowMs, clockErrorMs))
}

test("a row holds its last acknowledged write, or a later one of unknown outcome", () => {
  const row = new Model().row("registers", 0)
  expect(allowed(row)).toEqual([null])
  write(row, { value: 1 }, "unknown")
  write(row, { value: 2 })
  write(row, { value: 3 }, "refused")
  write(row, { value: 4 }, "unknown")
  expect(allowed(row)).toEqual([2, 4])
  write(row, { value: null })
  expect(allowed(row)).toEqual([null])
})

test("only a conditional update rules out an earlier one of unknown outcome", () => {
  const row = new Model().row("locks", 0)
  write(row, { value: 1, isConditional: true }, "unknown")
  write(row, { value: null })
  expect(allowed(row)).toEqual([null, 1])
  write(row, { value: 2, isConditional: true })
  expect(allowed(row)).toEqual([2])
})

test("a row expires on time, give or take the error of the clocks", () => {
  const row = new Model().row("series", 0)
  write(row, { value: 1, ttlMs: 60_000 })
  expect([allowed(row, 50_000), allowed(row, 70_000), allowed(row, 50_000, 20_000)]).toEqual([[1], [null], [null, 1]])
})

test("a counter lies between the increments acknowledged and those attempted", () => {
  const row = new Model().row("counters", 0)
  for (const outcome of ["done", "unknown", "refused"] as const) write(row, { value: 2 }, outcome)
  expect(allowed(row)).toEqual([2, 3, 4])
})

test("a row may be lost only with a quorum of its own disks, all lost before redundancy is restored", () => {
  const model = new Model()
  const [near, far] = [model.row("registers", 0), model.row("registers", 1)]
  for (const row of [near, far]) for (const value of [1, 2]) write(row, { value })
  model.loseDisk("a", () => true, 2)
  model.redundancyRestored()
  model.loseDisk("b", () => true, 2)
  model.loseDisk("b", () => true, 2)
  expect(allowed(near)).toEqual([2])
  model.loseDisk("c", (row) => row === near, 2)
  expect([allowed(near), allowed(far)]).toEqual([[null, 1, 2], [2]])
})

test("a full restore may lose only what was written after its oldest copy", () => {
  const model = new Model()
  const [before, after] = [model.row("registers", 0), model.row("registers", 1)]
  write(before, { value: 1 }, "done", 0)
  write(after, { value: 2 }, "done", 6)
  model.restoreAll(5)
  expect([allowed(before), allowed(after)]).toEqual([[1], [null, 2]])
})

test("an exempt row keeps the value of an intact replica, until that is lost too", () => {
  const model = new Model()
  const row = model.row("registers", 0)
  for (const value of [1, 2]) write(row, { value })
  row.noteCopy("a", 2, 1)
  write(row, { value: 3 })
  const possible = (): Value[] => allowed(row).filter((value) => !row.isDisprovedBy("a", value))
  for (const hostId of ["b", "c"]) model.loseDisk(hostId, () => true, 2)
  expect(possible()).toEqual([2, 3])
  model.damageDisk("a", () => true, 2)
  expect(possible()).toEqual([null, 1, 2, 3])
})
