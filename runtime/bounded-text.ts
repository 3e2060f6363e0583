// Texts that must fit a limit in bytes.
//
// The results are copies. V8 represents `text.slice()` as a pointer into the original, so a short slice that is kept
// in a log would keep a statement of megabytes alive.
import { Buffer } from "./pure.ts"

const ELLIPSIS = "..."

/** The longest prefix of whole characters that has at most `maxBytes` in UTF-8. */
export function utf8Prefix(text: string, maxBytes: number): string {
  // Every UTF-16 unit takes at least one byte. The extra unit completes a surrogate pair at the limit.
  const bytes = Buffer.from(text.slice(0, maxBytes + 1))
  let end = Math.min(bytes.length, maxBytes)
  while (((bytes[end] ?? 0) & 0xc0) === 0x80) end--
  return bytes.toString("utf8", 0, end)
}

/** As `utf8Prefix`, followed by "..." if anything was cut off. */
export function truncated(text: string, maxBytes: number): string {
  const prefix = utf8Prefix(text, maxBytes)
  return prefix.length < text.length ? prefix + ELLIPSIS : prefix
}
