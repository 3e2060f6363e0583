import { expect, test } from "vitest"
import type { CqlType } from "../../../data/cql-type.ts"
import type { Result } from "../../client/response.ts"
import { exactRowsOf, ranksOf } from "./result-values.ts"

const INT = { kind: "native", name: "int" } as const
const NATIVES =
  "int bigint varint decimal double float boolean timestamp date time uuid timeuuid inet duration text blob"

function resultOf(type: object, values: readonly string[]): Result {
  const rows = values.map((hex) => [Buffer.from(hex.replaceAll(" ", ""), "hex")])
  return { columns: [{ name: "c", type: type as CqlType }], rows } as unknown as Result
}

test.each([
  ...NATIVES.split(" ").map((name) => ({ kind: "native", name })),
  { kind: "tuple", elements: [INT] },
  { kind: "vector", element: INT, dimension: 2 },
])("empty values of %j are equal, and can be exported", (type) => {
  const result = resultOf(type, ["", ""])
  expect(ranksOf(result)).toEqual([[0, 0]])
  for (const { json } of exactRowsOf(result)) expect(JSON.parse(json)).toHaveProperty("c")
})

test("the lists of array_agg may contain nulls", () => {
  const lists = ["00000002 ffffffff 00000004 00000002", "00000002 ffffffff 00000004 00000001", "00000001 ffffffff"]
  const result = resultOf({ kind: "list", element: INT, frozen: true }, lists)
  expect(ranksOf(result)).toEqual([[2, 1, 0]])
  expect(exactRowsOf(result)[0]).toEqual({ texts: ["[null, 2]"], json: '{"c": [null, 2]}' })
})
