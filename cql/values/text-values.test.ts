// Long texts that are almost valid must be rejected quickly. A regular expression that backtracks quadratically would
// block the node for minutes.
import { expect, test } from "vitest"
import { nativeType } from "../../data/types/type-name.ts"
import { ConfigurationError, InvalidRequestError } from "../errors.ts"
import { speculationOption } from "../schema/speculation.ts"
import { encodeJson } from "./json-values.ts"
import { valueOfText } from "./text-values.ts"

const DIGITS = "1".repeat(50_000)
const noTime = (): number => 0

test.each([
  ["a double", () => valueOfText(nativeType("double"), `${DIGITS}x`, noTime), InvalidRequestError],
  [
    "a double with blanks",
    () => valueOfText(nativeType("double"), `1${" ".repeat(100_000)}x`, noTime),
    InvalidRequestError,
  ],
  ["a decimal", () => valueOfText(nativeType("decimal"), `${DIGITS}x`, noTime), InvalidRequestError],
  ["a decimal in JSON", () => encodeJson(nativeType("decimal"), `${DIGITS}x`, noTime), InvalidRequestError],
  ["a policy", () => speculationOption(`min(${" ".repeat(2000)}`), ConfigurationError],
])("%s is refused at once", (_, read, error) => {
  const begun = process.cpuUsage()
  expect(read).toThrow(error)
  // Linear parsing takes a few milliseconds.
  expect(process.cpuUsage(begun).user / 1000, "ms of CPU").toBeLessThan(1000)
})

test("valid texts with spaces and decimal points are accepted", () => {
  for (const text of ["1", "1.", "1.5", ".5", " 1.5e3d ", "+1e-3F", "-Infinity", "NaN"]) {
    expect(valueOfText(nativeType("double"), text, noTime).readDoubleBE(0)).toBe(
      Number(text.trim().replace(/[dF]$/, "")),
    )
  }
  expect(speculationOption("min( 99p , 50ms )")).toBe("MIN(99p,50ms)")
})
