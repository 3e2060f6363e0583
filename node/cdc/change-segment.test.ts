import { readFileSync } from "node:fs"
import { expect, test } from "vitest"
import { RECORD, encodeRecord, recordAt } from "./change-segment.ts"

test("a record has the documented bytes, and is rejected when truncated or changed anywhere", () => {
  const golden = Buffer.from(
    readFileSync(new URL("./testdata/change-record.hex", import.meta.url), "utf8").replaceAll(/#.*|\s/g, ""),
    "hex",
  )
  expect(encodeRecord(RECORD.table, Buffer.from('{"id":1000}'))).toEqual(golden)
  for (const [at, byte] of golden.entries()) {
    expect(recordAt(golden.subarray(0, at), 0)).toBe("short")
    expect(recordAt(Buffer.from(golden.with(at, byte ^ 1)), 0)).toBe("invalid")
  }
})
