// `IF column LIKE pattern`, with the wildcards `%` and `_` and the escape character `\`.
import type { CqlType } from "../../data/cql-type.ts"
import type { Buffer } from "../../runtime/pure.ts"
import { InvalidRequestError } from "../errors.ts"
import { likeMatcher } from "../select/sql-like.ts"

export function checkLikeOperand(name: string, type: CqlType): void {
  if (type.kind !== "native" || (type.name !== "text" && type.name !== "ascii"))
    throw new InvalidRequestError(`LIKE is allowed only on string types, which ${name} is not`)
}

/** The test fails if the value or the pattern is null. */
export function likeTest(pattern: Buffer | null): (value: Buffer | null) => boolean {
  if (pattern === null) return () => false
  const matches = likeMatcher(pattern.toString("utf8"), "\\")
  return (value) => value !== null && matches(value.toString("utf8"))
}
