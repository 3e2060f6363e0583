// `IF column LIKE pattern`, with the wildcards `%` and `_` and the escape character `\`.
import type { Buffer } from "../../runtime/pure.ts"
import { likeMatcher } from "../expressions/sql-like.ts"

/** The test fails if the value or the pattern is null. */
export function likeTest(pattern: Buffer | null): (value: Buffer | null) => boolean {
  if (pattern === null) return () => false
  const matches = likeMatcher(pattern.toString("utf8"), "\\")
  return (value) => value !== null && matches(value.toString("utf8"))
}
