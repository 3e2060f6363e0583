// Writes empty values in place of the nulls of the sample rows, as gocql does for Go's zero time. Each generated view that is
// extended must return the same rows as with the nulls.
import { expect, test } from "vitest"
import { everyNth } from "../tiers/sample.ts"
import { readCqlViews } from "./cql-views.ts"
import { type Result, resultsOf } from "./results.ts"
import { sampleRows } from "./sample-rows.ts"

const EMPTIED = sampleRows((type) =>
  /^(int|bigint|double|decimal|timestamp|boolean)$/.test(type) ? `blob_as_${type}(0x)` : "null",
)
// A simple view with query_rewrite keeps empty values, because it answers for its table.
const EXTENDED = readCqlViews().views.filter(({ text }, at) => at % 10 === 0 && !text.includes("query_rewrite = true"))
const CHOSEN = everyNth(EXTENDED, 8).map(({ index }) => index)

test("extended views take an empty value for null", async () => {
  const withNulls = new Map<number, Result>()
  for await (const result of resultsOf(CHOSEN)) withNulls.set(result.index, result)
  for await (const result of resultsOf(CHOSEN, EMPTIED))
    expect.soft(result, result.text).toEqual(withNulls.get(result.index))
})
