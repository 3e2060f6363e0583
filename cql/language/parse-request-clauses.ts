// Parses USING TIMEOUT and BYPASS CACHE. In a dialect without them, these functions consume nothing.
import type { SelectStatement } from "./ast-dml.ts"
import type { Term } from "./ast-terms.ts"
import { parseLeaf } from "./parse-terms.ts"
import type { TokenStream } from "./token-stream.ts"

/** Consumes the word TIMEOUT in a USING clause. */
export function takeTimeoutWord(stream: TokenStream): boolean {
  return stream.dialect.hasUsingTimeout && stream.takeWord("timeout")
}

/** Parses the constant or marker after TIMEOUT. */
export function parseTimeout(stream: TokenStream): Term {
  const leaf = parseLeaf(stream)
  if (leaf === null) throw stream.mismatch("DURATION")
  return leaf
}

/** Parses the optional USING clause of a statement whose only setting is TIMEOUT. */
export function parseUsingTimeout(stream: TokenStream): { readonly timeout?: Term } {
  if (!stream.dialect.hasUsingTimeout || !stream.takeWord("using")) return {}
  stream.expectWord("timeout")
  return { timeout: parseTimeout(stream) }
}

/** Parses `[BYPASS CACHE] [USING TIMEOUT t]` after a SELECT. */
export function withRequestClauses(select: SelectStatement, stream: TokenStream): SelectStatement {
  const bypassesCache = stream.dialect.hasBypassCache && stream.takeWords("bypass", "cache")
  const using = parseUsingTimeout(stream)
  return bypassesCache || using.timeout !== undefined ? { ...select, ...using, bypassesCache } : select
}
