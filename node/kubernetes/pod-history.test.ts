import { readFileSync } from "node:fs"
import { expect, test } from "vitest"
import { decodeEntry, encodeEntry } from "./pod-history.ts"

test("an entry has the format of the golden file, and later versions are rejected", () => {
  const golden = readFileSync(new URL("testdata/pod-history-1.json", import.meta.url), "utf8").trim()
  const hostIds = ["0b0e6f0c-5f0a-4c55-9d43-6a1c2e7b8f10", "c7d1a9e2-3b64-4f08-8a77-52e90d4c1b36"]
  expect(decodeEntry(golden)).toEqual(hostIds)
  expect(encodeEntry(hostIds)).toBe(golden)
  expect(() => decodeEntry('{"version":2,"hostIds":[]}')).toThrow("cannot read")
})
