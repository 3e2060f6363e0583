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
const EXTENDED = readCqlViews().views.map(({ index }) => index)
const CHOSEN = everyNth(
  EXTENDED.filter((_, at) => at % 10 === 0),
  8,
)

test("extended views take an empty value for null", async () => {
  const withNulls = new Map<number, Result>()
  for await (const result of resultsOf(CHOSEN)) withNulls.set(result.index, result)
  for await (const result of resultsOf(CHOSEN, EMPTIED))
    expect.soft(result, result.text).toEqual(withNulls.get(result.index))
})
