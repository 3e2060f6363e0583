import { expect, test } from "vitest"
import { wholeMatcher } from "./java-pattern.ts"

test.each([
  ["a|b", "ab", false],
  [".", "\r", false],
  [".", "😀", true],
  ["(?s).", "\n", true],
  ["((?s).).", "\n\r", false],
  ["(?s:.)[.]", "\n.", true],
  ["\\s\\S", "\va", true],
  ["[\\p{Alpha}_]+", "a_Z", true],
  ["\\p{Alpha}", "é", false],
  ["\\p{L}\\u00e9", "éé", true],
  ["\\Q[.\\E", "[.", true],
  ["[].]+", "].", true],
  ["", "", true],
])("%s on %j is %s, as in Java", (pattern, text, matches) => {
  expect(wholeMatcher(pattern)(text)).toBe(matches)
})

test("the work of a match is bounded", () => {
  expect(wholeMatcher("(a+)+b")("a".repeat(5000))).toBe(false)
  expect(() => wholeMatcher(".*a.{900}")("a".repeat(100_000))).toThrow("can check at most")
})
