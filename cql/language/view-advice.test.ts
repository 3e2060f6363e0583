import { expect, test } from "vitest"
import { parseStatement } from "./parse.ts"

test.each([
  [true, "hop ( ", /Windows are written/],
  [false, "join ", /joins two tables/],
])("a very long definition is not searched for advice (SQL: %s)", (isSql, words, advice) => {
  const parse = (count: number) => () =>
    parseStatement(`CREATE MATERIALIZED VIEW v AS SELECT , ${words.repeat(count)}`, () => isSql)
  expect(parse(100)).toThrow(advice)
  expect(parse(5000)).toThrow(isSql ? /^The definition has an unexpected ',' at line 1:37$/ : /^line 1:/)
  expect(parse(5000)).not.toThrow(advice)
})
