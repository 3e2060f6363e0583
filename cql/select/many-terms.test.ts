// Statements with very many values, conditions or selectors must return correct results, with a roughly linear number
// of comparisons.
import { afterEach, expect, test, vi } from "vitest"
import { nativeType } from "../../data/types/type-name.ts"
import { operationsOf } from "../../data/types/type-operations.ts"
import { SelectSandbox } from "./testing-select.ts"

const SIZE = 500
const numbers = (count: number): number[] => Array.from({ length: count }, (_, index) => index)
const joined = (item: (index: number) => string, separator = ", "): string => numbers(SIZE).map(item).join(separator)

afterEach(() => vi.restoreAllMocks())

/**
 * Returns the rows of the SELECT. Fails if it needs 40 or more int comparisons per item, for each of `searches`
 * searches over SIZE items.
 */
function selectCheaply(sandbox: SelectSandbox, text: string, searches = 1): readonly (readonly unknown[])[] {
  const compare = vi.spyOn(operationsOf(nativeType("int")), "compare")
  const { rows } = sandbox.select(text)
  expect(compare.mock.calls.length).toBeGreaterThanOrEqual(SIZE)
  expect(compare.mock.calls.length).toBeLessThan(40 * SIZE * searches)
  compare.mockRestore()
  return rows
}

test("IN as a filter", () => {
  const sandbox = new SelectSandbox()
  sandbox.run("CREATE TABLE t (p int, c int, v int, PRIMARY KEY (p, c))")
  for (const c of numbers(SIZE)) sandbox.put("t", { p: 1, c, v: c === 0 ? null : c - 100 })
  const values = joined((index) => String(((index * 7) % 250) * 3 - 150))
  const rows = selectCheaply(sandbox, `SELECT v FROM t WHERE p = 1 AND v IN (${values}) ALLOW FILTERING`)
  expect(rows.flat()).toEqual(
    numbers(SIZE)
      .map((c) => c - 100)
      .filter((v) => v % 3 === 0),
  )
})

function collections(): SelectSandbox {
  const sandbox = new SelectSandbox()
  sandbox.run("CREATE TABLE t (p int, c int, l frozen<list<int>>, m frozen<map<int, int>>, PRIMARY KEY (p, c))")
  for (const c of [0, 1]) {
    const l = numbers(SIZE)
      .map((index) => Math.max(index, c))
      .toReversed()
    sandbox.put("t", { p: 1, c, l, m: new Map(numbers(SIZE).map((index) => [2 * index, index + c])) })
  }
  return sandbox
}

test("many element selections on one map, evaluated for each row", () => {
  const rows = selectCheaply(collections(), `SELECT ${joined((index) => `m[${index}]`)} FROM t`)
  expect(rows).toEqual([0, 1].map((c) => numbers(SIZE).map((key) => (key % 2 === 0 ? key / 2 + c : null))))
})

test("slices of one map", () => {
  const rows = selectCheaply(collections(), `SELECT ${joined((index) => `m[${index}..${index + 2}]`)} FROM t`, 2)
  const slice = (from: number, c: number): Map<number, number> =>
    new Map([from, from + 1, from + 2].filter((key) => key % 2 === 0).map((key) => [key, key / 2 + c]))
  expect(rows).toEqual([0, 1].map((c) => numbers(SIZE).map((from) => slice(from, c))))
})

test("more than 32,768 selected columns", () => {
  const sandbox = new SelectSandbox()
  const names = numbers(33_000).map((index) => `c${String(index).padStart(5, "0")}`)
  sandbox.run(`CREATE TABLE t (p int PRIMARY KEY, ${names.map((name) => `${name} int`).join()})`)
  sandbox.put("t", { p: 1, c32999: 7 })
  expect(sandbox.select(`SELECT ${names.join()}, p + 1 FROM t`).rows[0]?.slice(-2)).toEqual([7, 2])
})

test("many CONTAINS on one collection must all hold", () => {
  const conditions = `${joined((index) => `l CONTAINS ${index}`, " AND ")} AND l CONTAINS 7`
  const entries = "m CONTAINS KEY 4 AND m CONTAINS KEY 0 AND m CONTAINS 500 AND m CONTAINS 1"
  expect(collections().select(`SELECT c FROM t WHERE ${entries} ALLOW FILTERING`).rows).toEqual([[1]])
  expect(selectCheaply(collections(), `SELECT c FROM t WHERE ${conditions} ALLOW FILTERING`)).toEqual([[0]])
})
