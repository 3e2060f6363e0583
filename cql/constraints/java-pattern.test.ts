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
  ["(?i)[a-z]", "\u212a", false],
  ["(?i)é", "É", false],
  ["(?i)(?<name>a)\\x62[]c]\\Qd\\E+\\pL", "ABCDdé", true],
  ["(?i)[^-k]", "K", false],
  ["(?i:a)a", "AA", false],
  ["(?i)a(?-i)a", "AA", false],
  ["[\\Qa.\\E]\\é", ".é", true],
  ["a{01}", "a", true],
])("%s on %j is %s, as in Java", (pattern, text, matches) => {
  expect(wholeMatcher(pattern)(text)).toBe(matches)
})

test("the work of a match is bounded", () => {
  expect(wholeMatcher("(a+)+b")("a".repeat(5000))).toBe(false)
  expect(() => wholeMatcher(".*a.{900}")("a".repeat(100_000))).toThrow("can check at most")
})

test.each(["a{,2}", "a{", "(?P<n>a)", "a{3,1}", "(a{2}", "*a", "[z-a]"])("%s is invalid, as in Java", (pattern) => {
  expect(() => wholeMatcher(pattern)).toThrow("is not a valid regular expression")
})

test.each([".{1,2000}", "a{1}+", "\\p{IsLatin}", "(?i)\\p{Lu}"])("%s is valid, but not supported", (pattern) => {
  expect(() => wholeMatcher(pattern)).toThrow("does not support")
})

test.each([
  [String.raw`([a-z0-9-]{1,63}\.){1,127}[a-z]{2,63}`, "nested counts whose product exceeds 1000"],
  ["a{2}{3}", "{2}{3}"],
  ["a|{2}", "{2}"],
  ["\\p{sc=Latin}", "\\p{sc=Latin}"],
  ["\\p{L1}", "\\p{L1}"],
  ["\\b{g}", "\\b{g}"],
  ["(".repeat(1100) + ")".repeat(1100), "so many"],
])("a pattern that Java compiles is refused with the reason (%#)", (pattern, reason) => {
  expect(() => wholeMatcher(pattern)).toThrow(`does not support a pattern with ${reason}`)
})
